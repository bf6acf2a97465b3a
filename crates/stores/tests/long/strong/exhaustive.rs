//! Model checking of every message order on three nodes, with one writer and two sequential
//! readers. A message that is delayed forever models loss.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use consistency_linearizable::{
    KeyValue, KvInput, KvOutput, Limits, ProcessId, Recorder, Value, Verdict, check_linearizable,
};
use expect_test::expect;
use explorer::{Clients, Explorer};
use stores::strong::{Config, Event, Request, Store};
use transport::{NodeId, RequestId};

use super::harness::{majority, value};

/// An invocation or response in the client history.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Entry {
    WriteBegins,
    WriteEnds,
    ReadBegins(u64),
    ReadEnds(u64, bool),
}

/// The client of node 0 writes. The client of node 1 reads at any time, and that of node 2 after
/// it.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Workload(Vec<Entry>);

impl Clients<Store> for Workload {
    fn offers(&self) -> Vec<(NodeId, Request)> {
        let count = |is: fn(&Entry) -> bool| self.0.iter().filter(|entry| is(entry)).count();
        let has_written = count(|entry| matches!(entry, Entry::WriteBegins)) > 0;
        let begun = count(|entry| matches!(entry, Entry::ReadBegins(_)));
        let ended = count(|entry| matches!(entry, Entry::ReadEnds(..)));

        let (id, key) = (RequestId(begun as u64 + 1), "x".into());
        if !has_written {
            let (id, value) = (RequestId(0), value("new"));
            vec![(NodeId(0), Request::Write { id, key, value })]
        } else if begun < 2 && ended == begun {
            vec![(NodeId(begun as u32 + 1), Request::Read { id, key })]
        } else {
            vec![]
        }
    }

    fn on_request(&mut self, _: usize) {
        let reads = self.0.iter();
        let reads = reads.filter(|entry| matches!(entry, Entry::ReadBegins(_)));
        let next = match (self.0.is_empty(), reads.count() as u64) {
            (true, _) => Entry::WriteBegins,
            (false, reads) => Entry::ReadBegins(reads + 1),
        };
        self.0.push(next);
    }

    fn on_event(&mut self, _: NodeId, event: &Event) {
        self.0.push(match event {
            Event::Written { .. } => Entry::WriteEnds,
            Event::Read { id, version, .. } => Entry::ReadEnds(id.0, version.value.is_some()),
            other => panic!("no request should fail: {other:?}"),
        });
    }
}

fn is_linearizable(history: &[Entry]) -> bool {
    let mut recorder = Recorder::new();
    let mut ids = BTreeMap::new();
    for entry in history {
        match *entry {
            Entry::WriteBegins => {
                let input = KvInput::put("x", "new");
                ids.insert(0, recorder.invoke(ProcessId(0), input, 0).unwrap());
            }
            Entry::ReadBegins(id) => {
                let read = recorder.invoke(ProcessId(id), KvInput::get("x"), 0);
                ids.insert(id, read.unwrap());
            }
            Entry::WriteEnds => recorder.ok(ids[&0], KvOutput::Done, 0).unwrap(),
            Entry::ReadEnds(id, is_new) => {
                let seen = if is_new { "new".into() } else { Value::Nil };
                recorder.ok(ids[&id], KvOutput::Value(seen), 0).unwrap();
            }
        }
    }

    let model = KeyValue::new(Value::Nil);
    let operations = recorder.finish();
    let verdict = check_linearizable(&model, &operations, &Limits::default(), &mut || true);
    matches!(verdict, Verdict::Holds(_))
}

/// Explores the state space. Returns the number of states, and the possible client histories.
fn explore(always_write_back: bool) -> (usize, BTreeSet<Vec<Entry>>) {
    let histories = Rc::new(RefCell::new(BTreeSet::new()));
    let seen = Rc::clone(&histories);
    let config = move |id| {
        let config = Config::new(id, majority(3)).unwrap();
        config.always_write_back(always_write_back)
    };

    let explored = Explorer::<Store, _>::new([0, 1, 2].map(NodeId), config, Workload::default())
        // Timers only trigger retransmissions, and any message can already be delayed.
        .with_wakes(0)
        .with_pauses(0)
        .with_fast_disks()
        .always("every history is linearizable", move |view| {
            let Workload(history) = view.clients();
            seen.borrow().contains(history) || {
                seen.borrow_mut().insert(history.clone());
                is_linearizable(history)
            }
        })
        .run()
        .unwrap();

    assert!(explored.holds(), "{explored:?}");
    (explored.counts.states, histories.take())
}

fn every_order(always_write_back: bool) -> (usize, usize) {
    let (states, histories) = explore(always_write_back);
    // The exploration must cover a write that is seen by neither reader, only the second, or both.
    let seen = |first, second| {
        let ends = [Entry::ReadEnds(1, first), Entry::ReadEnds(2, second)];
        let is_seen = |history: &Vec<Entry>| ends.iter().all(|end| history.contains(end));
        histories.iter().any(is_seen)
    };
    assert!(seen(false, false) && seen(false, true) && seen(true, true));
    assert!(!seen(true, false), "the new-old inversion");
    (states, histories.len())
}

#[test]
fn all_message_orders_are_linearizable() {
    let (states, histories) = every_order(false);
    assert_eq!(histories, 36);
    expect!["48646"].assert_eq(&states.to_string());
}

#[test]
fn all_orders_are_linearizable_with_forced_write_back() {
    let (states, histories) = every_order(true);
    assert_eq!(histories, 36);
    expect!["155226"].assert_eq(&states.to_string());
}
