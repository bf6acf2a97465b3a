//! A replicated register on single-decree Paxos, as in the examples of stateright: the same
//! servers, clients and history give the same number of states there. A message that its receiver
//! ignores stays in flight in both tools.

use std::collections::{BTreeMap, BTreeSet};

use explorer::{Clients, Explored, Explorer};
use transport::{Context, Input, NodeId, Process};

const SERVERS: u32 = 3;
const MAJORITY: usize = 2;

type Ballot = (u32, NodeId);

/// A write, identified by its client. Each client writes once, so its ID is also the value.
type Write = NodeId;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Message {
    Put,
    PutDone,
    Get,
    GetDone(Write),
    Prepare(Ballot),
    Promise(Ballot, Option<(Ballot, Write)>),
    Accept(Ballot, Write),
    Accepted(Ballot),
    Decided(Ballot, Write),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Node {
    Server(Server),
    /// A client that writes and then reads. It counts the responses that it has received.
    Client {
        id: NodeId,
        responses: u32,
    },
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Server {
    id: NodeId,
    ballot: Ballot,
    proposal: Option<Write>,
    promises: BTreeMap<NodeId, Option<(Ballot, Write)>>,
    acceptors: BTreeSet<NodeId>,
    accepted: Option<(Ballot, Write)>,
    is_decided: bool,
}

impl Server {
    fn step(&mut self, from: NodeId, message: Message, cx: &mut Context<'_, Node>) {
        let id = self.id;
        let to_others = |cx: &mut Context<'_, Node>, message: Message| {
            let others = (0..SERVERS).map(NodeId).filter(|other| *other != id);
            others.for_each(|other| cx.send(other, message));
        };
        match message {
            // A server that has decided handles only reads.
            Message::Get if self.is_decided => {
                self.accepted.iter().for_each(|(_, write)| cx.send(from, Message::GetDone(*write)));
            }
            _ if self.is_decided => {}
            Message::Put if self.proposal.is_none() => {
                self.proposal = Some(from);
                self.ballot = (self.ballot.0 + 1, id);
                self.promises = BTreeMap::from([(id, self.accepted)]);
                self.acceptors.clear();
                to_others(cx, Message::Prepare(self.ballot));
            }
            Message::Prepare(ballot) if ballot > self.ballot => {
                self.ballot = ballot;
                cx.send(from, Message::Promise(ballot, self.accepted));
            }
            Message::Promise(ballot, accepted) if ballot == self.ballot => {
                self.promises.insert(from, accepted);
                if self.promises.len() == MAJORITY {
                    let found = self.promises.values().flatten().max().map(|(_, write)| *write);
                    let write = found.or(self.proposal).expect("a ballot begins with a write");
                    self.proposal = Some(write);
                    self.accepted = Some((ballot, write));
                    self.acceptors.insert(id);
                    to_others(cx, Message::Accept(ballot, write));
                }
            }
            Message::Accept(ballot, write) if ballot >= self.ballot => {
                self.ballot = ballot;
                self.accepted = Some((ballot, write));
                cx.send(from, Message::Accepted(ballot));
            }
            Message::Accepted(ballot) if ballot == self.ballot => {
                self.acceptors.insert(from);
                if self.acceptors.len() == MAJORITY {
                    self.is_decided = true;
                    let write = self.proposal.expect("a ballot begins with a write");
                    to_others(cx, Message::Decided(ballot, write));
                    cx.send(write, Message::PutDone);
                }
            }
            Message::Decided(ballot, write) => {
                self.ballot = ballot;
                self.accepted = Some((ballot, write));
                self.is_decided = true;
            }
            _ => {}
        }
    }
}

/// The invocation or return of a client operation.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum HistoryEvent {
    Invoke,
    Return(Option<Write>),
}

impl Process for Node {
    process_items! { Message = Message; Event = HistoryEvent; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match (self, input) {
            (Self::Client { id, .. }, Input::Start) => {
                cx.emit(HistoryEvent::Invoke);
                cx.send(NodeId(id.0 % SERVERS), Message::Put);
            }
            // Several servers can acknowledge the same write.
            (
                Self::Client { responses: 1.., .. },
                Input::Message { message: Message::PutDone, .. },
            ) => {}
            (Self::Client { id, responses }, Input::Message { message, .. }) => {
                *responses += 1;
                if let Message::GetDone(write) = message {
                    cx.emit(HistoryEvent::Return(Some(write)));
                } else {
                    cx.emit(HistoryEvent::Return(None));
                    cx.emit(HistoryEvent::Invoke);
                    cx.send(NodeId((id.0 + 1) % SERVERS), Message::Get);
                }
            }
            (Self::Server(server), Input::Message { from, message }) => {
                server.step(from, message, cx);
            }
            _ => {}
        }
    }
}

recover!(Node, NodeId, |&id, _| match id {
    NodeId(SERVERS..) => Self::Client { id, responses: 0 },
    NodeId(_) => Self::Server(Server {
        id,
        ballot: (0, NodeId(0)),
        proposal: None,
        promises: BTreeMap::new(),
        acceptors: BTreeSet::new(),
        accepted: None,
        is_decided: false,
    }),
});

/// The number of operations that each other client had completed at the invocation, and the result.
type Operation = (BTreeMap<NodeId, usize>, Option<HistoryEvent>);

/// The operations of each client.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct History(BTreeMap<NodeId, Vec<Operation>>);

impl Clients<Node> for History {
    fn offers(&self) -> Vec<(NodeId, ())> {
        Vec::new()
    }

    fn on_request(&mut self, _: usize) {}

    fn on_event(&mut self, node: NodeId, event: &HistoryEvent) {
        let ended = self.0.iter().map(|(client, operations)| {
            (*client, operations.iter().filter(|(_, end)| end.is_some()).count())
        });
        let ended = ended.filter(|(client, count)| *client != node && *count > 0).collect();
        let operations = self.0.entry(node).or_default();
        match (event, operations.last_mut()) {
            (HistoryEvent::Return(_), Some((_, end))) => *end = Some(*event),
            _ => operations.push((ended, None)),
        }
    }
}

fn explore(clients: u32) -> Explored<Node> {
    let ids = (0..SERVERS + clients).map(NodeId);
    Explorer::<Node, _>::new(ids, |id| id, History::default())
        .always("one value is decided and read", |view| {
            let read = view.clients().0.values().flatten().filter_map(|(_, end)| match end {
                Some(HistoryEvent::Return(write)) => *write,
                _ => None,
            });
            let decided = view.nodes().filter_map(|(_, node)| match node {
                Node::Server(server) if server.is_decided => server.accepted.map(|(_, it)| it),
                _ => None,
            });
            read.chain(decided).collect::<BTreeSet<Write>>().len() <= 1
        })
        .sometimes("a client reads", |view| {
            view.nodes().any(|(_, node)| matches!(node, Node::Client { responses: 2, .. }))
        })
        .run()
        .unwrap()
}

#[test]
fn two_client_state_count_matches_stateright() {
    let explored = explore(2);
    assert!(explored.holds(), "{explored:?}");
    assert_eq!(explored.counts.states, 16_668);
}

/// `cargo test --release -p explorer --test behaviour -- --ignored`
#[test]
#[ignore = "takes seconds in a release build, but minutes in a debug build"]
fn three_client_state_count_matches_stateright() {
    let explored = explore(3);
    assert!(explored.holds(), "{explored:?}");
    assert_eq!(explored.counts.states, 1_194_428);
}
