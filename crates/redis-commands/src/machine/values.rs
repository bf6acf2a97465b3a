//! The collection types: their common trait, and the enum over them.
//!
//! To add a type, name it in `kinds!`, add its commands to `table`, and put its data, handlers and
//! snapshot encoding in a file of its own.

use std::borrow::Cow;

use super::hash::Hash;
use super::list::List;
use super::set::Set;
use super::stream::Stream;
use super::zset::SortedSet;

/// A value that has elements.
///
/// Its clone shares the elements: a snapshot holds one while the value changes.
pub(super) trait Kind: Clone + Default {
    /// The words for its forms in snapshots. The first is the answer of `TYPE`.
    const FORMS: &'static [&'static str];
    /// The command that gives any Redis server the arguments of [`part`](Self::part).
    const REQUEST: &'static str;
    /// Whether a key can have a value without elements.
    const CAN_BE_EMPTY: bool = false;

    /// An empty value of a form, by its place in [`FORMS`](Self::FORMS).
    fn new(_form: usize) -> Self {
        Self::default()
    }

    /// Its form.
    fn form(&self) -> usize {
        0
    }

    /// The answer of `OBJECT ENCODING`.
    fn encoding(&self) -> &'static str;

    /// How many elements it has. A key with none does not exist, unless it [can be empty](Self::CAN_BE_EMPTY).
    fn len(&self) -> usize;

    /// How many places its parts of snapshots have.
    fn places(&self) -> usize {
        self.len()
    }

    /// Whether its key has to go.
    fn is_absent(&self) -> bool {
        !Self::CAN_BE_EMPTY && self.len() == 0
    }

    /// What `SORT` takes; `None`: it sorts no values of this type.
    fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
        None
    }

    /// The memory of the elements, nearly. It is asked for with every change, so it takes no time.
    fn weight_bytes(&self) -> usize;

    /// The elements from `first` on as arguments, until these have `bytes_max` bytes: at least one element. Returns the place of
    /// the next one.
    fn part<'a>(
        &'a self,
        first: usize,
        bytes_max: usize,
        arguments: &mut Vec<Cow<'a, [u8]>>,
    ) -> usize;

    /// Appends the elements that a part of a snapshot has.
    fn load(&mut self, arguments: &[&[u8]]);
}

/// A type in the table, which tells its values from others.
pub(super) trait Typed: Kind {
    fn wrap(self) -> Elements;
    fn of(elements: &Elements) -> Option<&Self>;
    fn of_mut(elements: &mut Elements) -> Option<&mut Self>;
}

macro_rules! kinds {
    ($($kind:ident),*) => {
        /// A value of any of these types.
        #[derive(Clone, Debug, PartialEq)]
        pub(super) enum Elements {
            $($kind(Box<$kind>)),*
        }

        $(impl Typed for $kind {
            fn wrap(self) -> Elements {
                Elements::$kind(Box::new(self))
            }

            #[allow(unreachable_patterns, reason = "the table may have one line")]
            fn of(elements: &Elements) -> Option<&Self> {
                match elements {
                    Elements::$kind(value) => Some(value),
                    _ => None,
                }
            }

            #[allow(unreachable_patterns, reason = "the table may have one line")]
            fn of_mut(elements: &mut Elements) -> Option<&mut Self> {
                match elements {
                    Elements::$kind(value) => Some(value),
                    _ => None,
                }
            }
        })*

        impl Elements {
            /// An empty value, by the word of its form.
            pub(super) fn new(form: &[u8]) -> Option<Self> {
                let place = |forms: &[&str]| forms.iter().position(|word| word.as_bytes() == form);
                $(if let Some(form) = place($kind::FORMS) {
                    return Some($kind::new(form).wrap());
                })*
                None
            }

            /// The word of its form.
            pub(super) fn form(&self) -> &'static str {
                match self { $(Self::$kind(value) => $kind::FORMS[value.form()]),* }
            }

            pub(super) const fn type_name(&self) -> &'static str {
                match self { $(Self::$kind(_) => $kind::FORMS[0]),* }
            }

            /// The command that gives a value of this form to any Redis server.
            pub(super) fn request(form: &[u8]) -> Option<&'static str> {
                $(if $kind::FORMS.iter().any(|word| word.as_bytes() == form) {
                    return Some($kind::REQUEST);
                })*
                None
            }

            pub(super) fn encoding(&self) -> &'static str {
                match self { $(Self::$kind(value) => value.encoding()),* }
            }

            pub(super) fn len(&self) -> usize {
                match self { $(Self::$kind(value) => Kind::len(&**value)),* }
            }

            pub(super) fn places(&self) -> usize {
                match self { $(Self::$kind(value) => value.places()),* }
            }

            pub(super) fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
                match self { $(Self::$kind(value) => value.sortable()),* }
            }

            /// The size for which a copy is charged. It has none of the overheads that the weight includes.
            pub(super) fn bytes(&self) -> usize {
                match self { $(Self::$kind(value) => value.bytes()),* }
            }

            pub(super) fn weight_bytes(&self) -> usize {
                match self { $(Self::$kind(value) => value.weight_bytes()),* }
            }

            pub(super) fn part<'a>(
                &'a self,
                first: usize,
                bytes_max: usize,
                arguments: &mut Vec<Cow<'a, [u8]>>,
            ) -> usize {
                match self { $(Self::$kind(value) => value.part(first, bytes_max, arguments)),* }
            }

            pub(super) fn load(&mut self, arguments: &[&[u8]]) {
                match self { $(Self::$kind(value) => value.load(arguments)),* }
            }
        }
    };
}

// One line for each type.
kinds!(List, Hash, Set, SortedSet, Stream);
