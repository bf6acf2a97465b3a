//! Clusters whose nodes are upgraded one by one to a build that applies commands in another way.

use std::time::Duration;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Request, Routed, Rule};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId, Time};

const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// Adds numbers. By rules 1 it adds them twice.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Sum {
    /// The rules of the build.
    known: u32,
    rules: u32,
    cluster: u64,
    sum: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Entry {
    Add(u64),
    Says(Rule),
    Load { sum: u64, rules: u32, cluster: u64 },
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
            Entry::Add(number) if self.rules > 0 => self.sum += 2 * number,
            Entry::Add(number) => self.sum += number,
            Entry::Says(Rule::Begins { rules, random }) if self.known > 0 => {
                self.rules = *rules;
                self.cluster = if self.cluster == 0 { *random } else { self.cluster };
            }
            Entry::Says(_) => {} // as a build does that does not know the command
            Entry::Load { sum, rules, cluster } => {
                (self.sum, self.rules, self.cluster) = (*sum, *rules, *cluster);
            }
        }
        Some(self.sum)
    }

    fn read(&self, _: &Entry) -> u64 {
        self.sum
    }

    fn snapshot(&self) -> Vec<Entry> {
        vec![Entry::Load { sum: self.sum, rules: self.rules, cluster: self.cluster }]
    }

    fn clear(&mut self) {
        *self = Self { known: self.known, ..Self::default() };
    }

    fn known_rules(&self) -> u32 {
        self.known
    }

    fn rules(&self) -> u32 {
        self.rules
    }

    fn rule(rule: Rule) -> Option<Entry> {
        Some(Entry::Says(rule))
    }

    fn said(entry: &Entry) -> Option<Rule> {
        if let Entry::Says(rule) = entry { Some(*rule) } else { None }
    }
}

/// With snapshots every few entries, or with none.
fn config(id: NodeId, known: u32, entries: u64) -> Config<Sum> {
    let raft = raft_core::Config::new(id, IDS).unwrap();
    Config::new(raft, Sum { known, ..Sum::default() }).snapshots(entries, 1 << 20)
}

fn cluster(entries: u64) -> Cluster<Routed<Sum>> {
    let old = move |id| config(id, 0, entries);
    let mut cluster = Cluster::<Routed<Sum>>::new(IDS, old).start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();
    cluster
}

/// Starts a node with another build, and adds some numbers.
fn start_as(cluster: &mut Cluster<Routed<Sum>>, id: NodeId, known: u32, entries: u64) {
    cluster.crash(id, usize::MAX).unwrap();
    cluster.configure(id, config(id, known, entries)).unwrap();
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
        (machine.rules, machine.cluster, machine.sum)
    })
}

#[test]
fn in_every_order_of_upgrades_the_rules_begin_at_one_entry_after_the_last_one() {
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let mut cluster = cluster(3);
        for (step, id) in order.into_iter().enumerate() {
            start_as(&mut cluster, NodeId(id), 1, 3);
            let [one, two, three] = machines(&cluster);
            assert_eq!((one, one), (two, three), "{order:?}, step {step}");
            assert_eq!(one.0, u32::from(step == 2), "{order:?}, step {step}");
        }
        let [(_, number, sum), ..] = machines(&cluster);
        assert!(number != 0 && sum > 45, "{order:?}: by both rules");
        // Then nodes are silent about rules, and a snapshot keeps them.
        let commit = cluster.process(IDS[0]).unwrap().raft().commit();
        cluster.run(Duration::from_secs(5)).unwrap();
        assert_eq!(cluster.process(IDS[0]).unwrap().raft().commit(), commit);
        start_as(&mut cluster, IDS[1], 1, 3);
        assert!(machines(&cluster).iter().all(|it| (it.0, it.1) == (1, number)));
    }
}

#[test]
fn a_node_that_returned_to_the_earlier_build_holds_the_rules_back() {
    let mut cluster = cluster(1_000);
    start_as(&mut cluster, IDS[0], 1, 1_000);
    start_as(&mut cluster, IDS[0], 0, 1_000);
    start_as(&mut cluster, IDS[1], 1, 1_000);
    start_as(&mut cluster, IDS[2], 1, 1_000);
    let [one, two, three] = machines(&cluster);
    assert_eq!((one, one), (two, three));
    assert_eq!(one, (0, 0, 60));
    start_as(&mut cluster, IDS[0], 1, 1_000);
    assert!(machines(&cluster).iter().all(|it| it.0 == 1));
}

#[test]
fn two_new_rules_begin_one_after_the_other() {
    let mut cluster = cluster(1_000);
    for id in IDS {
        start_as(&mut cluster, id, 2, 1_000);
    }
    assert_eq!(machines(&cluster).map(|it| it.0), [2; 3]);
    let log = cluster.process(IDS[0]).unwrap().raft().log();
    let begun =
        log.batches().iter().flat_map(|batch| batch.entries()).filter_map(|entry| match entry {
            Entry::Says(Rule::Begins { rules, .. }) => Some(*rules),
            _ => None,
        });
    assert_eq!(begun.collect::<Vec<_>>(), [1, 2]);
}
