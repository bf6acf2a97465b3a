//! Bank model: transfers between accounts, and reads of all balances. Transfers preserve the total,
//! so the balances in every correct read sum to the initial total.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
    vec::Vec,
};

use super::map_bytes;
use crate::order::map_of;
use crate::{Event, EventKind, Function, Model, Notation, Tally, Value};

/// The input of a [`Bank`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum BankInput {
    /// Read all balances.
    Read,
    /// Move money.
    Transfer {
        /// The account to debit.
        source: Value,
        /// The account to credit.
        target: Value,
        /// The amount. A negative amount is illegal.
        amount: i64,
    },
}

/// The output of a [`Bank`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum BankOutput {
    /// Every account with its balance, in any order.
    Balances(Vec<(Value, i64)>),
    /// The transfer was made.
    Done,
    /// The balance of the source was too low, and the transfer was not made.
    Refused,
}

impl BankInput {
    /// Move `amount` from `source` to `target`.
    #[must_use]
    pub fn transfer(source: impl Into<Value>, target: impl Into<Value>, amount: i64) -> Self {
        Self::Transfer { source: source.into(), target: target.into(), amount }
    }
}

/// A bank, one object with all its accounts. In a history: `transfer` with
/// `{"from":a,"to":b,"amount":n}`, and `read` whose `ok` holds a map of all balances, or a list of
/// those of the accounts 0, 1 and so on. A `fail` of a transfer with the error `insufficient-funds`
/// (or a list that begins with `negative`) states that the balance of the source was too low. Any
/// other `fail` means only that no money moved.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{Bank, BankInput, BankOutput};
///
/// let bank = Bank::new([("a".into(), 5), ("b".into(), 0)]);
/// let state = bank.initial(&());
/// let transfer = BankInput::transfer("a", "b", 6);
/// assert_eq!(bank.step(&state, &transfer, Some(&BankOutput::Done)), None);
/// assert_eq!(bank.step(&state, &transfer, Some(&BankOutput::Refused)), Some(state));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bank {
    initial: BTreeMap<Value, i128>,
    is_overdraft_allowed: bool,
}

impl Bank {
    /// A bank of these accounts with their initial balances. No account may be overdrawn.
    #[must_use]
    pub fn new(balances: impl IntoIterator<Item = (Value, i64)>) -> Self {
        let wide = |(account, balance): (Value, i64)| (account, balance.into());
        Self { initial: map_of(balances.into_iter().map(wide)), is_overdraft_allowed: false }
    }

    /// Allows overdrafts: balances may be negative, and no transfer is rejected.
    #[must_use]
    pub fn with_overdrafts(self) -> Self {
        Self { is_overdraft_allowed: true, ..self }
    }

    /// Resolves an account name. Account 3 may appear as the string "3", because JSON object keys
    /// are strings.
    fn account(&self, name: &Value) -> Value {
        let other = match name {
            _ if self.initial.contains_key(name) => None,
            Value::Text(text) => text.parse().ok().map(Value::Int),
            Value::Int(number) => Some(number.to_string().as_str().into()),
            _ => None,
        };
        let other = other.filter(|other| self.initial.contains_key(other));
        other.unwrap_or_else(|| name.clone())
    }

    /// The index of an account, and its initial balance.
    fn entry(&self, account: &Value) -> Option<(usize, i128)> {
        Some((self.initial.range(..account).count(), *self.initial.get(account)?))
    }

    /// Converts the balances of a read to a [`Tally`]. Returns `None` if the read has the wrong
    /// accounts or total, or a forbidden overdraft.
    fn tally_of_read(&self, balances: &[(Value, i64)]) -> Option<Tally> {
        let shown =
            map_of(balances.iter().map(|(account, balance)| (account, i128::from(*balance))));

        let (mut tally, mut total) = (Tally::default(), 0);
        for (entry, (account, initial)) in self.initial.iter().enumerate() {
            let balance = shown
                .get(account)
                .filter(|it| self.is_overdraft_allowed || **it >= 0.min(*initial))?;
            tally = tally.requiring(entry, balance - initial, balance - initial);
            total += balance - initial;
        }

        (balances.len() == self.initial.len() && total == 0).then_some(tally)
    }

