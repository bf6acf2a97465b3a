//! Model checking of every message order on three nodes, with one writer and two sequential
//! readers. A message that is delayed forever models loss.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use consistency_linearizable::{
    KeyValue, KvInput, KvOutput, Limits, ProcessId, Recorder, Value, Verdict, check_linearizable,
};
use explorer::{Clients, Explorer};
use stores::strong::{Config, Event, Request, Store};
use transport::{NodeId, RequestId};

use super::world::{majority, value};

/// What clients have done and heard, in order.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Moment {
    WriteBegins,
    WriteEnds,
    ReadBegins(u64),
    ReadEnds(u64, bool),
}

/// The client of node 0 writes. The client of node 1 reads at any time, and that of node 2 after
/// it.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Story(Vec<Moment>);

impl Clients<Store> for Story {
    fn offers(&self) -> Vec<(NodeId, Request)> {
        let count = |is: fn(&Moment) -> bool| self.0.iter().filter(|moment| is(moment)).count();
        let has_written = count(|moment| matches!(moment, Moment::WriteBegins)) > 0;
        let begun = count(|moment| matches!(moment, Moment::ReadBegins(_)));
        let ended = count(|moment| matches!(moment, Moment::ReadEnds(..)));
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

    fn asked(&mut self, _: usize) {
        let reads = self.0.iter();
        let reads = reads.filter(|moment| matches!(moment, Moment::ReadBegins(_)));
        let next = match (self.0.is_empty(), reads.count() as u64) {
            (true, _) => Moment::WriteBegins,
            (false, reads) => Moment::ReadBegins(reads + 1),
        };
        self.0.push(next);
    }

    fn heard(&mut self, _: NodeId, event: &Event) {
        self.0.push(match event {
            Event::Written { .. } => Moment::WriteEnds,
            Event::Read { id, version, .. } => Moment::ReadEnds(id.0, version.value.is_some()),
            other => panic!("nothing fails here: {other:?}"),
        });
    }
}

fn is_linearizable(history: &[Moment]) -> bool {
    let mut recorder = Recorder::new();
    let mut names = BTreeMap::new();
    for moment in history {
        match *moment {
            Moment::WriteBegins => {
                let input = KvInput::put("x", "new");
                names.insert(0, recorder.invoke(ProcessId(0), input, 0).unwrap());
            }
            Moment::ReadBegins(id) => {
                let read = recorder.invoke(ProcessId(id), KvInput::get("x"), 0);
                names.insert(id, read.unwrap());
            }
            Moment::WriteEnds => recorder.ok(names[&0], KvOutput::Done, 0).unwrap(),
            Moment::ReadEnds(id, is_new) => {
                let seen = if is_new { "new".into() } else { Value::Nil };
                recorder.ok(names[&id], KvOutput::Value(seen), 0).unwrap();
            }
        }
    }
    let model = KeyValue::new(Value::Nil);
    let operations = recorder.finish();
    let verdict = check_linearizable(&model, &operations, &Limits::default(), &mut || true);
    matches!(verdict, Verdict::Holds(_))
}

/// Explores the state space. Returns the number of states, and the possible client histories.
fn explore(always_write_back: bool) -> (usize, BTreeSet<Vec<Moment>>) {
    let histories = Rc::new(RefCell::new(BTreeSet::new()));
    let seen = Rc::clone(&histories);
    let config = move |id| {
        let config = Config::new(id, majority(3)).unwrap();
        config.always_write_back(always_write_back)
    };
    let explored = Explorer::<Store, _>::new([0, 1, 2].map(NodeId), config, Story::default())
        // Time decides only when a message is sent again, and each can be late already.
        .with_pauses(0)
        .always("every history is linearizable", move |view| {
            let Story(history) = view.clients();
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
    // The write is in sight of the second reader only: the interesting histories are among them.
    let seen = |first, second| {
        let ends = [Moment::ReadEnds(1, first), Moment::ReadEnds(2, second)];
        let is_seen = |history: &Vec<Moment>| ends.iter().all(|end| history.contains(end));
        histories.iter().any(is_seen)
    };
    assert!(seen(false, false) && seen(false, true) && seen(true, true));
    assert!(!seen(true, false), "the new-old inversion");
    (states, histories.len())
}

#[test]
fn every_order_of_messages_is_linearizable() {
    assert_eq!(every_order(false), (48_646, 36));
}

#[test]
fn every_order_of_messages_is_linearizable_when_every_read_writes_back() {
    assert_eq!(every_order(true), (155_226, 36));
}
