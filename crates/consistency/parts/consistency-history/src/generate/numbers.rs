//! Reference implementations of a counter and a bank for the history generators.

use alloc::vec::Vec;

use super::{
    Settings,
    object::{Corruption, Object},
    rng::Rng,
};
use crate::{BankInput, BankOutput, CounterCall, CounterInput, CounterOutput, Value};

/// An amount from 1 to 5.
fn amount(rng: &mut Rng) -> i64 {
    rng.below(5) as i64 + 1
}

#[derive(Default)]
pub(super) struct CounterObject(i64);

impl Object for CounterObject {
    type Input = CounterInput;
    type Output = CounterOutput;

    fn next_input(&mut self, rng: &mut Rng, _: &Settings) -> CounterInput {
        match rng.below(2) {
            0 => CounterInput::add(amount(rng)),
            _ => CounterInput::read(),
        }
    }

    fn execute(&mut self, input: &CounterInput) -> CounterOutput {
        let CounterCall::Add(number) = input.call else {
            return CounterOutput::Value(self.0);
        };
        self.0 += number;
        CounterOutput::Done
    }

    fn corrupt(
        &self,
        _: &mut Rng,
        _: &CounterInput,
        output: &CounterOutput,
        _: Option<&CounterOutput>,
    ) -> Option<Corruption<CounterOutput>> {
        let CounterOutput::Value(sum) = output else {
            return None;
        };
        Some(Corruption::Replace(CounterOutput::Value(sum - sum / 10 - 1)))
    }
}

/// The balances of the accounts 0, 1, 2 …, of which there are at least two.
pub(super) struct BankObject(pub(super) Vec<i64>);

impl Object for BankObject {
    type Input = BankInput;
    type Output = BankOutput;

    fn next_input(&mut self, rng: &mut Rng, _: &Settings) -> BankInput {
        if rng.below(2) == 0 {
            return BankInput::Read;
        }
        let source = rng.below(self.0.len());
        let target = (source + 1 + rng.below(self.0.len() - 1)) % self.0.len();
        BankInput::transfer(source as i64, target as i64, amount(rng))
    }

    fn execute(&mut self, input: &BankInput) -> BankOutput {
        let BankInput::Transfer { source: Value::Int(source), target: Value::Int(target), amount } =
            input
        else {
            return BankOutput::Balances(
                (0..).map(Value::Int).zip(self.0.iter().copied()).collect(),
            );
        };

        if self.0[*source as usize] < *amount {
            return BankOutput::Refused;
        }
        self.0[*source as usize] -= amount;
        self.0[*target as usize] += amount;
        BankOutput::Done
    }

    fn corrupt(
        &self,
        rng: &mut Rng,
        _: &BankInput,
        output: &BankOutput,
        _: Option<&BankOutput>,
    ) -> Option<Corruption<BankOutput>> {
        let BankOutput::Balances(balances) = output else {
            return None;
        };
        let mut wrong = balances.clone();
        wrong[rng.below(balances.len())].1 += amount(rng);
        Some(Corruption::Replace(BankOutput::Balances(wrong)))
    }
}
