//! Version 2 of the ledger, behind the same HTTP API: a transfer can have a fee.

#[expect(clippy::duplicate_mod, reason = "each copy serves the `ledger` module beside it")]
#[path = "../../examples/ledger/server.rs"]
pub(crate) mod server;

mod ledger {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Serialize};
    use service::{Context, Service};

    #[derive(Default, Deserialize, Serialize)]
    pub(crate) struct Ledger {
        #[serde(default, skip_serializing_if = "is_zero")]
        fees: u64,
        pub(crate) balances: BTreeMap<String, u64>,
    }

    #[derive(Deserialize, Serialize)]
    pub(crate) struct Transfer {
        amount: u64,
        #[serde(default, skip_serializing_if = "is_zero")]
        fee: u64,
        to: String,
        from: Option<String>,
    }

    fn is_zero(number: &u64) -> bool {
        *number == 0
    }

    impl Service for Ledger {
        const VERSION: u32 = 2;
        type Command = Transfer;
        type Reply = Result<u64, String>;

        fn apply(&mut self, transfer: Transfer, _: Context) -> Self::Reply {
            let Transfer { amount, fee, to, from } = transfer;
            let net = amount.checked_sub(fee).ok_or("the fee exceeds the amount")?;
            self.balances.get(&to).unwrap_or(&0).checked_add(net).ok_or("overflow")?;
            if let Some(from) = from {
                let balance = self.balances.get_mut(&from).ok_or("no such account")?;
                *balance = balance.checked_sub(amount).ok_or("insufficient funds")?;
            }
            self.fees = self.fees.saturating_add(fee);
            Ok(*self.balances.entry(to).and_modify(|sum| *sum += net).or_insert(net))
        }

        fn required_version(transfer: &Transfer) -> u32 {
            if transfer.fee > 0 { 2 } else { 1 }
        }
    }
}
