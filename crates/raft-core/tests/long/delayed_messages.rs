//! Randomized test with messages that are delayed across several elections. Single random steps
//! rarely reach such states, so a run consists of coarse phases. In each phase one node is
//! partitioned, another campaigns, and entries may be delayed until a later phase.

use crate::common::{Net, records};
use raft_core::{Message, Role};
use testkit::times;
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;

/// Undelivered messages with entries: appends and catch-up responses.
type Delayed = Vec<Envelope<Message<u64>>>;

#[derive(Clone, Copy, Debug)]
struct Phase {
    /// A node whose catch-up messages are all lost; 0 for none.
    lossy_node: u32,
    /// Selects a delayed append to deliver before the partition.
    released: Option<usize>,
    /// The node to isolate; 0 for none.
    isolated: u32,
    candidate: u32,
    /// Whether the new leader proposes a command, from which followers learn the commit index.
    proposes: bool,
    /// Whether messages with entries are delayed until a later phase.
    delays_entries: bool,
}

impl Phase {
    fn generate(lossy_node: u32, random: &mut Seeded) -> Self {
        Self {
            lossy_node,
            released: Some(random.choose(9) as usize).filter(|it| it % 3 == 0),
            isolated: random.choose(4) as u32,
            candidate: 1 + random.choose(3) as u32,
            proposes: random.choose(4) == 0,
            delays_entries: random.choose(2) == 0,
        }
    }

    /// Runs the phase, and returns whether a delayed catch-up response was delivered.
    fn run(self, net: &mut Net, delayed: &mut Delayed) -> bool {
        net.heal();
        let appends = (0..delayed.len()).filter(|&index| !delayed[index].message.is_catch_up());
        let appends: Vec<usize> = appends.collect();
        if let Some(choice) = self.released.filter(|_| !appends.is_empty()) {
            net.wire.push_back(delayed.swap_remove(appends[choice / 3 % appends.len()]));
            Self { delays_entries: false, ..self }.deliver(net, delayed);
        }

        if self.isolated > 0 {
            net.partition(&[self.isolated]);
        }
        for _ in 0..2 {
            net.time_out(self.candidate);
            self.deliver(net, delayed);
        }
        if self.proposes && net.role(self.candidate) == Role::Leader {
            net.propose(self.candidate);
            net.flush();
            self.deliver(net, delayed);
        }

        // If the candidate needs catch-up again, deliver the response to an earlier request.
        let is_for_candidate =
            |it: &Envelope<Message<u64>>| it.message.is_catch_up() && it.target.0 == self.candidate;
        let late = delayed.iter().position(is_for_candidate);
        let late = late.filter(|_| net.role(self.candidate) == Role::PreCandidate);
        if let Some(index) = late {
            let Envelope { source, target, message } = delayed.swap_remove(index);
            net.inject(target.0, source.0, message);
        }
        late.is_some()
    }

    fn deliver(self, net: &mut Net, delayed: &mut Delayed) {
        while let Some(Envelope { source, target, message }) = net.wire.front() {
            let has_entries = match message {
                Message::Append { entries, .. } | Message::CatchUpReply { entries, .. } => {
                    !entries.is_empty()
                }
                Message::AppendMembers { .. } | Message::CatchUpMembers { .. } => true,
                _ => false,
            };
            if message.is_catch_up() && [source.0, target.0].contains(&self.lossy_node) {
                net.wire.pop_front();
            } else if self.delays_entries && has_entries {
                delayed.extend(net.wire.pop_front());
            } else {
                net.deliver(0);
            }
        }
    }
}

const LOGS: [&[u64]; 5] = [&[1], &[1, 1], &[1, 2], &[1, 2, 2], &[1, 3]];

/// Runs the phases of this seed, and returns the number of delayed catch-up responses.
fn run_seed(seed: u64) -> usize {
    let mut random = Seeded::new(seed);
    let mut logs: Vec<usize> = (0..LOGS.len()).collect();
    let logs = [5, 4, 3].map(|count| logs.swap_remove(random.choose(count) as usize));
    let disk = |id: u32| records(3, None, LOGS[logs[id as usize - 1]]);
    let mut net = Net::seeded(3, seed, |config| config, disk);

    let lossy_node = Some(random.choose(12) as u32).filter(|&node| node <= 3).unwrap_or(0);
    let phases: Vec<Phase> = (0..12).map(|_| Phase::generate(lossy_node, &mut random)).collect();
    let mut delayed = Delayed::new();
    let late = phases.iter().filter(|phase| phase.run(&mut net, &mut delayed)).count();

    net.heal();
    let all_is_committed = |net: &Net| {
        let leader = net.leader().map(|leader| net.node(leader).log().last().index.0);
        leader.is_some_and(|last| net.ids().all(|id| net.commit(id) == last))
    };
    let mut timeouts = 0..20;
    let recovers = timeouts.any(|_| {
        net.run_ms(150);
        all_is_committed(&net)
    });
    assert!(recovers, "no progress within twenty election timeouts");
    net.check_end();
    late
}

#[test]
fn long_delays_preserve_invariants() {
    let mut late = 0;
    for seed in 0..times(4_000) {
        match std::panic::catch_unwind(|| run_seed(seed)) {
            Ok(responses) => late += responses,
            Err(panic) => {
                eprintln!("seed {seed}");
                std::panic::resume_unwind(panic);
            }
        }
    }
    assert!(late > 500, "only {late} catch-up responses were delayed");
}
