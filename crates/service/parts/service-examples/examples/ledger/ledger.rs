//! The state of the ledger, and its commands.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use service::{Context, Service};

#[derive(Default, Deserialize, Serialize)]
pub(crate) struct Ledger {
    pub(crate) balances: BTreeMap<String, u64>,
}

/// A transfer between two accounts, or a deposit if `from` is `None`.
#[derive(Deserialize, Serialize)]
pub(crate) struct Transfer {
    from: Option<String>,
    to: String,
    amount: u64,
}

impl Service for Ledger {
    type Command = Transfer;
    type Reply = Result<u64, String>;

    fn apply(&mut self, Transfer { from, to, amount }: Transfer, _: Context) -> Self::Reply {
        self.balances.get(&to).unwrap_or(&0).checked_add(amount).ok_or("overflow")?;
        if let Some(from) = from {
            let balance = self.balances.get_mut(&from).ok_or("no such account")?;
            *balance = balance.checked_sub(amount).ok_or("insufficient funds")?;
        }
        Ok(*self.balances.entry(to).and_modify(|sum| *sum += amount).or_insert(amount))
    }
}