    /// The balances after a transfer; `None` when it is not allowed.
    fn after_transfer(
        &self,
        state: &BTreeMap<Value, i128>,
        (source, target, amount): (&Value, &Value, i64),
    ) -> Option<BTreeMap<Value, i128>> {
        let mut next = state.clone();
        let remaining = next.get(source)?.checked_sub(amount.into())?;
        if remaining < 0 && !self.is_overdraft_allowed {
            return None;
        }

        *next.get_mut(source)? = remaining;
        let balance = next.get_mut(target)?;
        *balance = balance.checked_add(amount.into())?;
        Some(next)
    }
}

impl Model for Bank {
    /// Wide enough that no history overflows it.
    type State = BTreeMap<Value, i128>;
    type Input = BankInput;
    type Output = BankOutput;
    type Key = ();

    fn key(&self, _: &BankInput) {}

    fn initial(&self, (): &()) -> Self::State {
        self.initial.clone()
    }

    fn step(
        &self,
        state: &Self::State,
        input: &BankInput,
        output: Option<&BankOutput>,
    ) -> Option<Self::State> {
        let (source, target, amount) = match (input, output) {
            (BankInput::Read, None) => return Some(state.clone()),
            (BankInput::Read, Some(BankOutput::Balances(observed))) => {
                let known: BTreeMap<&Value, i128> =
                    map_of(observed.iter().map(|(account, balance)| (account, (*balance).into())));
                let fits = observed.len() == state.len()
                    && known
                        .into_iter()
                        .eq(state.iter().map(|(account, balance)| (account, *balance)));
                return fits.then(|| state.clone());
            }
            (BankInput::Read, _) | (_, Some(BankOutput::Balances(_))) => return None,
            (BankInput::Transfer { source, target, amount }, _) => (source, target, *amount),
        };

        if amount < 0 || !state.contains_key(source) || !state.contains_key(target) {
            return None;
        }

        match (self.after_transfer(state, (source, target, amount)), output) {
            (Some(_), Some(BankOutput::Refused)) => None,
            (Some(next), _) => Some(next),
            (None, None | Some(BankOutput::Refused)) => Some(state.clone()),
            (None, Some(_)) => None,
        }
    }

    fn is_pure(&self, input: &BankInput, output: Option<&BankOutput>) -> bool {
        *input == BankInput::Read || output == Some(&BankOutput::Refused)
    }

    fn tally(&self, input: &BankInput, output: Option<&BankOutput>) -> Option<Tally> {
        let (source, target, amount) = match (input, output) {
            (BankInput::Read, None) => return Some(Tally::default()),
            (BankInput::Read, Some(BankOutput::Balances(balances))) => {
                return Some(self.tally_of_read(balances).unwrap_or_else(Tally::impossible));
            }
            (BankInput::Transfer { source, target, amount: amount @ 0.. }, _) => {
                (self.entry(source)?, self.entry(target)?, i128::from(*amount))
            }
            _ => return None,
        };

        let (tally, required_change) = (Tally::default(), amount - source.1);
        let tally = match (output, self.is_overdraft_allowed) {
            (None | Some(BankOutput::Done), true) => tally,
            (None | Some(BankOutput::Done), false) => {
                tally.requiring(source.0, required_change, i128::MAX)
            }
            (Some(BankOutput::Refused), false) => {
                return Some(tally.requiring(source.0, i128::MIN, required_change - 1));
            }
            (Some(BankOutput::Refused), true) => return Some(Tally::impossible()),
            (Some(BankOutput::Balances(_)), _) => return None,
        };
        Some(tally.adding(source.0, -amount).adding(target.0, amount))
    }

    fn state_bytes(&self, state: &Self::State) -> usize {
        map_bytes::<Value, i128>(state.len())
    }
}

impl Notation for Bank {
    const NAME: &'static str = "bank";

