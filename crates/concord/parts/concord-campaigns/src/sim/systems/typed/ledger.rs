//! Reference model of observed-remove semantics for one key: which additions a value must contain,
//! and which it must not.
//!
//! Each addition has a unique number. An operation may add one number, and may *cancel* (remove or
//! overwrite) additions that its client has read.

use std::collections::{BTreeMap, BTreeSet};

pub(super) type Numbers = BTreeSet<u64>;

/// The effect of an operation, if it is executed.
#[derive(Debug, Default)]
pub(super) struct Effect {
    pub(super) adds: Option<u64>,
    pub(super) cancels: Numbers,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum End {
    Executed,
    Failed,
    Unknown,
}

/// The state of a key as observed by one client, or by all clients together.
#[derive(Clone, Debug, Default)]
pub(super) struct View {
    /// The additions that are known to have taken effect.
    added: Numbers,
    /// The additions that are permanently cancelled.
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
    /// The required contents of the replicas when they have converged.
    global: View,
}

impl Ledger {
    pub(super) fn begin(&mut self, effect: &Effect) {
        self.next += u64::from(effect.adds.is_some());
        for &number in &effect.cancels {
            *self.cancellers.entry(number).or_default() += 1;
        }
    }

    pub(super) fn end(&mut self, effect: &Effect, end: End) {
        if end == End::Failed {
            self.failed.extend(effect.adds);
            for number in &effect.cancels {
                self.cancellers.entry(*number).and_modify(|count| *count -= 1);
            }
        }
    }

    /// Checks the response to an executed operation, and updates its client's view.
    pub(super) fn respond(
        &mut self,
        client: &mut View,
        effect: &Effect,
        actual: Numbers,
    ) -> Result<(), String> {
        client.added.extend(effect.adds);
        client.cancelled.extend(&effect.cancels);
        self.check(client, &actual)?;

        client.cancelled.extend(client.added.difference(&actual));
        client.added.clone_from(&actual);
        self.global.added.extend(&actual);
        self.global.cancelled.extend(&client.cancelled);
        client.read = actual;
        Ok(())
    }

    /// Checks the value on which the replicas have converged.
    pub(super) fn check_final(&self, actual: &Numbers) -> Result<(), String> {
        self.check(&self.global, actual)
    }

    /// Whether an operation cancels an addition that another one has already cancelled.
    pub(super) fn cancels_again(&self, effect: &Effect) -> bool {
        !effect.cancels.is_disjoint(&self.global.cancelled)
    }

    /// Whether some addition has taken effect and is not cancelled by any operation.
    pub(super) fn has_survivor(&self) -> bool {
        self.global.added.iter().any(|number| !self.may_be_cancelled(*number))
    }

    fn check(&self, view: &View, actual: &Numbers) -> Result<(), String> {
        if let Some(number) = actual.iter().find(|it| **it >= self.next || self.failed.contains(it))
        {
            return Err(format!("addition {number} was not executed"));
        }
        if let Some(number) = actual.intersection(&view.cancelled).next() {
            return Err(format!("addition {number} was cancelled, and has returned"));
        }
        if let Some(number) = view.added.difference(actual).find(|it| !self.may_be_cancelled(**it))
        {
            return Err(format!(
                "addition {number} is lost: no client that read it has cancelled it"
            ));
        }
        Ok(())
    }

    fn may_be_cancelled(&self, number: u64) -> bool {
        self.cancellers.get(&number).is_some_and(|count| *count > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict on a final value, after 0 and 1 were added, and a client that read 0 removed it.
    fn verdict(end: End, actual: &[u64]) -> Result<(), String> {
        let mut ledger = Ledger::default();
        for number in 0..2 {
            let add = Effect { adds: Some(number), ..Effect::default() };
            ledger.begin(&add);
            ledger.end(&add, End::Executed);
            ledger.respond(&mut View::default(), &add, Numbers::from([number]))?;
        }

        let remove = Effect { adds: None, cancels: Numbers::from([0]) };
        ledger.begin(&remove);
        ledger.end(&remove, end);
        if end == End::Executed {
            ledger.respond(&mut View::default(), &remove, Numbers::new())?;
        }
        ledger.check_final(&actual.iter().copied().collect())
    }

    #[test]
    fn check_final_enforces_observed_removal() {
        let accepted = |end| -> Vec<&[u64]> {
            let values: [&[u64]; 5] = [&[], &[0], &[1], &[0, 1], &[1, 2]];
            values.into_iter().filter(|actual| verdict(end, actual).is_ok()).collect()
        };
        assert_eq!(accepted(End::Executed), [&[1]]);
        assert_eq!(accepted(End::Failed), [&[0, 1]]);
        assert_eq!(accepted(End::Unknown), [&[1][..], &[0, 1]]);
    }
}
