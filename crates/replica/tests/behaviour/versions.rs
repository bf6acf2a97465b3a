//! Cluster versions: rolling upgrades to a build that applies commands differently.

use std::time::Duration;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Message, Plan, Replica, Request, Routed, VersionStep};
use transport::cluster::Cluster;
use transport::environment::Managed;
use transport::{Input, NodeId, RequestId, Time};

const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// A running total. From cluster version 1 on, each number is added twice. `MIN` is the minimum
/// version.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Sum<const MIN: u32 = 0> {
    /// The newest version that this build supports.
    supported: u32,
    version: u32,
    cluster: u64,
    sum: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Entry {
    Add(u64),
    ReadVersion,
    Version(VersionStep),
    Load { sum: u64, version: u32, cluster: u64 },
}

impl Command for Entry {}

impl<const MIN: u32> Machine for Sum<MIN> {
    type Request = Entry;
    type Command = Entry;
    type Reply = u64;

    const CLUSTER_VERSION_MIN: u32 = MIN;

    fn plan(&self, entry: &Entry, _: Time, _: &Raft<Entry>) -> Plan<Self> {
        if *entry == Entry::ReadVersion { Plan::Read } else { Plan::Write(entry.clone()) }
    }

    fn apply(&mut self, _: Index, entry: &Entry) -> Option<u64> {
        match entry {
            Entry::Add(number) if self.version > 0 => self.sum += 2 * number,
            Entry::Add(number) => self.sum += number,
            Entry::Version(VersionStep::Activated { version, random }) if self.supported > 0 => {
                self.version = *version;
                self.cluster = if self.cluster == 0 { *random } else { self.cluster };
            }
            // An old build ignores the steps of the agreement.
            Entry::Version(_) | Entry::ReadVersion => {}
            Entry::Load { sum, version, cluster } => {
                (self.sum, self.version, self.cluster) = (*sum, *version, *cluster);
            }
        }
        Some(self.sum)
    }

