//! [checking]: crate::docs::checking
//! [history-formats]: crate::docs::history_formats
//! [definitions]: crate::definitions
//! [guarantees]: crate::docs::guarantees
//!
#![doc = include_str!("../docs/scenario.rustdoc")]
#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(test)]
extern crate std;

#[doc(inline)]
pub use consistency_history::{
    Annotations, Anomaly, Bank, BankInput, BankOutput, CasRegister, Completion, Consistency,
    Contents, Counter, CounterCall, CounterInput, CounterOutput, Edge, Error, Event, EventKind,
    FaultEvent, FifoQueue, Format, Function, Held, History, InUse, Judgement, KeyPlace, KeyValue,
    KvInput, KvOutput, Limits, Linearization, Lines, Model, Moment, MultiInput, MultiOutput,
    MultiRegister, MultiStep, Mutex, MutexCall, MutexInput, Nondeterministic,
    NondeterministicModel, NotCheckable, Notation, Operation, OperationId, Operations,
    OperationsBuilder, Outcomes, OwnedMutex, PoolCall, PoolInput, PoolOutput, PriorityQueue,
    ProcessId, Reader, Reason, Recorded, RecordedReader, Recorder, Refused, Register, RegisterCall,
    RegisterInput, RegisterOutput, Role, Rule, Set, SetCall, SetInput, SetOutput, Shape, Stack,
    Tally, UniqueIds, UnknownReason, UnorderedQueue, Value, Verdict, Violation, Whole, WholeState,
    generate, parse, parse_recorded, write_json_lines, write_transactions,
};
use consistency_history::{indexed, intern, order, source, value};

#[doc(inline)]
pub use consistency_linearizable::{
    Checked, Keys, Method, Online, Standing, check_linearizable, check_linearizable_by_search,
    check_linearizable_in_full, check_sequential, replay, replay_sequential, split_by_key,
};

#[doc(inline)]
pub use diagram::{page, space_time};

#[cfg(feature = "stores")]
#[doc(no_inline)]
pub use stores::{QuorumSystem, crdt, eventual, partial, registers, strong};

#[cfg(any(doc, doctest))]
pub mod docs;

pub mod definitions;

pub mod transactions;

pub mod causal;

mod staleness;
pub use staleness::{STALENESS_STEPS_MAX, StaleEvidence, Staleness, staleness, verify_staleness};

mod visibility;
pub use visibility::{Element, ElementFate, Visibility, visibility, visibility_with_final_reads};

mod workload;
pub use workload::{Fault, Faults, Workload};

mod convergence;
pub use convergence::{Converged, ConvergedKey, FinalAnswer, convergence, final_answers};

mod map;
pub use map::{
    MapRow, ModelMap, PROBE_QUESTIONS, Proof, Source, Timeout, check_all, check_all_beside,
    check_all_of_object, check_all_transactions, check_all_transactions_within, check_all_within,
};

mod object;
pub use object::{HistoryKeys, Object, ObjectInput, ObjectOutput, ObjectState};

pub mod report;
