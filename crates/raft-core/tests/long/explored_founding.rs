//! Model checking of the founding handshake on three nodes, with crashes and wiped disks.

use std::convert::Infallible;

use expect_test::expect;
use explorer::{Explorer, Network, Requests, View};
use transport::environment::Scripted;
use transport::founding::{self, Founding, Membership, Stage, Trigger};
use transport::{Context, Effects, Input, NodeId, Process, Recover, Stored, Time};

const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const INTERVAL_NS: u64 = 1_000_000;

/// A node that runs nothing but the handshake. A request wipes its disk, and restarts it.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Node {
    id: NodeId,
    founding: Founding,
    wiped: Option<Wiped>,
}

/// The checker's note of a wipe, which the handshake does not see.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Wiped {
    had_run: bool,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Record {
    Stage(Stage),
    Wiped(Wiped),
}

impl Node {
    fn apply(&mut self, record: Record) {
        let stage = match record {
            Record::Stage(stage) => stage,
            Record::Wiped(wiped) => {
                self.wiped = Some(wiped);
                Stage::Empty
            }
        };
        self.founding = Founding::new(self.id, stage, INTERVAL_NS);
    }
}

impl Process for Node {
    type Message = founding::Message;
    type Request = ();
    type Event = ();
    type Record = Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let trigger = match input {
            Input::Message { from, message } => Trigger::Handshake(from, message),
            Input::Request(()) => {
                let record = Record::Wiped(Wiped { had_run: self.founding.is_founded() });
                cx.persist(record);
                self.apply(record);
                Trigger::Local
            }
            _ => Trigger::Local,
        };

        // A context of its own does not vouch for the log, and has one nonce for each disk.
        let mut nonces = Scripted::new([u64::from(self.wiped.is_some())]);
        let mut effects = Effects::resume(cx.last_token());
        let mut inner = Context::new(cx.now(), cx.now(), &mut nonces, &mut effects);
        let save = |record: founding::Record, cx: &mut Context<'_, Self>| {
            cx.persist(Record::Stage(record.stage));
        };
        self.founding.advance(&Membership::new(IDS, 0), trigger, |it| it, save, &mut inner);
        effects.drain().for_each(|effect| cx.forward(effect));
    }

    fn deadline(&self) -> Option<Time> {
        self.founding.deadline()
    }
}

impl Recover for Node {
    type Config = NodeId;
    type Error = Infallible;

    fn recover(&id: &NodeId, records: Vec<Stored<Record>>) -> Result<Self, Infallible> {
        let founding = Founding::new(id, Stage::Empty, INTERVAL_NS);
        let mut node = Self { id, founding, wiped: None };
        records.into_iter().for_each(|stored| node.apply(stored.record));
        Ok(node)
    }
}

type Wipes = Requests<()>;

fn intact<'a>(view: &'a View<'_, Node, Wipes>) -> impl Iterator<Item = Stage> + 'a {
    view.nodes().filter(|(_, node)| node.wiped.is_none()).map(|(_, node)| node.founding.stage())
}

/// A cluster in which each of `wiped` may lose its disk at any time.
fn cluster(wiped: &[NodeId]) -> Explorer<Node, Wipes> {
    Explorer::new(IDS, |id| id, Requests::new(wiped.iter().map(|&id| (id, ()))))
        .with_network(Network::Fifo)
        .with_pauses(0)
        .with_wakes(0)
        .always("a node that keeps its disk never stays out", |view| {
            intact(view).all(|stage| stage != Stage::Lost)
        })
        .always("every intact disk shows a founded cluster", |view| {
            let is_founded = view.nodes().any(|(_, node)| node.founding.is_founded());
            !is_founded || intact(view).all(|stage| stage >= Stage::Agreed)
        })
        .always("a node that has run the protocol never runs it from an empty log", |view| {
            let had_run = |node: &Node| node.wiped.is_some_and(|wiped| wiped.had_run);
            let stages = view.nodes().filter(|(_, node)| had_run(node));
            stages
                .map(|(_, node)| node.founding.stage())
                .all(|it| matches!(it, Stage::Empty | Stage::Lost))
        })
        .sometimes("all nodes are founded", |view| {
            view.nodes().all(|(_, node)| node.founding.is_founded())
        })
}

fn states(model: Explorer<Node, Wipes>) -> String {
    let explored = model.run().unwrap();
    assert!(explored.holds(), "{explored}");
    explored.counts.states.to_string()
}

#[test]
fn crash_and_wipe_are_safe() {
    let model = cluster(&IDS[..1]).with_crashes(1).with_fast_disks().sometimes(
        "two nodes found the cluster without the wiped one",
        |view| {
            view.nodes().any(|(_, node)| node.founding.stage() == Stage::Lost)
                && intact(view).all(|stage| stage == Stage::Founded)
        },
    );
    expect!["466320"].assert_eq(&states(model));
}

#[test]
fn two_wipes_are_safe() {
    expect!["140719"].assert_eq(&states(cluster(&IDS[..2]).with_fast_disks()));
}

#[test]
fn crash_with_slow_disks_is_safe() {
    expect!["89725"].assert_eq(&states(cluster(&[]).with_crashes(1).with_slow_disks()));
}
