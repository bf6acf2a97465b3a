//! Checkers for three variants of causal consistency, PRAM, and the session guarantees. They apply
//! to single operations on many keys, where the value of a read identifies its write.
//!
//! All these models use *session order* (the operations of a process in the order of their calls)
//! and *reads-from*, never real time. So a value that is read must have been written to its key
//! only once. With repeated values the problem is NP-complete (Bouajjani, Enea, Guerraoui, Hamza:
//! *On verifying causal consistency*, POPL 2017), and the result is [`NotCheckable`]. The models
//! relate operations on different keys, so a history is not partitioned by key.
//!
//! # The models
//! *Causality* (CO) is the transitive closure of the sessions' orders and reads-from. It must have
//! no cycle. A *version* of a key is a write of it, or "never written".
//!
//! | model | holds when | algorithm |
//! |---|---|---|
//! | causal, CC | each read has an order of its causal past in which it sees the last write of its key | four bad patterns of the paper, in one traversal |
//! | causal convergence, CCv | the same with one order of all writes for all reads | a fifth pattern, in a second traversal |
//! | causal memory, CM | each process has one order of all writes that respects causality and explains all its reads | two more patterns, per process |
//! | PRAM | each process has one order of all writes that respects program order and explains all its reads | the same per process, without the reads of other processes |
//!
//! # The session guarantees
//! Terry et al. 1994 define the guarantees by versions and by which version is newer. A history
//! shows that order only in part. Here a version is *certainly newer* than "never written", and
//! than a version of the same key that its session wrote earlier. For writes follow reads it is
//! also certainly newer than a version that its session read before writing it. The relation is
//! transitive. For a read of key x by a session s, each guarantee *requires* certain versions:
//!
//! | guarantee | required |
//! |---|---|
//! | read your writes | the versions of x that s wrote before |
//! | monotonic reads | the versions of x that s read before |
//! | monotonic writes | for each write that s has read, of any key, up to this read: the versions of x that its session wrote before it |
//! | writes follow reads | for each write that s has read, of any key, up to this read: the versions of x that its session had read before it, or in the same operation |
//!
//! A read violates the guarantee if it returns a version that is certainly older than a required
//! one.
//!
//! Monotonic reads is also violated if a session returns to a version after it has read another:
//! whichever of the two is older, one read goes back. The reads of a session then order the
//! versions that they return, and the first rule compares that order with each writer's. So the
//! guarantee holds exactly if each session has an order of each key's writes that starts with
//! "never written", keeps each writer's order, and in which its reads never go back.
//!
//! # Implications between the models
//! - CM and CCv imply CC: an order of all writes that explains several reads explains each. CM
//!   implies PRAM: causality contains the orders of the processes.
//! - CC implies the guarantees other than monotonic reads. A required version is causally before
//!   the read (a session's order, or reads-from and the orders of two sessions), and *certainly
//!   newer* is contained in causality. So the read sees a version that is causally before another
//!   that is causally before the read: WriteCORead, or WriteCOInitRead. But CC lets each read order
//!   concurrent writes anew, so a session may alternate between them.
//! - CCv implies monotonic reads: a read returns the last write of its causal past in the common
//!   order, and that past only grows within a session.
//! - PRAM implies the first three. The order of p = s contains its own operations before the read,
//!   each version that it read before (after the write of it), and the earlier operations of every
//!   session from which p has read a write. A version that one session wrote before another
//!   precedes it there. So the required version lies between the older one and the read. The writes
//!   of a key in that order also serve for monotonic reads.
//! - Sequential consistency implies CM and CCv: its one order serves for every process and every
//!   read.
//!
//! # Indeterminate operations
//! An indeterminate write counts when a read returned its value. It follows the earlier operations
//! of its session and precedes none of the later ones. Indeterminate reads constrain nothing. A
//! failed write never happened.
//!
//! An indeterminate compare-and-set that counts has read its expected value, so the write of that
//! value counts too. It is a *branch* of its session: its read must agree with the earlier
//! operations of the session, but not with the later ones. For CM and PRAM, each branch has an
//! order of its own.

