//! Caches that only several reads, or only a write, fill.

use cap_model::measure::Consistency;
use cap_model::pacelc::{PartitionChoice, classify};
use cap_model::{
    Adversary, CapError, Operation, RegisterReply, RegisterSubject, Settings, Shape, Side, Witness,
};
use transport::{Context, Input, NodeId, Process, RequestId, Time};

use crate::store::register;

const PRIMARY: NodeId = NodeId(0);

/// The access that fills the cache of a backup.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fill {
    Never,
    Reads(u32),
    /// A read of a key that has been written.
    ReadOfExisting,
    OwnWrite,
    /// A read of a key that has never been written.
    ReadOfUnwritten,
    /// A read. The entry is dropped after 16 hits.
    ReadForSomeHits,
    /// A read. A hit is answered twice, which violates the contract.
    ReadWithEcho,
}

/// A backup forwards requests to the primary, which invalidates the other caches without waiting.
#[derive(Clone)]
struct Node {
    id: NodeId,
    fill: Fill,
    is_write_once: bool,
    /// The value at the primary, and the cache at a backup.
    value: Option<i64>,
    reads: u32,
    hits: u32,
}

#[derive(Clone, Debug)]
enum Message {
    Forward(RequestId, Option<i64>),
    Reply(RequestId, RegisterReply, Option<i64>),
    Invalidate,
}

impl Node {
    fn execute(
        &mut self,
        from: NodeId,
        written: Option<i64>,
        cx: &mut Context<'_, Self>,
    ) -> RegisterReply {
        if written.is_none() {
            return RegisterReply::Value(self.value.unwrap_or(0));
        }
        if !self.is_write_once || self.value.is_none() {
            self.value = written;
        }
        for backup in [NodeId(1), NodeId(2)].into_iter().filter(|&backup| backup != from) {
            cx.send(backup, Message::Invalidate);
        }
        RegisterReply::Written
    }
}

impl Process for Node {
    store_types!(Message);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request((id, written)) if self.id == PRIMARY => {
                let reply = self.execute(PRIMARY, written, cx);
                cx.emit((id, reply));
            }
            Input::Request((id, written)) => match (written, self.value) {
                (None, Some(cached)) => {
                    cx.emit((id, RegisterReply::Value(cached)));
                    self.hits += 1;
                    match self.fill {
                        Fill::ReadForSomeHits if self.hits.is_multiple_of(16) => self.value = None,
                        Fill::ReadWithEcho => cx.emit((id, RegisterReply::Value(cached))),
                        _ => {}
                    }
                }
                _ => cx.send(PRIMARY, Message::Forward(id, written)),
            },
            Input::Message { from, message: Message::Forward(id, written) } => {
                let reply = self.execute(from, written, cx);
                cx.send(from, Message::Reply(id, reply, self.value));
            }
            Input::Message { message: Message::Reply(id, reply, stored), .. } => {
                let is_read = reply != RegisterReply::Written;
                self.reads += u32::from(is_read);
                self.value = match self.fill {
                    Fill::Reads(reads) if is_read && self.reads >= reads => stored.or(Some(0)),
                    Fill::ReadOfExisting if is_read => stored,
                    Fill::ReadOfUnwritten if stored.is_none() => Some(0),
                    Fill::ReadForSomeHits | Fill::ReadWithEcho if is_read => stored.or(Some(0)),
                    Fill::OwnWrite if !is_read => stored,
                    _ => None,
                };
                cx.emit((id, reply));
            }
            Input::Message { message: Message::Invalidate, .. } => self.value = None,
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

/// Only node 1 has a cache, so that the last write of a warm-up is not the one that fills it.
fn subject(fill: Fill, is_write_once: bool) -> RegisterSubject<Node> {
    let node = move |id| {
        let fill = if id == NodeId(1) { fill } else { Fill::Never };
        Node { id, fill, is_write_once, value: None, reads: 0, hits: 0 }
    };
    register(3, node).serving(|side| side.contains(PRIMARY))
}

/// Asserts what `classify`, `refute`, `bounded_delay` and `measure` report.
fn assert_stale(subject: &RegisterSubject<Node>, is_stale: bool) {
    let [write, read] = classify(subject).unwrap().claims;
    assert_eq!(write.partition.choice(), PartitionChoice::Consistency, "{write}");
    assert_eq!(read.partition.broken.is_some(), is_stale, "{read}");
    assert!(write.is_confirmed() && read.is_confirmed(), "{write}\n{read}");

    let adversary = Adversary::new(subject, &Settings::default()).unwrap();
    let backup = Side::of([NodeId(1)]).unwrap();
    let is_violation = |it: Option<&Witness<_>>| matches!(it, Some(Witness::NotLinearizable(_)));
    let cases = adversary.refute(backup).unwrap().cases;
    assert_eq!(cases.iter().any(|case| is_violation(case.finding.witness())), is_stale);
    let slow = adversary.bounded_delay(backup, 100_000_000).unwrap();
    assert_eq!(slow.iter().any(|control| is_violation(control.finding.witness())), is_stale);

    for (shape, stale) in [
        (Shape::split(3, backup).unwrap(), Consistency::Stale),
        (Shape::whole(3).unwrap(), Consistency::Lagging),
    ] {
        let measured = adversary.measure(&shape).unwrap();
        let cell = measured.cell(Operation::Observe, shape.side_of(NodeId(1))).unwrap();
        assert_eq!(cell.consistency == Some(stale), is_stale, "{measured}");
    }
}

#[test]
fn cache_that_several_reads_fill_is_found() {
    for reads in [2, 3, 10, 17] {
        assert_stale(&subject(Fill::Reads(reads), false), true);
    }
}

#[test]
fn cache_of_existing_keys_is_found() {
    assert_stale(&subject(Fill::ReadOfExisting, false), true);
}

#[test]
fn cache_that_a_write_fills_is_found() {
    assert_stale(&subject(Fill::OwnWrite, false), true);
}

#[test]
fn cache_that_a_longer_warm_up_empties_is_found() {
    assert_stale(&subject(Fill::ReadOfUnwritten, false), true);
    assert_stale(&subject(Fill::ReadForSomeHits, false), true);
}

#[test]
fn failed_warm_run_is_not_measured_as_linearizable() {
    let subject = subject(Fill::ReadWithEcho, false);
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let error = adversary.measure(&Shape::whole(3).unwrap()).unwrap_err();
    assert!(matches!(error, CapError::AnsweredTwice { .. }), "{error}");
}

#[test]
fn store_without_a_cache_is_consistent() {
    assert_stale(&subject(Fill::Never, false), false);
}

#[test]
fn write_once_register_is_not_reset() {
    assert_stale(&subject(Fill::Never, true), false);
}