    fn read_call(&self, invoke: &Event) -> Result<BankInput, &'static str> {
        match invoke.function {
            Function::Read | Function::Get => Ok(BankInput::Read),
            Function::Transfer => {
                let part = |name: &str| invoke.value.entry(&name.into());
                let (Some(source), Some(target), Some(Value::Int(amount @ 0..))) =
                    (part("from"), part("to"), part("amount"))
                else {
                    return Err("a map with from, to and a non-negative amount");
                };

                let (source, target) = (self.account(source), self.account(target));
                if !self.initial.contains_key(&source) || !self.initial.contains_key(&target) {
                    return Err("two of the accounts that the bank was given");
                }
                Ok(BankInput::transfer(source, target, *amount))
            }
            _ => Err("transfer or read"),
        }
    }

    fn read_ok(&self, input: &BankInput, ok: &Event) -> Result<BankOutput, &'static str> {
        if *input != BankInput::Read {
            return Ok(BankOutput::Done);
        }

        let expected = "a map of accounts and integers";
        let entries: Vec<(Value, &Value)> = match &ok.value {
            Value::Map(entries) => entries.iter().map(|(name, it)| (name.clone(), it)).collect(),
            Value::List(balances) => (0..).map(Value::Int).zip(balances.iter()).collect(),
            _ => return Err(expected),
        };

        let mut balances = Vec::with_capacity(entries.len());
        for (account, balance) in entries {
            match balance {
                Value::Int(balance) => balances.push((self.account(&account), *balance)),
                // The account is missing from the read.
                Value::Nil => {}
                _ => return Err(expected),
            }
        }
        Ok(BankOutput::Balances(balances))
    }

    fn can_refuse(&self, input: &BankInput) -> bool {
        *input != BankInput::Read
    }

    fn read_fail(&self, input: &BankInput, fail: &Event) -> Option<BankOutput> {
        let is_rejection = match &fail.error {
            Some(Value::Text(reason)) => is_insufficient_funds(reason),
            Some(Value::List(items)) => match items.first() {
                Some(Value::Text(word)) => {
                    word.as_ref() == "negative" || is_insufficient_funds(word)
                }
                _ => false,
            },
            _ => false,
        };
        (is_rejection && *input != BankInput::Read).then_some(BankOutput::Refused)
    }

    fn write_error(&self, _: &BankInput, output: &BankOutput) -> Option<Value> {
        (*output == BankOutput::Refused).then(|| INSUFFICIENT_FUNDS.into())
    }

    fn write_call(&self, input: &BankInput) -> (Function, Option<Value>, Value) {
        match input {
            BankInput::Read => (Function::Read, None, Value::Nil),
            BankInput::Transfer { source, target, amount } => {
                let value = Value::map([
                    ("from".into(), source.clone()),
                    ("to".into(), target.clone()),
                    ("amount".into(), (*amount).into()),
                ]);
                (Function::Transfer, None, value)
            }
        }
    }

    fn write_state(&self, state: &Self::State) -> String {
        let balances = state.iter().map(|(account, balance)| {
            let balance =
                i64::try_from(*balance).map_or_else(|_| balance.to_string().into(), Value::Int);
            (account.clone(), balance)
        });
        Value::map(balances).to_string()
    }

    fn write_output(&self, input: &BankInput, output: &BankOutput) -> (EventKind, Value) {
        match output {
            BankOutput::Balances(balances) => {
                let known = balances.iter().map(|(account, it)| (account.clone(), (*it).into()));
                let missing = self.initial.keys().map(|account| (account.clone(), Value::Nil));
                // For a duplicate account, the last entry wins.
                (EventKind::Ok, Value::map(missing.chain(known)))
            }
            BankOutput::Done => (EventKind::Ok, self.write_call(input).2),
            BankOutput::Refused => (EventKind::Fail, self.write_call(input).2),
        }
    }
}

const INSUFFICIENT_FUNDS: &str = "insufficient-funds";

fn is_insufficient_funds(reason: &str) -> bool {
    reason == INSUFFICIENT_FUNDS || reason == "insufficient funds"
}
