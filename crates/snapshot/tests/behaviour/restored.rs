//! Restoring a snapshot: no message is lost or duplicated, and stable properties keep holding.

use std::convert::Infallible;

use snapshot::fifo::{Fifo, FifoConfig};
use snapshot::restore::{CheckedError, CheckedRestore, Restored, RestoredConfig, RestoredRecord};
use snapshot::{
    GlobalSnapshot, SnapshotConfig, SnapshotEvent, SnapshotId, SnapshotRequest, Snapshotting,
};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{
    Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Time, Token,
};

use crate::sim::{Sim, in_order, node_ids};

const NODES: u32 = 4;

/// A durable account. Sealing one vault eventually seals all, so "some vault is sealed" is a stable
/// property.
#[derive(Clone, Debug, PartialEq)]
struct Vault {
    balance: u64,
    is_sealed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Message {
    Money(u64),
    Seal,
}

impl Vault {
    fn seal(&mut self, cx: &mut Context<'_, Self>) {
        if !self.is_sealed {
            self.is_sealed = true;
            self.store(cx);
            (0..NODES).for_each(|node| cx.send(NodeId(node), Message::Seal));
        }
    }

    fn store(&self, cx: &mut Context<'_, Self>) {
        cx.persist((self.balance, self.is_sealed));
    }
}

impl Process for Vault {
    type Message = Message;
    /// A payment, or `None` to seal the vault.
    type Request = Option<(NodeId, u64)>;
    type Event = ();
    type Record = (u64, bool);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(Some((to, amount))) if amount <= self.balance => {
                self.balance -= amount;
                self.store(cx);
                cx.send(to, Message::Money(amount));
            }
            Input::Message { message: Message::Money(amount), .. } => {
                self.balance += amount;
                self.store(cx);
            }
            Input::Request(None) | Input::Message { message: Message::Seal, .. } => self.seal(cx),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Vault {
    type Config = u64;
    type Error = Infallible;

    fn recover(balance: &u64, records: Vec<Stored<(u64, bool)>>) -> Result<Self, Infallible> {
        let newest = records.last().map(|stored| stored.record);
        let (balance, is_sealed) = newest.unwrap_or((*balance, false));
        Ok(Self { balance, is_sealed })
    }
}

fn payment(random: &mut Seeded) -> (usize, Option<(NodeId, u64)>) {
    let from = random.choose(u64::from(NODES)) as usize;
    let to = (from as u64 + 1 + random.choose(u64::from(NODES) - 1)) % u64::from(NODES);
    (from, Some((NodeId(to as u32), random.choose(50))))
}

/// Takes a snapshot during random payments. A vault may be sealed before the cut.
fn snapshot(seed: u64) -> GlobalSnapshot<Vault, Message> {
    let config = |node| SnapshotConfig::new(node, node_ids(NODES), 1_000);
    let configs: Vec<_> = node_ids(NODES).into_iter().map(config).collect();
    let mut sim = Sim::<Snapshotting<Vault>>::new(&configs, in_order(seed, 100));

    let mut random = Seeded::new(seed);
    for time in 0..200 {
        let (from, payment) = payment(&mut random);
        sim.request_at(time, from, SnapshotRequest::Process(payment));
    }
    sim.request_at(random.choose(400), 1, SnapshotRequest::Process(None));
    let id = RequestId(1);
    sim.request_at(150, 0, SnapshotRequest::Take { id });
    sim.run(10_000);

    let taken = sim.events.into_iter().find_map(|(_, event)| match event {
        SnapshotEvent::Taken { snapshot, .. } => Some(*snapshot),
        _ => None,
    });
    taken.expect("a snapshot")
}

#[test]
fn interrupted_restore_preserves_money_and_stable_properties() {
    let (mut in_transit, mut sealed, mut open) = (0, 0, 0);
    for seed in 0..100 {
        let snapshot = snapshot(seed);
        let is_sealed = snapshot.states.values().any(|vault| vault.is_sealed);
        in_transit += snapshot.messages().count();

        let config = |node| {
            let Vault { balance, is_sealed } = snapshot.states[&node];
            RestoredConfig::new(node, &snapshot, 0, vec![(balance, is_sealed)])
        };
        let configs: Vec<_> = node_ids(NODES).into_iter().map(config).collect();
        let mut sim = Sim::<Restored<Vault>>::new(&configs, in_order(seed, 100));
        let mut random = Seeded::new(seed);

        // Nothing is durable before time 20, so each crash restarts the restore.
        sim.set_sync_delay(20);
        for crash in 0..random.choose(4) {
            let node = random.choose(u64::from(NODES)) as usize;
            sim.crash_at(1 + 3 * crash, node, 2 + 3 * crash);
        }
        for time in 0..100 {
            let (from, payment) = payment(&mut random);
            sim.request_at(1_000 + time, from, payment);
        }
        sim.run(100_000);

        let vaults: Vec<&Vault> = sim.nodes().map(Restored::process).collect();
        let money: u64 = vaults.iter().map(|vault| vault.balance).sum();
        assert_eq!(money, 1_000 * u64::from(NODES), "seed {seed}");
        let all = vaults.iter().all(|vault| vault.is_sealed);
        let any = vaults.iter().any(|vault| vault.is_sealed);
        assert_eq!((all, any), (is_sealed, is_sealed), "seed {seed}");
        sealed += usize::from(is_sealed);
        open += usize::from(!is_sealed);

        // After the restore, a node recovers from its own records.
        let before: Vec<Vault> = vaults.into_iter().cloned().collect();
        for node in 0..NODES as usize {
            sim.crash_at(200_000, node, 200_001);
        }
        sim.run(300_000);
        assert!(sim.nodes().map(Restored::process).eq(&before), "seed {seed}");
    }

    assert!(in_transit > 1_000 && sealed > 20 && open > 20, "{in_transit} {sealed} {open}");
}

#[test]
fn output_waits_for_durable_completion_mark() {
    let config = RestoredConfig {
        process: 0,
        records: vec![(70, false)],
        messages: vec![(NodeId(1), Message::Seal)],
    };
    let mut node = Restored::<Vault>::recover(&config, vec![]).unwrap();
    let (mut effects, mut choices) = (Effects::new(), Seeded::new(1));
    let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    node.step(Input::Start, &mut cx);

    // The four records are the start mark, the balance, the seal and the completion mark.
    assert_eq!(effects.last_token(), Token(4));
    let sent = effects.drain().filter_map(|effect| match effect {
        Effect::Send { after, .. } => Some(after),
        _ => None,
    });
    assert_eq!(sent.collect::<Vec<_>>(), [Token(4); NODES as usize]);
}

#[test]
fn second_restore_on_used_disk_is_rejected() {
    let nodes @ [a, b] = [0, 1].map(NodeId);
    let plan = |generation, number| {
        let snapshot = GlobalSnapshot {
            id: SnapshotId { initiator: a, incarnation: 1, number },
            states: [(a, 70), (b, 100)].into(),
            channels: [((a, b), vec![Message::Money(30)])].into(),
        };
        let convert = |_, &balance: &u64| (0, vec![(balance, false)]);
        snapshot.restore_checked(generation, nodes, convert).unwrap()
    };

    let first = plan(1, 1);
    let cluster = Cluster::<CheckedRestore<Vault>>::new(nodes, |node| first[&node].clone());
    let mut cluster = cluster.start().unwrap();
    cluster.request(b, Some((a, 5))).unwrap();
    cluster.settle().unwrap();
    let disk = cluster.nodes()[&b].disk().durable().to_vec();

    // Any record suffices: a crash may have kept only the first, or a checkpoint only the last.
    for second in [plan(1, 2), plan(2, 1)] {
        for records in disk.chunks(1).chain([disk.as_slice()]) {
            let error =
                CheckedRestore::<Vault>::recover(&second[&b], records.to_vec()).unwrap_err();
            assert_eq!(
                error,
                CheckedError::UsedDisk { found: first[&b].id, expected: second[&b].id }
            );
        }
    }

    let restarted = CheckedRestore::<Vault>::recover(&first[&b], disk).unwrap();
    assert_eq!(restarted.process().balance, 125);
}

#[test]
fn recovery_ignores_records_of_interrupted_restore() {
    /// Counts the records from which it recovered.
    struct Count(usize);

    impl Process for Count {
        type Message = ();
        type Request = ();
        type Event = ();
        type Record = ();

        fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}

        fn deadline(&self) -> Option<Time> {
            None
        }
    }

