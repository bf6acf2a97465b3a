//! Choices grouped into lanes by their number of alternatives, for shrinking.
//!
//! On a flat tape, removing a choice shifts all later ones, so that a delay may be reread as a
//! client operation. With lanes, it shifts only choices with the same number of alternatives.
//! Message delays, fsync delays, client pauses and client operations stay separate, because each
//! has its own range.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Every choice of a run with its number of alternatives, in order.
pub(crate) type Log = Arc<Mutex<Vec<(u64, u64)>>>;

/// The choices of a run, in lanes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lanes(BTreeMap<u64, Vec<u64>>);

impl Lanes {
    pub(crate) fn of(log: &Log) -> Self {
        let mut lanes = Self::default();
        for &(range, value) in &*log.lock().unwrap_or_else(PoisonError::into_inner) {
            lanes.0.entry(range).or_default().push(value);
        }
        lanes
    }

    /// The keys of the lanes that have nonzero choices, starting with the lane that has the most.
    pub(crate) fn busiest(&self) -> Vec<u64> {
        let mut counted: Vec<(usize, u64)> = self
            .0
            .iter()
            .map(|(&range, values)| (values.iter().filter(|&&value| value != 0).count(), range))
            .filter(|&(count, _)| count > 0)
            .collect();
        counted.sort_unstable_by_key(|&(count, range)| (core::cmp::Reverse(count), range));
        counted.into_iter().map(|(_, range)| range).collect()
    }

    pub(crate) fn len_of(&self, range: u64) -> usize {
        self.0.get(&range).map_or(0, Vec::len)
    }

    /// A copy with these choices of a lane set to zero, or `None` if they are all zero already.
    pub(crate) fn without(&self, range: u64, indexes: core::ops::Range<usize>) -> Option<Self> {
        let chunk = self.0.get(&range)?.get(indexes.clone())?;
        if chunk.iter().all(|&value| value == 0) {
            return None;
        }
        let mut lanes = self.clone();
        lanes.0.get_mut(&range)?.get_mut(indexes)?.fill(0);
        Some(lanes)
    }
}

/// Replays lanes or a flat recording, and logs each choice.
#[derive(Clone, Debug)]
pub(crate) struct LaneReader {
    lanes: Option<BTreeMap<u64, std::vec::IntoIter<u64>>>,
    log: Log,
}

impl LaneReader {
    /// Replays `lanes`, or the tape's own recording if there are none.
    pub(crate) fn new(lanes: Option<Lanes>, log: Log) -> Self {
        let lanes = lanes.map(|lanes| {
            lanes.0.into_iter().map(|(range, values)| (range, values.into_iter())).collect()
        });
        Self { lanes, log }
    }

    /// The next choice among `range` alternatives. `plain` reads it from the flat recording.
    pub(crate) fn next(&mut self, range: u64, plain: impl FnOnce() -> u64) -> u64 {
        let value = match &mut self.lanes {
            Some(lanes) => lanes.get_mut(&range).and_then(Iterator::next).unwrap_or(0),
            None => plain(),
        };
        self.log.lock().unwrap_or_else(PoisonError::into_inner).push((range, value));
        value
    }
}
