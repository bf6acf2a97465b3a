//! Random schedules with retrying clients, crashes, loss, duplication and partitions. After the
//! faults stop, the final state must match what the clients observed.

use std::collections::BTreeMap;
use std::time::Duration;

use kv::{Ask, Command, Event, Operation, Reply, SessionId};
use quickcheck::{Arbitrary, Gen, QuickCheck};
use raft_core::parts::{AppendResult, Entries};
use raft_core::{Batch, Index, Message, Position, Term};
use transport::environment::Choose;
use transport::{Bytes, Input, NodeId, RequestId};

use crate::harness::{Harness, append, get};
use testkit::times;

/// A fault to inject, or its repair.
#[derive(Clone, Copy, Debug)]
enum Fault {
    None,
    Crash(u8),
    Restart(u8),
    Isolate(u8),
    Partition(u8),
    CutOneWay(u8, u8),
    Heal,
    SlowDisk,
    Loss(u8),
}

impl Arbitrary for Fault {
    fn arbitrary(g: &mut Gen) -> Self {
        let (a, b) = (u8::arbitrary(g), u8::arbitrary(g));
        match u8::arbitrary(g) % 10 {
            0 => Self::Crash(a),
            1 | 2 => Self::Restart(a),
            3 => Self::Isolate(a),
            4 => Self::Partition(a),
            5 => Self::CutOneWay(a, b),
            6 => Self::Heal,
            7 => Self::SlowDisk,
            8 => Self::Loss(a),
            _ => Self::None,
        }
    }
}

/// A client with one pending write. It appends unique tokens to a shared key, and reads that key.
struct Client {
    name: usize,
    session: Option<SessionId>,
    sequence: u64,
    /// The token that the operation with `sequence` appends.
    token: String,
    /// An attempt may have executed, so only a retry of the same operation is sound.
    in_doubt: bool,
    request: Option<RequestId>,
    read: Option<(RequestId, Vec<String>)>,
    done: Vec<String>,
    failed: Vec<String>,
}

impl Client {
    fn new(name: usize) -> Self {
        Self {
            name,
            session: None,
            sequence: 1,
            token: format!("{name}.0 "),
            in_doubt: false,
            request: None,
            read: None,
            done: vec![],
            failed: vec![],
        }
    }

    fn next_token(&mut self) {
        let count = self.done.len() + self.failed.len();
        self.token = format!("{}.{count} ", self.name);
    }

    fn submit_requests(&mut self, harness: &mut Harness, all_done: &[String]) {
        self.poll_responses(harness);
        let nodes = harness.ids();
        let node = nodes[harness.random.choose(nodes.len() as u64) as usize];
        let node = harness.leader().filter(|_| harness.happens(700)).unwrap_or(node);
        if !harness.is_up(node) {
            return;
        }

        if self.read.is_none() && harness.happens(300) {
            self.read = Some((harness.submit(node, get("log")), all_done.to_vec()));
        }
        if self.request.is_none() {
            let ask = self
                .session
                .map_or(Ask::Open, |session| append(session, self.sequence, "log", &self.token));
            self.request = Some(harness.submit(node, ask));
        }

        // Sometimes time out and retry while the first attempt is still in flight.
        if self.session.is_some() && harness.happens(100) {
            self.in_doubt = true;
            self.request = None;
        }
    }

    fn poll_responses(&mut self, harness: &Harness) {
        if let Some(request) = self.request {
            match harness.responses().get(&request) {
                Some(Event::Done { reply: Reply::Opened { session }, .. }) => {
                    (self.session, self.request) = (Some(*session), None);
                }
                Some(Event::Done { reply: Reply::Written, .. }) => {
                    self.done.push(self.token.clone());
                    self.sequence += 1;
                    (self.request, self.in_doubt) = (None, false);
                    self.next_token();
                }
                Some(Event::Refused { .. } | Event::Lost { .. }) => {
                    // This attempt was not executed. Unless an earlier attempt is in doubt, the
                    // sequence number can be reused.
                    if self.session.is_some() && !self.in_doubt {
                        self.failed.push(self.token.clone());
                        self.next_token();
                    }
                    self.request = None;
                }
                Some(Event::Unknown { .. }) => (self.request, self.in_doubt) = (None, true),
                Some(other) => panic!("unexpected response to an append: {other:?}"),
                None if harness.monitor.orphans.contains(&request) => {
                    (self.request, self.in_doubt) = (None, true);
                }
                None => {}
            }
        }

        if let Some((read, before)) = &self.read {
            if let Some(Event::Done { reply: Reply::Value { value }, .. }) =
                harness.responses().get(read)
            {
                let seen = tokens(value.as_ref());
                for token in before {
                    assert!(
                        seen.contains(token),
                        "stale read: {token} was acknowledged before the read began"
                    );
                }
            }
            if !harness.pending().contains_key(read) {
                self.read = None;
            }
        }
    }
}

