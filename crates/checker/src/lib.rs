#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(any(feature = "std", test))]
extern crate std;

mod error;
pub use error::Error;

#[doc(inline)]
pub use objects::{
    CasRegister, Completion, Consistency, Limits, Linearization, Model, Moment, Nondeterministic,
    NondeterministicModel, Operation, OperationId, ProcessId, Register, RegisterCall,
    RegisterInput, RegisterOutput, Role, Shape, Tally, UnknownReason, Value, Verdict, Violation,
};

mod history;
pub use history::{
    Event, EventKind, Function, History, KeyPlace, Lines, Operations, OperationsBuilder, Outcomes,
    Recorder, Refused,
};

mod model;
pub use model::{
    Bank, BankInput, BankOutput, Contents, Counter, CounterCall, CounterInput, CounterOutput,
    FifoQueue, Held, InUse, KeyValue, KvInput, KvOutput, MultiInput, MultiOutput, MultiRegister,
    MultiStep, Mutex, MutexCall, MutexInput, Notation, OwnedMutex, PoolCall, PoolInput, PoolOutput,
    PriorityQueue, Set, SetCall, SetInput, SetOutput, Stack, UniqueIds, UnorderedQueue, Whole,
    WholeState,
};

pub mod definitions;

mod judgement;
pub use judgement::{Anomaly, Edge, Judgement, NotCheckable, Reason, Rule};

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

mod linearizable;
pub use linearizable::{
    Checked, Keys, Method, check_linearizable, check_linearizable_by_search,
    check_linearizable_in_full, replay, split_by_key,
};

mod sequential;
pub use sequential::{check_sequential, replay_sequential};

pub mod generate;

mod online;
pub use online::{Online, Standing};

mod map;
pub use map::{
    MapRow, ModelMap, PROBE_QUESTIONS, Proof, Source, Timeout, check_all, check_all_beside,
    check_all_of_object, check_all_transactions, check_all_transactions_within, check_all_within,
};

mod object;
pub use object::{HistoryKeys, Object, ObjectInput, ObjectOutput, ObjectState};

mod format;
pub use format::{
    Format, Reader, Recorded, RecordedReader, parse, parse_recorded, write_json_lines,
    write_transactions,
};

pub mod page;

pub mod report;

pub mod space_time;

mod intern;

mod order;

mod value;
