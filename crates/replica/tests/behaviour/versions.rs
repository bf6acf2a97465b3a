//! Cluster versions: rolling upgrades to a build that applies commands differently.

use std::time::Duration;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Request, Routed, VersionStep};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId, Time};

const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// A running total. From cluster version 1 on, each number is added twice.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Sum {
    /// The newest version that this build supports.
    supported: u32,
    version: u32,
    cluster: u64,
    sum: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Entry {
    Add(u64),
    Version(VersionStep),
    Load { sum: u64, version: u32, cluster: u64 },
}

impl Command for Entry {}

impl Machine for Sum {
    type Request = Entry;
    type Command = Entry;
    type Reply = u64;

    fn plan(&self, entry: &Entry, _: Time, _: &Raft<Entry>) -> Plan<Self> {
        Plan::Write(entry.clone())
    }

    fn apply(&mut self, _: Index, entry: &Entry) -> Option<u64> {
        match entry {
            Entry::Add(number) if self.version > 0 => self.sum += 2 * number,
            Entry::Add(number) => self.sum += number,
            Entry::Version(VersionStep::Activated { version, random }) if self.supported > 0 => {
                self.version = *version;
                self.cluster = if self.cluster == 0 { *random } else { self.cluster };
            }
            Entry::Version(_) => {} // An old build ignores these commands.
            Entry::Load { sum, version, cluster } => {
                (self.sum, self.version, self.cluster) = (*sum, *version, *cluster);
            }
        }
        Some(self.sum)
    }

    fn read(&self, _: &Entry) -> u64 {
        self.sum
    }

    fn snapshot(&self) -> Vec<Entry> {
        vec![Entry::Load { sum: self.sum, version: self.version, cluster: self.cluster }]
    }

    fn clear(&mut self) {
        *self = Self { supported: self.supported, ..Self::default() };
    }

    fn supported_version(&self) -> u32 {
        self.supported
    }

    fn cluster_version(&self) -> u32 {
        self.version
    }

    fn version_request(step: VersionStep) -> Option<Entry> {
        Some(Entry::Version(step))
    }

    fn version_step(entry: &Entry) -> Option<VersionStep> {
        if let Entry::Version(step) = entry { Some(*step) } else { None }
    }
}

/// A node that supports version `supported`, and takes a snapshot every `entries` entries.
fn config(id: NodeId, supported: u32, entries: u64) -> Config<Sum> {
    let raft = raft_core::Config::new(id, IDS).unwrap();
    Config::new(raft, Sum { supported, ..Sum::default() }).snapshots(entries, 1 << 20)
}

fn cluster(entries: u64) -> Cluster<Routed<Sum>> {
    let old = move |id| config(id, 0, entries);
    let mut cluster = Cluster::<Routed<Sum>>::new(IDS, old).start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    cluster
}

/// Restarts a node with a different build, and adds the numbers 1 to 5.
fn restart_with_version(
    cluster: &mut Cluster<Routed<Sum>>,
    id: NodeId,
    supported: u32,
    entries: u64,
) {
    cluster.crash(id, usize::MAX).unwrap();
    cluster.configure(id, config(id, supported, entries)).unwrap();
    cluster.restart(id).unwrap();

    for number in 1..=5 {
        cluster.run(Duration::from_secs(2)).unwrap();
        let request = Request { id: RequestId(number), ask: Entry::Add(number) };
        cluster.request(id, request).unwrap();
    }
    cluster.run(Duration::from_secs(2)).unwrap();
    let done = cluster.take_events(id).into_iter().filter(|it| matches!(it, Event::Done { .. }));
    assert_eq!(done.count(), 5);
}

fn machines(cluster: &Cluster<Routed<Sum>>) -> [(u32, u64, u64); 3] {
    IDS.map(|id| {
        let machine = cluster.process(id).unwrap().machine();
        (machine.version, machine.cluster, machine.sum)
    })
}

#[test]
fn version_activates_after_last_upgrade_in_any_order() {
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let mut cluster = cluster(3);
        for (step, id) in order.into_iter().enumerate() {
            restart_with_version(&mut cluster, NodeId(id), 1, 3);
            let [one, two, three] = machines(&cluster);
            assert_eq!((one, one), (two, three), "{order:?}, step {step}");
            assert_eq!(one.0, u32::from(step == 2), "{order:?}, step {step}");
        }
        let [(_, cluster_id, sum), ..] = machines(&cluster);
        assert!(cluster_id != 0 && sum > 45, "{order:?}: both versions were used");

        // Once the version is active, nodes stop reporting it, and snapshots preserve it.
        let commit = cluster.process(IDS[0]).unwrap().raft().commit_index();
        cluster.run(Duration::from_secs(5)).unwrap();
        assert_eq!(cluster.process(IDS[0]).unwrap().raft().commit_index(), commit);
        restart_with_version(&mut cluster, IDS[1], 1, 3);
        assert!(machines(&cluster).iter().all(|it| (it.0, it.1) == (1, cluster_id)));
    }
}

#[test]
fn downgraded_node_blocks_new_version() {
    let mut cluster = cluster(1_000);
    restart_with_version(&mut cluster, IDS[0], 1, 1_000);
    restart_with_version(&mut cluster, IDS[0], 0, 1_000);
    restart_with_version(&mut cluster, IDS[1], 1, 1_000);
    restart_with_version(&mut cluster, IDS[2], 1, 1_000);
    let [one, two, three] = machines(&cluster);
    assert_eq!((one, one), (two, three));
    assert_eq!(one, (0, 0, 60));

    restart_with_version(&mut cluster, IDS[0], 1, 1_000);
    assert!(machines(&cluster).iter().all(|it| it.0 == 1));
}

#[test]
fn versions_activate_one_at_a_time() {
    let mut cluster = cluster(1_000);
    for id in IDS {
        restart_with_version(&mut cluster, id, 2, 1_000);
    }
    assert_eq!(machines(&cluster).map(|it| it.0), [2; 3]);

    let log = cluster.process(IDS[0]).unwrap().raft().log();
    let begun =
        log.batches().iter().flat_map(|batch| batch.entries()).filter_map(|entry| match entry {
            Entry::Version(VersionStep::Activated { version, .. }) => Some(*version),
            _ => None,
        });
    assert_eq!(begun.collect::<Vec<_>>(), [1, 2]);
}
