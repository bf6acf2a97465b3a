//! The bank example: accounts that transfer money to each other.
//!
//! The total, including money in transit, is constant, so an inconsistent cut shows up as a wrong
//! total. Nothing is persisted: after a restart, an account has its initial balance.

use alloc::vec::Vec;
use core::convert::Infallible;

use transport::groups::Identified;
use transport::{Context, FinalEvent, Input, NodeId, Process, Recover, RequestId, Stored, Time};

use crate::GlobalSnapshot;
use crate::trace::{Stamped, Timed};

/// One account, as a process.
///
/// ```
/// use snapshot::bank::{Bank, BankEvent, Transfer};
/// use snapshot::transport::cluster::Cluster;
/// use snapshot::transport::{NodeId, RequestId};
///
/// let accounts = [NodeId(1), NodeId(2)];
/// let mut cluster = Cluster::<Bank>::new(accounts, |_| 100).start()?;
/// cluster.request(NodeId(1), Transfer { id: RequestId(1), to: NodeId(2), amount: 30 })?;
/// assert_eq!(cluster.events(NodeId(1)), [BankEvent::Sent { id: RequestId(1) }]);
/// cluster.settle()?;
/// assert_eq!(accounts.map(|node| cluster.process(node).unwrap().balance()), [70, 130]);
/// # Ok::<(), snapshot::transport::cluster::ClusterError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Bank {
    balance: u64,
    refused: u64,
}

/// A client's request: send money to another account.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Transfer {
    /// The request ID.
    pub id: RequestId,
    /// The receiving account.
    pub to: NodeId,
    /// The amount.
    pub amount: u64,
}

/// The result of a [`Transfer`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum BankEvent {
    /// The money was sent.
    Sent {
        /// The request.
        id: RequestId,
    },
    /// The balance is too low, and nothing was sent.
    Refused {
        /// The request.
        id: RequestId,
        /// The balance.
        balance: u64,
    },
}

impl Identified for Transfer {
    fn request_id(&self) -> Option<RequestId> {
        Some(self.id)
    }
}

impl FinalEvent for BankEvent {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Sent { id } | Self::Refused { id, .. } => Some(*id),
        }
    }
}

impl Bank {
    /// Creates an account that holds `balance`. The balances of all accounts must add up to at most
    /// 2⁶⁴ - 1.
    #[must_use]
    pub const fn new(balance: u64) -> Self {
        Self { balance, refused: 0 }
    }

    /// The balance of the account.
    #[must_use]
    pub const fn balance(&self) -> u64 {
        self.balance
    }

    /// The number of rejected transfers.
    #[must_use]
    pub const fn refused(&self) -> u64 {
        self.refused
    }
}

impl Process for Bank {
    type Message = u64;
    type Request = Transfer;
    type Event = BankEvent;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(Transfer { id, to, amount }) => {
                let Some(balance) = self.balance.checked_sub(amount) else {
                    self.refused = self.refused.saturating_add(1);
                    let balance = self.balance;
                    cx.emit_early(BankEvent::Refused { id, balance });
                    return;
                };

                // From here until its delivery the money is in no account, only in the channel.
                // That is why a snapshot must record channels as well as processes.
                self.balance = balance;
                cx.send(to, amount);
                cx.emit(BankEvent::Sent { id });
            }
            Input::Message { message: amount, .. } => {
                self.balance = self.balance.saturating_add(amount);
            }
            Input::Start | Input::Durable(_) | Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Bank {
    /// The initial balance.
    type Config = u64;
    type Error = Infallible;

    fn recover(balance: &u64, _records: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self::new(*balance))
    }
}

/// A value that holds money: a recorded account or a message.
pub trait Money {
    /// The amount.
    fn money(&self) -> u64;
}

impl Money for Bank {
    fn money(&self) -> u64 {
        self.balance
    }
}

impl Money for u64 {
    fn money(&self) -> u64 {
        *self
    }
}

impl<S: Money> Money for Timed<S> {
    fn money(&self) -> u64 {
        self.state.money()
    }
}

impl<M: Money> Money for Stamped<M> {
    fn money(&self) -> u64 {
        self.message.money()
    }
}

/// All the money in a snapshot: in the accounts and in transit.
///
/// ```
/// use snapshot::bank::{Bank, total};
/// use snapshot::transport::NodeId;
/// use snapshot::{GlobalSnapshot, SnapshotId};
/// let snapshot = GlobalSnapshot {
///     id: SnapshotId { initiator: NodeId(0), incarnation: 1, number: 1 },
///     states: [(NodeId(0), Bank::new(70)), (NodeId(1), Bank::new(20))].into(),
///     channels: [((NodeId(0), NodeId(1)), vec![10_u64])].into(),
/// };
/// assert_eq!(total(&snapshot), 100);
/// ```
#[must_use]
pub fn total<S: Money, M: Money>(snapshot: &GlobalSnapshot<S, M>) -> u64 {
    let in_accounts = snapshot.states.values().map(Money::money);
    let in_transit = snapshot.messages().map(|(_, _, message)| message.money());
    in_accounts.chain(in_transit).fold(0, u64::saturating_add)
}
