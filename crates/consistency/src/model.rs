//! Sequential specifications: the objects against which a history is checked.
//!
//! Each implements [`Model`](crate::Model), and has its own types for inputs and outputs.
//! [`Object`] selects one at run time. These are not replicated data types: the CRDTs are in the
//! module `crdt`.
//!
//! | kind | models |
//! |---|---|
//! | registers | [`Register`], [`CasRegister`], [`MultiRegister`], [`KeyValue`] |
//! | collections | [`Set`], [`FifoQueue`], [`UnorderedQueue`], [`PriorityQueue`], [`Stack`] |
//! | locks | [`Mutex`], [`OwnedMutex`] |
//! | others | [`Counter`], [`Bank`], [`UniqueIds`] |
//! | your own | [`Specification`], from one function |

#[doc(inline)]
pub use consistency_history::{
    Bank, BankInput, BankOutput, CasRegister, Contents, Counter, CounterCall, CounterInput,
    CounterOutput, FifoQueue, Held, InUse, KeyValue, KvInput, KvOutput, MultiInput, MultiOutput,
    MultiRegister, MultiStep, Mutex, MutexCall, MutexInput, Nondeterministic,
    NondeterministicModel, Notation, OwnedMutex, PoolCall, PoolInput, PoolOutput, PriorityQueue,
    Register, RegisterCall, RegisterInput, RegisterOutput, Role, Set, SetCall, SetInput, SetOutput,
    Shape, Stack, Tally, UniqueIds, UnorderedQueue, Whole, WholeState,
};

#[doc(inline)]
pub use objects::Specification;

pub use crate::object::{Object, ObjectInput, ObjectOutput, ObjectState};
