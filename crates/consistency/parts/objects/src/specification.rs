//! A [`Model`] given as one function.

use core::fmt::Debug;
use core::hash::{Hash, Hasher};
use core::mem::needs_drop;

use crate::Model;

/// A sequential specification given as a function that updates the state and returns the only
/// correct output. All operations share one state.
///
/// ```
/// use objects::{Model, Specification};
/// let counter = Specification::new(0, |count: &mut u64, by: &u64| { *count += by; *count });
/// assert_eq!(counter.step(&1, &2, Some(&3)), Some(3));
/// assert_eq!(counter.step(&1, &2, Some(&4)), None);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Specification<S, I, O> {
    state: S,
    execute: fn(&mut S, &I) -> O,
    is_read: fn(&I) -> bool,
    state_bytes: Option<fn(&S) -> usize>,
}

impl<S, I, O> Specification<S, I, O> {
    /// Creates a specification with this initial state.
    pub const fn new(state: S, execute: fn(&mut S, &I) -> O) -> Self {
        Self { state, execute, is_read: |_| false, state_bytes: None }
    }

    /// Declares the inputs that never change the state. The checker then need not try the orders of
    /// concurrent reads, which matters with many clients.
    ///
    /// ```
    /// use objects::{Model, Specification};
    /// let counter = Specification::new(0, |count: &mut u64, by: &u64| { *count += by; *count });
    /// let counter = counter.reads(|by| *by == 0);
    /// assert!(counter.is_pure(&0, None) && !counter.is_pure(&2, None));
    /// ```
    #[must_use]
    pub const fn reads(mut self, is_read: fn(&I) -> bool) -> Self {
        self.is_read = is_read;
        self
    }

    /// Declares the heap memory of a state, in bytes. A search stores every state that it reaches,
    /// and counts it against [`Limits::bytes_max`](crate::Limits::bytes_max). The default is an
    /// estimate from the data that the state hashes, which is too high if states share an `Rc`.
    ///
    /// ```
    /// use objects::{Model, Specification};
    /// let log = Specification::new(Vec::new(), |log: &mut Vec<u64>, entry: &u64| log.push(*entry));
    /// let log = log.with_state_bytes(|log| log.capacity() * size_of::<u64>());
    /// assert_eq!(log.state_bytes(&vec![7, 8]), 16);
    /// ```
    #[doc(alias = "state_bytes")]
    #[must_use]
    pub const fn with_state_bytes(mut self, state_bytes: fn(&S) -> usize) -> Self {
        self.state_bytes = Some(state_bytes);
        self
    }
}

impl<S, I, O> Model for Specification<S, I, O>
where
    S: Clone + Debug + Eq + Hash,
    I: Clone + Debug + Eq + Hash,
    O: Clone + Debug + PartialEq,
{
    type State = S;
    type Input = I;
    type Output = O;
    type Key = ();

    fn key(&self, _: &I) {}

    fn initial(&self, (): &()) -> S {
        self.state.clone()
    }

    fn step(&self, state: &S, input: &I, output: Option<&O>) -> Option<S> {
        let mut next = state.clone();
        let expected = (self.execute)(&mut next, input);
        output.is_none_or(|output| *output == expected).then_some(next)
    }

    fn is_pure(&self, input: &I, _: Option<&O>) -> bool {
        (self.is_read)(input)
    }

    fn state_bytes(&self, state: &S) -> usize {
        self.state_bytes.unwrap_or(estimated_heap_bytes)(state)
    }
}

/// Twice the bytes that `state` hashes: a collection that grows after a clone doubles its capacity.
fn estimated_heap_bytes<S: Hash>(state: &S) -> usize {
    if !needs_drop::<S>() {
        return 0;
    }
    let mut hashed = ByteCount(0);
    state.hash(&mut hashed);
    hashed.0.saturating_mul(2)
}

/// A hasher that only measures its input.
struct ByteCount(usize);

impl Hasher for ByteCount {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = self.0.saturating_add(bytes.len());
    }

    fn finish(&self) -> u64 {
        self.0 as u64
    }
}
