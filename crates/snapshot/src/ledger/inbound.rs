//! The set of message numbers that have arrived from one run of a sender, as a maximum with gaps.

use alloc::collections::BTreeMap;

use crate::counts::{MessageNumber, Received, Run};

/// Beyond this many gaps, the oldest is forgotten. A later one is still open, and if the messages of
/// the forgotten one arrive, they count as repeated.
const GAPS_MAX: usize = 65_536;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Inbound {
    /// Its `missing` is the end of the latest gap that was forgotten.
    received: Received,
    /// The first and the last number of each gap.
    gaps: BTreeMap<u64, u64>,
}

/// Whether a message has arrived after one that was sent later, or after a copy of itself.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Arrival {
    InOrder,
    Late,
    /// It is in order within its run, but another run has appeared since that one did.
    Overtaken(Run),
}

impl Inbound {
    /// The counts of a run whose first message at this node is `first`, which is not yet inserted.
    pub(super) fn starting_at(first: MessageNumber, ordinal: u64) -> Self {
        let baseline = u64::from(first.sequence()).saturating_sub(1);
        let received = Received { run: first.run, ordinal, baseline, ..Received::default() };
        Self { received, gaps: BTreeMap::new() }
    }

    pub(super) const fn run(&self) -> Run {
        self.received.run
    }

    pub(super) fn insert(&mut self, sequence: u32, keeps_gaps: bool) -> Arrival {
        let highest = self.received.highest;
        let number = self.received.locate(sequence);
        if number <= highest {
            self.fill(number);
            return Arrival::Late;
        }

        self.received.highest = number;
        if number > highest + 1 && keeps_gaps {
            self.add_gap(highest + 1, number - 1);
        }
        Arrival::InOrder
    }

    pub(super) fn received(&self) -> Received {
        let open = self.gaps.last_key_value().map_or(0, |(_, &last)| last);
        Received { missing: open.max(self.received.missing), ..self.received }
    }

    /// Removes `number` from its gap. Without one, it is a repetition.
    fn fill(&mut self, number: u64) {
        let gap = self.gaps.range(..=number).next_back().filter(|&(_, &last)| number <= last);
        let Some((&first, &last)) = gap else {
            self.received.repeated = self.received.repeated.max(number);
            return;
        };

        self.gaps.remove(&first);
        if first < number {
            self.add_gap(first, number - 1);
        }
        if number < last {
            self.add_gap(number + 1, last);
        }
    }

    fn add_gap(&mut self, first: u64, last: u64) {
        self.gaps.insert(first, last);
        if self.gaps.len() > GAPS_MAX
            && let Some((_, last)) = self.gaps.pop_first()
        {
            self.received.missing = last;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(sequences: impl IntoIterator<Item = u32>) -> Inbound {
        let mut inbound = Inbound::starting_at(MessageNumber::new(Run::default(), 1), 1);
        for sequence in sequences {
            inbound.insert(sequence, true);
        }
        inbound
    }

    #[test]
    fn numbers_continue_after_the_sequence_wraps() {
        let received = after([u32::MAX - 1, 0, u32::MAX, 1]).received();
        assert_eq!((received.highest, received.repeated), ((1 << 32) + 1, 0));
        assert_eq!(received.missing, u64::from(u32::MAX - 2));
    }

    #[test]
    fn late_messages_split_and_close_a_gap() {
        assert_eq!(after([6, 3, 5]).received().missing, 4);
        assert_eq!(after([6, 3, 5, 4]).received().missing, 2);
        let received = after([6, 3, 5, 4, 1, 2]).received();
        assert_eq!((received.highest, received.missing, received.repeated), (6, 0, 0));
        assert_eq!(after([6, 3, 3]).received().repeated, 3);
    }

    #[test]
    fn forgotten_gap_stays_missing() {
        let even = (1..=GAPS_MAX as u32 + 1).map(|it| 2 * it);
        assert_eq!(after(even.clone()).gaps.len(), GAPS_MAX);

        let later_odd = even.clone().skip(1).map(|it| it - 1);
        assert_eq!(after(even.chain(later_odd)).received().missing, 1);
    }
}