    fn read(&self, _: &Entry) -> u64 {
        self.version.into()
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
fn config<const MIN: u32>(id: NodeId, supported: u32, entries: u64) -> Config<Sum<MIN>> {
    let raft = raft_core::Config::new(id, IDS).unwrap().follower_reads();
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

fn machines<const MIN: u32>(cluster: &Cluster<Routed<Sum<MIN>>>) -> [(u32, u64, u64); 3] {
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

    assert_eq!(activated(cluster.process(IDS[0]).unwrap().raft()), [1, 2]);
}

/// The versions that the entries of a log put in force.
fn activated(raft: &Raft<Entry>) -> Vec<u32> {
    let entries = raft.log().batches().iter().flat_map(|batch| batch.entries());
    let versions = entries.filter_map(|entry| match entry {
        Entry::Version(VersionStep::Activated { version, .. }) => Some(*version),
        _ => None,
    });
    versions.collect()
}

/// A cluster whose minimum version is 2, in the builds that support it.
type WithMinimum = Cluster<Routed<Sum<2>>>;

fn with_minimum(supported: u32) -> WithMinimum {
    WithMinimum::new(IDS, |id| config(id, supported, 1_000)).start().unwrap()
}

fn replies(events: &[Event<Entry, u64>]) -> Vec<u64> {
    let replies = events.iter().filter_map(|event| match event {
        Event::Done { reply, .. } => Some(*reply),
        _ => None,
    });
    replies.collect()
}

/// Submits a request, and returns all replies that its node has given after two seconds.
fn call(cluster: &mut WithMinimum, node: NodeId, ask: Entry) -> Vec<u64> {
    cluster.request(node, Request { id: RequestId(1), ask }).unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    replies(&cluster.take_events(node))
}

#[test]
fn minimum_version_needs_no_absent_member() {
    for node in [IDS[0], IDS[1]] {
        for (ask, reply) in [(Entry::Add(5), 10), (Entry::ReadVersion, 2)] {
            let mut cluster = with_minimum(3);
            cluster.crash(IDS[2], 0).unwrap();
            cluster.wake(IDS[0]).unwrap();
            assert_eq!(call(&mut cluster, node, ask), [reply], "{node}");
            assert_eq!(activated(cluster.process(node).unwrap().raft()), [2]);

            // A later version still needs every member.
            cluster.restart(IDS[2]).unwrap();
            cluster.run(Duration::from_secs(2)).unwrap();
            assert_eq!(activated(cluster.process(IDS[2]).unwrap().raft()), [2, 3]);
        }
    }
}

#[test]
fn minimum_version_is_reported_before_its_entry() {
    let cluster = with_minimum(3);
    let node = cluster.process(IDS[0]).unwrap();
    assert_eq!((node.machine().version, node.cluster_versions().active), (0, 2));
}

#[test]
fn old_log_keeps_its_results_below_minimum_version() {
    let mut cluster = with_minimum(0);
    assert_eq!(call(&mut cluster, IDS[0], Entry::Add(1)), [1]);

    // Only the versions above the minimum wait for an operator's request.
    for id in IDS {
        cluster.crash(id, usize::MAX).unwrap();
        cluster.configure(id, config(id, 3, 1_000).raise_version_on_request()).unwrap();
    }

    cluster.restart(IDS[0]).unwrap();
    cluster.restart(IDS[1]).unwrap();
    assert_eq!(call(&mut cluster, IDS[0], Entry::Add(5)), [11]);

    cluster.restart(IDS[2]).unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    assert_eq!(machines(&cluster).map(|it| (it.0, it.2)), [(2, 11); 3]);
}

#[test]
fn minimum_version_survives_leader_change() {
    let [old, second, third] = IDS;
    for is_replicated in [false, true] {
        let mut cluster = with_minimum(2);
        let holder = if is_replicated { second } else { old };
        cluster.wake(old).unwrap();
        while activated(cluster.process(holder).unwrap().raft()).is_empty() {
            cluster.step(old, Input::Wake).unwrap();
            cluster.flush().unwrap();
            cluster.deliver(0).unwrap();
        }
        assert_eq!(machines(&cluster).map(|it| it.0), [0; 3]);
        cluster.crash(old, usize::MAX).unwrap();
        cluster.wire.clear();

        cluster.run_until(|it| it.process(third).unwrap().raft().term().0 > 1).unwrap();
        assert_eq!(call(&mut cluster, third, Entry::Add(5)), [10]);

        cluster.restart(old).unwrap();
        cluster.run(Duration::from_secs(2)).unwrap();
        for id in IDS {
            assert_eq!(activated(cluster.process(id).unwrap().raft()), [2], "{id}");
        }
    }
}

#[test]
fn follower_forwards_reads_below_minimum_version() {
    let [leader, follower, _] = IDS;
    let mut cluster = with_minimum(2);
    cluster.wake(leader).unwrap();
    while cluster.process(follower).unwrap().raft().leader().is_none() {
        cluster.deliver(0).unwrap();
    }

    // The leader could confirm a local read before the entry of the version is committed.
    cluster.request(follower, Request { id: RequestId(1), ask: Entry::ReadVersion }).unwrap();
    assert!(cluster.wire.iter().any(|it| matches!(it.message, Message::Forward(_))));
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(replies(cluster.events(follower)), [2]);
}

#[test]
fn plain_replica_serves_nothing_below_minimum_version() {
    let [leader, follower, _] = IDS;
    let config = |id| config(id, 2, 1_000);
    let mut cluster = Cluster::<Replica<Sum<2>>>::new(IDS, config).start().unwrap();
    cluster.wake(leader).unwrap();
    while cluster.process(follower).unwrap().raft().leader().is_none() {
        cluster.deliver(0).unwrap();
    }

    let read = |id| Request { id: RequestId(id), ask: Entry::ReadVersion };
    cluster.request(leader, read(1)).unwrap();
    cluster.request(follower, read(1)).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(replies(cluster.events(leader)), [2]);
    assert!(cluster.events(follower).iter().any(|it| matches!(it, Event::Refused { .. })));

    cluster.request(follower, read(2)).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    assert_eq!(replies(cluster.events(follower)), [2]);
}