    impl Recover for Count {
        type Config = ();
        type Error = Infallible;

        fn recover((): &(), records: Vec<Stored<()>>) -> Result<Self, Infallible> {
            Ok(Self(records.len()))
        }
    }

    let [begun, record, complete] = [(false, None), (false, Some(())), (true, None)]
        .map(|(is_complete, record)| RestoredRecord { is_complete, record });
    let log = [begun.clone(), record.clone(), begun, record, complete];
    let log = (1..).zip(log).map(|(token, record)| Stored { token: Token(token), record });
    let config = RestoredConfig { process: (), records: vec![()], messages: vec![] };
    assert_eq!(Restored::<Count>::recover(&config, log.collect()).unwrap().process().0, 1);
}

/// A sum with one record per term. A request `n` replaces the first `n` records with a checkpoint.
struct Sum(Vec<Stored<u64>>);

impl Process for Sum {
    type Message = ();
    type Request = usize;
    type Event = ();
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Request(count) = input {
            let sum = self.0[..count].iter().map(|stored| stored.record).sum();
            cx.checkpoint(sum, self.0[count - 1].token.next());
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Sum {
    type Config = ();
    type Error = Infallible;

    fn recover(_: &(), records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self(records))
    }
}

/// `Fifo` writes a record first, so the restored records are stored under later tokens than the
/// process saw in recovery.
#[test]
fn checkpoint_replaces_restored_records_inside_a_wrapper() {
    let node = NodeId(0);
    let part = RestoredConfig { process: (), records: vec![1, 10, 100], messages: vec![] };
    let config = |node| FifoConfig::new(node, [node], part.clone());

    for count in 1..=3 {
        let mut cluster = Cluster::<Fifo<Restored<Sum>>>::new([node], config).start().unwrap();
        cluster.request(node, count).unwrap();
        cluster.crash(node, 0).unwrap();
        cluster.restart(node).unwrap();

        let Sum(terms) = cluster.running(node).unwrap().process().process();
        assert_eq!(terms.iter().map(|stored| stored.record).sum::<u64>(), 111);
    }
}