fn tokens(value: Option<&Bytes>) -> Vec<String> {
    let text = value.map(|value| String::from_utf8(value.to_vec()).unwrap());
    text.unwrap_or_default().split_inclusive(' ').map(String::from).collect()
}

fn inject(harness: &mut Harness, fault: Fault) {
    let ids = harness.ids();
    let pick = |number: u8| ids[usize::from(number) % ids.len()];
    match fault {
        Fault::None => {}
        Fault::Crash(a) if harness.is_up(pick(a)) => harness.crash(pick(a)),
        Fault::Restart(a) if !harness.is_up(pick(a)) => harness.restart(pick(a)),
        Fault::Crash(_) | Fault::Restart(_) => {}
        Fault::Isolate(a) => harness.partition(&[pick(a)]),
        Fault::Partition(a) => {
            let (left, _) = ids.split_at(usize::from(a) % ids.len());
            harness.partition(left);
        }
        Fault::CutOneWay(a, b) => harness.cut_one_way(pick(a), pick(b)),
        Fault::Heal => harness.heal(),
        Fault::SlowDisk => harness.sync_after = Some(Duration::from_millis(80)),
        Fault::Loss(a) => {
            harness.loss_per_mille = u64::from(a);
            harness.repeat_per_mille = u64::from(a);
            harness.sync_after = Some(Duration::from_micros(100));
        }
    }
}

/// Checks for bugs from the Jepsen and robustness reports: aborted reads (redisraft#23), no leader
/// (#21), lost or repeated writes (#52), and diverging members (etcd#13766). The test cluster
/// itself checks that machines agree and that no request completes twice.
fn check_schedule(seed: u64, size: u8, faults: Vec<Fault>) -> bool {
    let count = [1, 2, 3, 3, 5][usize::from(size) % 5];
    let mut harness = Harness::with(count, seed, |config| {
        let raft = config.raft().clone().outcome_timeout(Duration::from_secs(1));
        let raft = raft.kept_bytes_max(if seed.is_multiple_of(3) { 0 } else { 1_000 });
        let entries = 3 + seed % 50;
        kv::Config::new(raft).snapshot_entries(entries).unwrap()
    });

    let mut clients: Vec<Client> = (0..3).map(Client::new).collect();
    let iteration = |harness: &mut Harness, clients: &mut Vec<Client>| {
        for client in &mut *clients {
            client.poll_responses(harness);
        }
        let done: Vec<String> = clients.iter().flat_map(|client| client.done.clone()).collect();
        for client in clients {
            client.submit_requests(harness, &done);
        }
        let pause = Duration::from_millis(1 + harness.random.choose(60));
        harness.run_for(pause);
    };

    for fault in faults {
        inject(&mut harness, fault);
        for _ in 0..harness.random.choose(8) {
            iteration(&mut harness, &mut clients);
        }
    }

    harness.heal();
    (harness.loss_per_mille, harness.repeat_per_mille) = (0, 0);
    harness.sync_after = Some(Duration::from_micros(100));
    for id in harness.ids() {
        if !harness.is_up(id) {
            harness.restart(id);
        }
    }

    // Liveness: without faults, every client completes a write.
    harness.run_for(Duration::from_secs(3));
    let before: Vec<usize> = clients.iter().map(|client| client.done.len()).collect();
    for _ in 0..60 {
        iteration(&mut harness, &mut clients);
    }
    assert!(clients.iter().zip(&before).all(|(client, &before)| client.done.len() > before));

    harness.run_for(Duration::from_secs(5));
    assert!(harness.pending().is_empty(), "requests are still pending: {:?}", harness.pending());
    for client in &mut clients {
        client.poll_responses(&harness);
    }
    let value = tokens(harness.get("log").as_ref());
    audit(&value, &clients);
    true
}

