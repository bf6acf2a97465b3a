//! The model of one key with observed removal: which additions a value must show, and which it must
//! not.
//!
//! An operation may add one number, and cancels the selected numbers that its client has read. One
//! without a read context may also cancel any number that exists before it ends.

use std::collections::{BTreeMap, BTreeSet};

pub(super) type Numbers = BTreeSet<u64>;

/// The effect of an operation, if it is executed.
#[derive(Debug, Default)]
pub(super) struct Effect {
    pub(super) adds: Option<u64>,
    pub(super) cancels: Numbers,
    /// It cancels something, and has no read context.
    pub(super) is_blind: bool,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum End {
    Executed,
    Failed,
    Unknown,
}

/// The knowledge of a client, or of all clients, about a key.
#[derive(Clone, Debug, Default)]
pub(super) struct Knowledge {
    /// The additions that have been in effect.
    added: Numbers,
    /// The additions that are cancelled for good.
    cancelled: Numbers,
    /// The numbers in the client's last response.
    pub(super) read: Numbers,
}

/// All operations on one key.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The number of the next addition.
    pub(super) next: u64,
    failed: Numbers,
    /// For each number, how many operations that have not failed would cancel it.
    cancellers: BTreeMap<u64, usize>,
    blind_open: usize,
    /// A blind operation may have cancelled the numbers below this.
    blind_below: u64,
    /// The required contents of the replicas when they have converged.
    everyone: Knowledge,
}

impl Ledger {
    pub(super) fn begin(&mut self, effect: &Effect) {
        self.next += u64::from(effect.adds.is_some());
        self.blind_open += usize::from(effect.is_blind);
        for &number in &effect.cancels {
            *self.cancellers.entry(number).or_default() += 1;
        }
    }

    pub(super) fn end(&mut self, effect: &Effect, end: End) {
        self.blind_open -= usize::from(effect.is_blind);
        if end == End::Failed {
            self.failed.extend(effect.adds);
            for number in &effect.cancels {
                self.cancellers.entry(*number).and_modify(|count| *count -= 1);
            }
        } else if effect.is_blind {
            self.blind_below = self.next;
        }
    }

    /// Checks the response to an executed operation, and adds it to what its client knows.
    pub(super) fn respond(
        &mut self,
        client: &mut Knowledge,
        effect: &Effect,
        shown: Numbers,
    ) -> Result<(), String> {
        client.added.extend(effect.adds);
        client.cancelled.extend(&effect.cancels);
        self.check(client, &shown)?;

        client.cancelled.extend(client.added.difference(&shown));
        client.added.clone_from(&shown);
        self.everyone.added.extend(&shown);
        self.everyone.cancelled.extend(&client.cancelled);
        client.read = shown;
        Ok(())
    }

    /// Checks the value on which the replicas have converged.
    pub(super) fn check_final(&self, shown: &Numbers) -> Result<(), String> {
        self.check(&self.everyone, shown)
    }

    /// Whether an operation cancels an addition that another one has already cancelled.
    pub(super) fn cancels_again(&self, effect: &Effect) -> bool {
        !effect.cancels.is_disjoint(&self.everyone.cancelled)
    }

    /// Whether some addition has been in effect, and no operation cancels it.
    pub(super) fn has_survivor(&self) -> bool {
        self.everyone.added.iter().any(|number| !self.may_be_cancelled(*number))
    }

    fn check(&self, known: &Knowledge, shown: &Numbers) -> Result<(), String> {
        if let Some(number) = shown.iter().find(|it| **it >= self.next || self.failed.contains(it))
        {
            return Err(format!("addition {number} was not executed"));
        }
        if let Some(number) = shown.intersection(&known.cancelled).next() {
            return Err(format!("addition {number} was cancelled, and has returned"));
        }
        if let Some(number) = known.added.difference(shown).find(|it| !self.may_be_cancelled(**it))
        {
            return Err(format!("addition {number} is lost: nobody who has read it cancels it"));
        }
        Ok(())
    }

    fn may_be_cancelled(&self, number: u64) -> bool {
        self.blind_open > 0
            || number < self.blind_below
            || self.cancellers.get(&number).is_some_and(|count| *count > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict on a final value, after 0 and 1 were added, and a client that read 0 removed it.
    fn verdict(is_blind: bool, end: End, shown: &[u64]) -> Result<(), String> {
        let mut ledger = Ledger::default();
        for number in 0..2 {
            let add = Effect { adds: Some(number), ..Effect::default() };
            ledger.begin(&add);
            ledger.end(&add, End::Executed);
            ledger.respond(&mut Knowledge::default(), &add, Numbers::from([number]))?;
        }

        let remove = Effect { adds: None, cancels: Numbers::from([0]), is_blind };
        ledger.begin(&remove);
        ledger.end(&remove, end);
        if end == End::Executed {
            ledger.respond(&mut Knowledge::default(), &remove, Numbers::new())?;
        }
        ledger.check_final(&shown.iter().copied().collect())
    }

    #[test]
    fn only_the_outcomes_of_observed_removal_are_accepted() {
        let accepted = |is_blind, end| -> Vec<&[u64]> {
            let values: [&[u64]; 5] = [&[], &[0], &[1], &[0, 1], &[1, 2]];
            values.into_iter().filter(|shown| verdict(is_blind, end, shown).is_ok()).collect()
        };
        assert_eq!(accepted(false, End::Executed), [&[1]]);
        assert_eq!(accepted(false, End::Failed), [&[0, 1]]);
        assert_eq!(accepted(false, End::Unknown), [&[1][..], &[0, 1]]);
        assert_eq!(accepted(true, End::Executed), [&[][..], &[1]]);
    }
}
