//! History generators for testing checkers, with optional wrong outputs. Equal settings give equal
//! histories on every platform.
//!
//! Clients are scheduled at random. An operation is invoked, later takes effect atomically on a
//! correct object, and later returns. So a history without wrong outputs is linearizable by
//! construction, except for the stale reads of [`stale_store`].
//!
//! ```
//! use consistency::history::generate::{self, Settings};
//!
//! let settings = Settings { operations: 1_000, clients: 8, ..Settings::default() };
//! let history = generate::queue(&settings);
//! assert_eq!(history.len(), 1_000);
//! ```

mod numbers;
mod object;
pub(crate) mod rng;
mod run;
mod settings;
mod store;

pub use settings::Settings;

use crate::{
    Bank, Counter, FifoQueue, KeyValue, Operations, PriorityQueue, Register, Set, Stack, Value,
};
use numbers::{BankObject, CounterObject};
use object::{PoolObject, RegisterObject, SetObject};
use run::generate;
use store::StoreObject;

/// A history of one register with the initial value [`Value::Nil`]: half writes of 1, 2, 3 …, half
/// reads. O(operations).
///
/// ```
/// use consistency::history::generate::{self, Settings};
///
/// let correct = generate::register(&Settings::default());
/// let faulty = generate::register(&Settings { faults: 5, faults_from: 900, ..Settings::default() });
/// assert_ne!(correct, faulty);
/// ```
#[must_use]
pub fn register(settings: &Settings) -> Operations<Register> {
    generate(RegisterObject::default(), settings)
}

/// A history of one set: a quarter each of adds and removes, half `contains`, all of recently added
/// values. Removes of even values report whether they found the value. O(n log n).
///
/// ```
/// # use consistency::history::generate::{Settings, set};
/// assert_eq!(set(&Settings::default()), set(&Settings::default()));
/// ```
#[must_use]
pub fn set(settings: &Settings) -> Operations<Set> {
    generate(SetObject::default(), settings)
}

/// A history of one queue: half enqueues of 1, 2, 3 …, half dequeues. O(operations).
///
/// ```
/// # use consistency::history::generate::{Settings, queue};
/// assert_ne!(queue(&Settings::default()), queue(&Settings { seed: 1, ..Settings::default() }));
/// ```
#[must_use]
pub fn queue(settings: &Settings) -> Operations<FifoQueue> {
    generate(PoolObject::queue(), settings)
}

/// A history of one stack: half pushes of 1, 2, 3 …, half pops. O(operations).
///
/// ```
/// # use consistency::history::generate::{Settings, stack};
/// assert!(stack(&Settings { operations: 0, ..Settings::default() }).is_empty());
/// ```
#[must_use]
pub fn stack(settings: &Settings) -> Operations<Stack> {
    generate(PoolObject::stack(), settings)
}

/// A history of one priority queue: half inserts of -1, 2, -3, 4 …, half takes of the greatest. O(n
/// log n).
///
/// ```
/// # use consistency::history::generate::{Settings, priority_queue};
/// assert_eq!(priority_queue(&Settings::default()).len(), 1_000);
/// ```
#[must_use]
pub fn priority_queue(settings: &Settings) -> Operations<PriorityQueue> {
    generate(PoolObject::greatest(), settings)
}

/// A history of one counter that begins at 0: half adds of 1 to 5, half reads. A wrong read is
/// about 10 % too low. O(operations).
///
/// ```
/// # use consistency::history::generate::{Settings, counter};
/// assert_eq!(counter(&Settings::default()).len(), 1_000);
/// ```
#[must_use]
pub fn counter(settings: &Settings) -> Operations<Counter> {
    generate(CounterObject::default(), settings)
}

/// A bank with the accounts 0, 1, 2 … (at least two), each with a balance of 10, and a history of
/// it: half transfers of 1 to 5, which it may reject, half reads. A wrong read has a wrong total.
/// O(operations × accounts).
///
/// ```
/// use consistency::history::generate::{self, Settings};
///
/// let settings = Settings { operations: 100, ..Settings::default() };
/// let (_model, history) = generate::bank(&settings, 8);
/// assert_eq!(history.len(), 100);
/// ```
#[must_use]
pub fn bank(settings: &Settings, accounts: usize) -> (Bank, Operations<Bank>) {
    let balances = alloc::vec![10; accounts.max(2)];
    let model = Bank::new((0..).map(Value::Int).zip(balances.iter().copied()));
    (model, generate(BankObject(balances), settings))
}

/// A history of a store with the keys 0, 1, 2 … (at least one), which begin as [`Value::Nil`]: half
/// puts of distinct values, half gets. A get misses at most the last `lag` puts, and none that its
/// client has made or seen. So the history is sequentially consistent, and with a `lag` of 0
/// linearizable. A wrong get is far staler. O(n log n).
///
/// ```
/// use consistency::history::generate::{self, Settings};
///
/// let settings = Settings { operations: 100, ..Settings::default() };
/// assert!(!generate::stale_store(&settings, 3, 3).is_empty());
/// ```
#[must_use]
pub fn stale_store(settings: &Settings, keys: usize, lag: usize) -> Operations<KeyValue> {
    generate(StoreObject::new(settings, keys, lag), settings)
}
