//! Log rewrites: the records since the latest rewrite always recover the state in memory.

use raft_core::{Batch, Config, Event, Index, Message, Record, RecoverError, Request, Term};
use transport::cluster::Cluster;
use transport::environment::{Choose, Scripted, Seeded};
use transport::{
    Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Time, Token,
};

use crate::common::{Raft, at, entry, members};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// A node that loses all its records after one step in `period`, and tries a recovery after each.
struct Lossy {
    raft: Raft,
    period: u64,
    /// The surviving records, with the latest checkpoint first.
    records: Vec<Stored<Record<u64>>>,
}

impl Lossy {
    fn call(
        &mut self,
        cx: &mut Context<'_, Self>,
        action: impl FnOnce(&mut Raft, &mut Context<'_, Raft>),
    ) {
        let mut effects = Effects::new();
        cx.nested_sharing(&mut effects, |cx| action(&mut self.raft, cx));

        for effect in effects.drain() {
            match effect.clone() {
                Effect::Persist { token, record } => self.records.push(Stored { token, record }),
                Effect::Checkpoint { token, record, keep_from } => {
                    self.records.sort_by_key(|it| it.token);
                    let oldest = self.records.first().map_or(token, |it| it.token);
                    assert!(oldest <= keep_from, "the checkpoint needs a lost record");
                    self.records.retain(|it| it.token >= keep_from);
                    self.records.insert(0, Stored { token, record });
                }
                Effect::Send { .. } | Effect::Emit { .. } => {}
            }
            cx.forward(effect);
        }
    }

    fn check_recovery(&self) {
        let live = &self.raft;
        let copy = Raft::recover_from(live.config(), &mut self.records.iter().cloned()).unwrap();
        assert_eq!((copy.term(), copy.vote()), (live.term(), live.vote()));
        assert_eq!(copy.members(), live.members());
        assert_eq!(copy.snapshot(), live.snapshot());

        let (copy, live) = (copy.log(), live.log());
        assert_eq!(copy.last(), live.last());
        for index in (copy.base().index.0 + 1..=copy.last().index.0).map(Index) {
            assert_eq!(copy.term_at(index), live.term_at(index));
            assert_eq!(copy.command(index), live.command(index));
        }
    }
}

impl Process for Lossy {
    type Message = Message<u64>;
    type Request = Request<u64>;
    type Event = Event<u64>;
    type Record = Record<u64>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        self.call(cx, |raft, cx| raft.step(input.cast(), cx));
        self.check_recovery();

        if cx.choose(self.period) == 0 {
            self.records.clear();
            self.call(cx, Raft::rewrite_log);
            self.check_recovery();
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.raft.deadline()
    }
}

impl Recover for Lossy {
    type Config = (Config, u64);
    type Error = RecoverError;

    fn recover(
        (config, period): &Self::Config,
        records: Vec<Stored<Record<u64>>>,
    ) -> Result<Self, RecoverError> {
        Ok(Self { raft: Raft::recover(config, records.clone())?, period: *period, records })
    }
}

/// Returns the number of actions after which the chosen node had a partly received snapshot.
fn run_schedule(seed: u64, period: u64) -> usize {
    let config = |id| {
        let config = Config::new(id, IDS).unwrap().allow_membership_changes();
        (config.kept_bytes_max(0).append_entries_max(2).unwrap(), period)
    };
    let mut cluster = Cluster::<Lossy>::new(IDS, config).with_seed(seed);
    cluster.sync_at_once(false);
    let mut cluster = cluster.start().unwrap();
    let mut choices = Seeded::new(seed);
    let mut drafts = [None; 3];
    let mut receiving = 0;

    for step in 0..1_500 {
        let slot = choices.choose(3) as usize;
        let (node, id) = (IDS[slot], RequestId(step));
        let raft = &cluster.running(node).unwrap().raft;
        receiving += usize::from(raft.is_receiving_snapshot());

        match choices.choose(100) {
            0 => {
                cluster.crash(node, 0).unwrap();
                cluster.restart(node).unwrap();
            }
            1 => {
                cluster.heal();
                cluster.partition(&[node]);
            }
            2 => cluster.heal(),
            3..6 => {
                let members = members(&[1, 2, 3], &[4][..step as usize % 2]).into();
                cluster.request(node, Request::Change { id, members }).unwrap();
            }
            6..12 => {
                let index = drafts[slot].unwrap_or(raft.applied());
                let is_last = choices.choose(2) == 0;
                drafts[slot] = (!is_last).then_some(index);
                let commands = vec![step; choices.choose(4) as usize];
                cluster.request(node, Request::Snapshot { id, index, commands, is_last }).unwrap();
            }
            12..22 => cluster.request(node, Request::Propose { id, command: step }).unwrap(),
            22..50 => cluster.sync(node).unwrap(),
            _ if !cluster.wire.is_empty() => cluster.deliver(0).unwrap(),
            50..70 => _ = cluster.tick().unwrap(),
            _ => _ = cluster.flush().unwrap(),
        }
    }
    receiving
}

#[test]
fn rewritten_log_recovers_state() {
    for period in [1, 10] {
        let receiving: usize = (0..8).map(|seed| run_schedule(seed, period)).sum();
        assert!(period == 1 || receiving > 0, "the schedules include snapshot transfers");
    }
}

#[test]
fn ballot_as_checkpoint_excuses_no_other_disorder() {
    let recover = |tokens: &[u64]| {
        let record = |token| match token {
            // A wrapper's marker.
            1 => Record::Snapshot { position: at(9, 9), commands: Batch::blank(Term(9), Index(1)) },
            3 | 4 => Record::Append(entry(1, token - 2)),
            2 | 5 => Record::Ballot { term: Term(1), vote: None },
            _ => Record::Ballot { term: Term(2), vote: None },
        };
        let records = tokens.iter().map(|&it| Stored { token: Token(it), record: record(it) });
        let config = Config::new(IDS[0], IDS).unwrap();
        Raft::recover(&config, records.collect()).map(|raft| raft.log().last())
    };

    for tokens in [&[1, 2, 3, 4, 5][..], &[5, 2, 3, 4, 6], &[5, 1, 2, 3, 4]] {
        assert_eq!(recover(tokens), Ok(at(1, 2)), "{tokens:?}");
    }
    for tokens in [&[5, 3, 4, 3, 2][..], &[5, 2, 3, 4, 3], &[5, 1, 5], &[5, 3, 4], &[6, 2, 3]] {
        let result = recover(tokens);
        assert!(matches!(result, Err(RecoverError::OutOfOrder { .. })), "{tokens:?}: {result:?}");
    }
}

/// An ordinary checkpoint without commands would restore an empty state over the database.
#[test]
fn rewritten_checkpoint_stays_external() {
    let ordinary = Config::new(IDS[0], [IDS[0]]).unwrap();
    let position = at(1, 5);
    let config = ordinary.clone().external_snapshots(position).import_state();
    let mut lossy =
        Lossy { raft: Raft::recover(&config, vec![]).unwrap(), period: 0, records: vec![] };

    let (mut choices, mut effects) = (Scripted::default(), Effects::new());
    let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    lossy.call(&mut cx, Raft::rewrite_log);
    let error = Raft::recover(&ordinary, lossy.records).unwrap_err();
    assert_eq!(error, RecoverError::ExternalSnapshot { position });
}