/// Checks the final value against the responses that each client received.
fn audit(value: &[String], clients: &[Client]) {
    let mut counts = BTreeMap::new();
    for token in value {
        *counts.entry(token).or_insert(0) += 1;
    }
    assert!(counts.values().all(|&counts| counts == 1), "applied twice: {value:?}");

    for client in clients {
        for token in &client.failed {
            assert!(!counts.contains_key(token), "a rejected write was executed: {token}");
        }
        let mine = value.iter().filter(|token| token.starts_with(&format!("{}.", client.name)));
        let mine: Vec<&String> = mine.collect();
        let known = mine.len().min(client.done.len());
        assert!(
            mine.iter().zip(&client.done).all(|(a, b)| *a == b),
            "writes are missing or reordered"
        );
        assert_eq!(known, client.done.len(), "a write that was acknowledged is lost");
        assert!(mine.len() <= known + 1, "more than one write is unacknowledged");
    }
}

#[test]
fn writes_apply_exactly_once_under_faults() {
    QuickCheck::new()
        .tests(times(100))
        .quickcheck(check_schedule as fn(u64, u8, Vec<Fault>) -> bool);
}

#[derive(Clone, Debug)]
struct ArbitraryMessage(u8, Message<Command>);

impl Arbitrary for ArbitraryMessage {
    fn arbitrary(g: &mut Gen) -> Self {
        let number = |g: &mut Gen| match u8::arbitrary(g) % 16 {
            0 => u64::MAX,
            1 => u64::MAX - 1,
            small => u64::from(small % 8),
        };
        let term = Term(number(g));
        let last = Position { term: Term(number(g)), index: Index(number(g)) };
        let (granted, index) = (bool::arbitrary(g), Index(number(g)));
        let message = match u8::arbitrary(g) % 8 {
            0 => Message::PreVote { term, last },
            1 => Message::PreVoteReply { term, granted },
            2 => Message::Vote { term, last },
            3 => Message::VoteReply { term, granted },
            4 => {
                let verdict = AppendResult::Matched { index };
                Message::AppendReply { term, round: number(g), verdict }
            }
            5 => {
                let verdict = AppendResult::Conflict { previous: index, hint: last };
                Message::AppendReply { term, round: number(g), verdict }
            }
            _ => {
                let first = Index(last.index.0.saturating_add(u64::from(granted)));
                let count = u8::arbitrary(g) % 3;
                let commands: Vec<Command> = (0..count).map(|_| any_command(g)).collect();
                let batch = Batch::commands(Term(number(g)), first, commands);
                let entries = Entries::new(batch).unwrap();
                let (commit, round) = (index, number(g));
                Message::Append { term, previous: last, entries, commit, round }
            }
        };
        Self(u8::arbitrary(g) % 5, message)
    }
}

fn any_command(g: &mut Gen) -> Command {
    let session = SessionId(Index(u64::from(u8::arbitrary(g) % 4)));
    let sequence = u64::arbitrary(g) % 3;
    let operation = Operation::Append { key: Bytes::default(), value: Bytes::from(vec![0; 9]) };
    match bool::arbitrary(g) {
        true => Command::Open,
        false => Command::Execute { session, sequence, operation },
    }
}

/// Sends arbitrary messages to a node, as a peer with a wiped disk, a newer version or a bug might.
fn survives(seed: u64, lead: bool, messages: Vec<ArbitraryMessage>) -> bool {
    use transport::{Context, Effects, Process as _};
    let mut harness = Harness::new(3, seed);
    let session = harness.session();
    harness.call(append(session, 1, "x", "1"));
    let leader = harness.await_leader();
    let target = if lead { leader } else { NodeId(1 + leader.0 % 3) };

    let mut kv = harness.kv(target).clone();
    let mut effects = Effects::<kv::Kv>::new();
    let mut completed = 0;
    for (iteration, ArbitraryMessage(from, message)) in (0..).zip(messages) {
        let mut inputs = vec![Input::Message { from: NodeId(u32::from(from)), message }];
        inputs.push(Input::Request(kv::Request { id: RequestId(iteration), ask: get("x") }));
        inputs.push(Input::Durable(effects.last_token()));
        inputs.push(Input::Wake);
        for input in inputs {
            let now = harness.now().plus_nanos(iteration * 10_000_000);
            kv.step(input, &mut Context::new(now, now, &mut harness.random, &mut effects));
            let ends = |effect| match effect {
                transport::Effect::Emit { event, .. } => {
                    transport::FinalEvent::ends(&event).is_some()
                }
                _ => false,
            };
            completed += effects.drain().map(ends).filter(|&ended| ended).count() as u64;
        }
        assert_eq!(
            completed + kv.pending_len() as u64,
            iteration + 1,
            "a request was lost or completed twice"
        );
    }
    true
}

#[test]
fn arbitrary_messages_lose_no_request() {
    QuickCheck::new()
        .tests(times(500))
        .quickcheck(survives as fn(u64, bool, Vec<ArbitraryMessage>) -> bool);
}
