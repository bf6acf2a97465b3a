//! The collection types: their common trait, and the enum over them.
//!
//! To add a type, list it in `kinds!`, add its commands to `table`, and put its data, handlers and
//! snapshot encoding in a new module.

use std::borrow::Cow;

use super::hash::Hash;
use super::list::List;
use super::set::Set;
use super::stream::Stream;
use super::zset::SortedSet;

/// A collection type.
///
/// Clones must share their elements, because a snapshot holds a clone while the value changes.
pub(super) trait Kind: Clone + Default {
    /// The names of its in-memory representations in snapshots. The first is the reply to `TYPE`.
    const REPRESENTATIONS: &'static [&'static str];
    /// The Redis command that recreates the value from the arguments of [`part`](Self::part).
    const REQUEST: &'static str;
    /// Whether a key can have a value without elements.
    const CAN_BE_EMPTY: bool = false;

    /// Creates an empty value, with the representation at this index of [`Self::REPRESENTATIONS`].
    fn new(_form: usize) -> Self {
        Self::default()
    }

    /// The index of the current representation in [`Self::REPRESENTATIONS`].
    fn form(&self) -> usize {
        0
    }

    /// The reply to `OBJECT ENCODING`.
    fn encoding(&self) -> &'static str;

    /// The number of elements.
    fn len(&self) -> usize;

    /// The number of items that [`part`](Self::part) iterates over.
    fn item_count(&self) -> usize {
        self.len()
    }

    /// Whether the value is empty and its key must therefore be removed.
    fn is_absent(&self) -> bool {
        !Self::CAN_BE_EMPTY && self.len() == 0
    }

    /// The input of `SORT`, or `None` if the type is not sortable.
    fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
        None
    }

    /// The approximate memory of the elements. It is called on every change, so it must be O(1).
    fn weight_bytes(&self) -> usize;

    /// Serializes items from index `first` into `arguments` until they reach `bytes_max`, but at
    /// least one item. Returns the index of the next item.
    fn part<'a>(
        &'a self,
        first: usize,
        bytes_max: usize,
        arguments: &mut Vec<Cow<'a, [u8]>>,
    ) -> usize;

    /// Appends the items that [`part`](Self::part) serialized.
    fn load(&mut self, arguments: &[&[u8]]);
}

/// Conversions between a collection type and [`Elements`].
pub(super) trait Typed: Kind {
    fn wrap(self) -> Elements;
    fn of(elements: &Elements) -> Option<&Self>;
    fn of_mut(elements: &mut Elements) -> Option<&mut Self>;
}

macro_rules! kinds {
    ($($kind:ident),*) => {
        /// A collection of any type.
        #[derive(Clone, Debug, PartialEq)]
        pub(super) enum Elements {
            $($kind(Box<$kind>)),*
        }

        $(impl Typed for $kind {
            fn wrap(self) -> Elements {
                Elements::$kind(Box::new(self))
            }

            #[allow(unreachable_patterns, reason = "the macro may be given a single type")]
            fn of(elements: &Elements) -> Option<&Self> {
                match elements {
                    Elements::$kind(value) => Some(value),
                    _ => None,
                }
            }

            #[allow(unreachable_patterns, reason = "the macro may be given a single type")]
            fn of_mut(elements: &mut Elements) -> Option<&mut Self> {
                match elements {
                    Elements::$kind(value) => Some(value),
                    _ => None,
                }
            }
        })*

        impl Elements {
            /// Creates an empty value from the name of its representation.
            pub(super) fn new(form: &[u8]) -> Option<Self> {
                let index_in = |forms: &[&str]| forms.iter().position(|name| name.as_bytes() == form);
                $(if let Some(form) = index_in($kind::REPRESENTATIONS) {
                    return Some($kind::new(form).wrap());
                })*
                None
            }

            /// The name of the value's representation.
            pub(super) fn form(&self) -> &'static str {
                match self { $(Self::$kind(value) => $kind::REPRESENTATIONS[value.form()]),* }
            }

            pub(super) const fn type_name(&self) -> &'static str {
                match self { $(Self::$kind(_) => $kind::REPRESENTATIONS[0]),* }
            }

            /// The Redis command that recreates a value with this representation.
            pub(super) fn request(form: &[u8]) -> Option<&'static str> {
                $(if $kind::REPRESENTATIONS.iter().any(|name| name.as_bytes() == form) {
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

            pub(super) fn item_count(&self) -> usize {
                match self { $(Self::$kind(value) => value.item_count()),* }
            }

            pub(super) fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
                match self { $(Self::$kind(value) => value.sortable()),* }
            }

            /// The size that a copy is charged for. Unlike `weight_bytes`, it excludes overheads.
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

kinds!(List, Hash, Set, SortedSet, Stream);