mod certificate;
mod conflict;
mod covers;
mod graph;
mod model;
mod operations;
pub(crate) mod order;
pub(crate) mod rules;
mod sessions;
mod shrink;
mod topological;
mod verify;
mod view;
mod violation;
mod visibility;
mod watched;
mod writes_follow_reads;

use alloc::boxed::Box;

pub use certificate::Certificate;
pub use operations::{Access, ReadWrite, of_operations};
pub use verify::verify;

use crate::Limits;
use crate::transactions::Transactions;
use crate::verdict::{Consistency, Judgement, NotCheckable, UnknownReason};
use graph::Graph;
use model::Model;

/// Decides whether a history of single operations satisfies one of the models of this module.
/// [`of_operations`] builds such a history.
///
/// The operations of a violation are 1-minimal: without any one of them, the rest satisfies the
/// model. Removing a write also removes its reads-from edges; otherwise each read of its value
/// would become a new violation.
///
/// CC, CCv: O(n · k) for n operations and k sessions. CM, PRAM: typically O(n · p) for p processes,
/// polynomial in the worst case. Session guarantees: O(n log n); writes follow reads: O(n · k).
///
/// The function calls `keep_going` before any work and then every few thousand cheap steps.
/// [`Limits::bytes_max`] bounds the memory. Its default is enough for a million operations of 1,000
/// sessions. With 20,000 sessions and 100,000 keys they take 2.5 GB.
///
/// ```
/// use consistency::causal::{check, of_operations};
/// use consistency::history::{ProcessId, Recorder};
/// use consistency::model::{KeyValue, KvInput, KvOutput};
/// use consistency::verdict::Consistency;
/// use consistency::{Limits, Value};
///
/// // Alice writes a question, Bob reads it and answers; Carol sees the answer, but not the question.
/// let mut recorder = Recorder::new();
/// let mut ok = |process, input, output| {
///     let operation = recorder.invoke(ProcessId(process), input, 0)?;
///     recorder.ok(operation, output, 0)?;
///     Ok::<_, Box<dyn std::error::Error>>(operation)
/// };
/// ok(0, KvInput::put("question", "?"), KvOutput::Done)?;
/// ok(1, KvInput::get("question"), KvOutput::Value("?".into()))?;
/// ok(1, KvInput::put("answer", "!"), KvOutput::Done)?;
/// ok(2, KvInput::get("answer"), KvOutput::Value("!".into()))?;
/// ok(2, KvInput::get("question"), KvOutput::Value(Value::Nil))?;
/// let history = of_operations(&KeyValue::new(Value::Nil), &recorder.finish())?;
///
/// let mut check_level = |level| check(&history, level, &Limits::default(), &mut || true);
/// let judgement = check_level(Consistency::Causal);
/// let anomaly = judgement.anomaly().expect("violated");
/// assert_eq!(anomaly.rule.name, "write-co-init-read");
/// assert_eq!(anomaly.operations.len(), 5);
/// assert!(check_level(Consistency::Pram).holds());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn check(
    history: &Transactions,
    level: Consistency,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Certificate> {
    let Some(model) = Model::of(level) else {
        return Judgement::NotCheckable(NotCheckable::OtherModel { level });
    };
    if !keep_going() {
        return Judgement::Unknown(UnknownReason::Interrupted);
    }
    if history.len() > graph::OPERATIONS_MAX {
        return Judgement::Unknown(UnknownReason::MemoryBound);
    }

    let graph = match Graph::of(history) {
        Ok(graph) => graph,
        Err(reason) => return Judgement::NotCheckable(reason),
    };
    match model.check(history, &graph, limits, keep_going) {
        Ok(Ok(certificate)) => Judgement::Holds(certificate),
        Ok(Err(violation)) => {
            let shrinker = shrink::Shrinker::new(history, &graph, model, limits, keep_going);
            Judgement::Violated(Box::new(shrinker.anomaly(&violation)))
        }
        Err(reason) => Judgement::Unknown(reason),
    }
}
