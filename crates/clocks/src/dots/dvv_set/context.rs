//! Read contexts: the causal context that a client returns with its next write.

use alloc::vec::Vec;
use core::fmt;
use core::num::NonZeroU64;
use core::str::FromStr;

use super::entry::EntryRef;
use crate::wire::{Reader, Wire, WireActor};
use crate::{ClockError, Dot, VersionVector};

/// The causal context of a read: the writes to a key that a client has seen.
///
/// [`DvvSet::context`](crate::dots::DvvSet::context) creates it, and the client returns it with its
/// next write to overwrite those values. It has no `tick`, so it cannot contain an event that no
/// server knows.
///
/// It does not include the client's own write. That write's dot may follow concurrent writes at the
/// same server, and including it would overwrite those too. To cover its own write, a client reads
/// again.
///
/// Use [`merge`](Self::merge) to combine the contexts of several reads.
///
/// **Give it to clients as an opaque string**, with `to_string` and `parse`. JavaScript rounds JSON
/// numbers above 2^53, so a large [incarnation](crate::Actor) would return as another actor, and
/// the write would leave a false sibling. In an HTTP header or a URL, the text may need
/// [escaping](crate::docs::serialization#http-headers-and-urls).
///
/// ```
/// use clocks::dots::{DvvSet, ReadContext};
///
/// let mut set = DvvSet::new();
/// let nothing = ReadContext::new();
/// set.update(&nothing, &"server", "milk")?;
/// let context = set.context();
/// assert_eq!(context.to_string(), "{server:1}");
/// set.update(&context, &"server", "eggs")?;
/// assert_eq!(set.len(), 1);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(transparent, bound(deserialize = "A: Ord + Clone + serde::Deserialize<'de>"))
)]
pub struct ReadContext<A> {
    vector: VersionVector<A>,
}

impl<A> ReadContext<A> {
    /// The context of a client that has read nothing: its write overwrites nothing.
    ///
    /// ```
    /// assert!(clocks::dots::ReadContext::<u64>::new().is_empty());
    /// ```
    #[must_use]
    pub const fn new() -> Self {
        let vector = VersionVector::new();
        Self { vector }
    }

    /// Each server with the counter of its latest seen write, in actor order.
    ///
    /// ```
    /// assert_eq!(clocks::dots::ReadContext::<u64>::new().iter().len(), 0);
    /// ```
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&A, u64)> + DoubleEndedIterator + '_ {
        self.vector.iter()
    }

    /// Whether the context contains no write.
    ///
    /// ```
    /// assert!(clocks::dots::ReadContext::<u64>::new().is_empty());
    /// ```
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.vector.is_empty()
    }
}

impl<A: Ord + Clone> ReadContext<A> {
    /// Merges the context of another read, and returns whether this context changed.
    ///
    /// ```
    /// use clocks::dots::{DvvSet, ReadContext};
    ///
    /// let (mut paris, mut rome) = (DvvSet::new(), DvvSet::new());
    /// paris.update(&ReadContext::new(), &"paris", 1)?;
    /// rome.update(&ReadContext::new(), &"rome", 2)?;
    /// let mut both = paris.context();
    /// assert!(both.merge(&rome.context()));
    /// paris.merge(&rome)?;
    /// paris.update(&both, &"paris", 3)?;
    /// assert!(paris.values().eq(&[3]));
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn merge(&mut self, other: &Self) -> bool {
        self.vector.merge(&other.vector)
    }

    /// Whether the context contains the write.
    ///
    /// ```
    /// use clocks::dots::ReadContext;
    /// use clocks::Dot;
    ///
    /// assert!(!ReadContext::new().contains(&Dot::new("server", 1).unwrap()));
    /// ```
    #[must_use]
    pub fn contains(&self, write: &Dot<A>) -> bool {
        self.vector.contains(write)
    }

    /// The counter of the server's latest write in this context, or 0 if there is none.
    ///
    /// ```
    /// assert_eq!(clocks::dots::ReadContext::new().get(&"server"), 0);
    /// ```
    #[must_use]
    pub fn get(&self, actor: &A) -> u64 {
        self.vector.get(actor)
    }

    /// The writes that were seen, as entries without values.
    pub(super) fn seen<'a, V: 'a>(&'a self) -> impl Iterator<Item = EntryRef<'a, A, V>> + 'a {
        self.vector.iter().filter_map(|(actor, counter)| {
            let counter = NonZeroU64::new(counter)?;
            let values = &[];
            Some(EntryRef { actor, counter, values })
        })
    }

    /// Creates a context from the latest dot of each actor. The dots must be sorted by actor.
    pub(super) fn from_sorted(dots: impl Iterator<Item = Dot<A>>) -> Self {
        let vector = VersionVector::from_sorted(dots);
        Self { vector }
    }
}

/// Encoded as a version vector.
impl<A: WireActor> Wire for ReadContext<A> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.vector.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let vector = VersionVector::decode(input)?;
        Ok(Self { vector })
    }
}

impl<A> Default for ReadContext<A> {
    fn default() -> Self {
        Self::new()
    }
}

impl<A: fmt::Debug> fmt::Debug for ReadContext<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ReadContext").field(&self.vector).finish()
    }
}

/// Formatted as a version vector, such as `{a:1, b:3}`.
impl<A: fmt::Display> fmt::Display for ReadContext<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.vector.fmt(f)
    }
}

/// Parses the `Display` format, with the rules of [`VersionVector`].
///
/// ```
/// use clocks::Actor;
/// use clocks::dots::ReadContext;
///
/// let context: ReadContext<Actor<String>> = "{paris#7:3}".parse()?;
/// assert_eq!(context.get(&Actor::new("paris".to_owned(), 7)), 3);
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl<A: FromStr + Ord + Clone> FromStr for ReadContext<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let vector = text.parse()?;
        Ok(Self { vector })
    }
}
