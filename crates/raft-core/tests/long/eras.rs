//! Messages that are delayed across several elections. Random single steps rarely get that far, so
//! each step here is an *era*: one node is partitioned, another campaigns, and entries may stay in
//! flight until a later era.

use crate::common::{Net, records};
use raft_core::{Message, Role};
use transport::testing::times;
use transport::{Choose, Envelope, Seeded};

/// Undelivered messages with entries: appends and catch-up responses.
type Kept = Vec<Envelope<Message<u64>>>;

#[derive(Clone, Copy, Debug)]
struct Era {
    /// A node of an earlier version, without log catch-up; 0 for none.
    earlier: u32,
    /// A kept append arrives before links fail.
    arrives: Option<usize>,
    /// 0: all links work.
    cut_off: u32,
    stands: u32,
    /// Without a further command, followers do not learn what is committed.
    proposes: bool,
    /// Entries are kept for later.
    keeps: bool,
}

impl Era {
    fn draw(earlier: u32, random: &mut Seeded) -> Self {
        Self {
            earlier,
            arrives: Some(random.choose(9) as usize).filter(|it| it % 3 == 0),
            cut_off: random.choose(4) as u32,
            stands: 1 + random.choose(3) as u32,
            proposes: random.choose(4) == 0,
            keeps: random.choose(2) == 0,
        }
    }

    /// Whether a delayed catch-up response arrived.
    fn play(self, net: &mut Net, kept: &mut Kept) -> bool {
        net.heal();
        let appends = (0..kept.len()).filter(|&place| !kept[place].message.is_loan());
        let appends: Vec<usize> = appends.collect();
        if let Some(choice) = self.arrives.filter(|_| !appends.is_empty()) {
            net.wire.push_back(kept.swap_remove(appends[choice / 3 % appends.len()]));
            Self { keeps: false, ..self }.deliver(net, kept);
        }
        if self.cut_off > 0 {
            net.partition(&[self.cut_off]);
        }
        for _ in 0..2 {
            net.time_out(self.stands);
            self.deliver(net, kept);
        }
        if self.proposes && net.role(self.stands) == Role::Leader {
            net.propose(self.stands);
            net.flush();
            self.deliver(net, kept);
        }
        // It wants to catch up again, and the response to an earlier request arrives.
        let is_for_it =
            |it: &Envelope<Message<u64>>| it.message.is_loan() && it.target.0 == self.stands;
        let late = kept.iter().position(is_for_it);
        let late = late.filter(|_| net.role(self.stands) == Role::PreCandidate);
        if let Some(place) = late {
            let Envelope { source, target, message } = kept.swap_remove(place);
            net.hear(target.0, source.0, message);
        }
        late.is_some()
    }

    fn deliver(self, net: &mut Net, kept: &mut Kept) {
        while let Some(Envelope { source, target, message }) = net.wire.front() {
            let has_entries = match message {
                Message::Append { entries, .. } => !entries.is_empty(),
                Message::AppendMembers { .. } => true,
                _ => false,
            };
            if message.is_loan() && [source.0, target.0].contains(&self.earlier) {
                net.wire.pop_front();
            } else if self.keeps && has_entries {
                kept.extend(net.wire.pop_front());
            } else {
                net.deliver(0);
            }
        }
    }
}

const LOGS: [&[u64]; 5] = [&[1], &[1, 1], &[1, 2], &[1, 2, 2], &[1, 3]];

/// Runs the eras of this seed, and returns the number of delayed catch-up responses.
fn story(seed: u64) -> usize {
    let mut random = Seeded::new(seed);
    let mut ends: Vec<usize> = (0..LOGS.len()).collect();
    let ends = [5, 4, 3].map(|count| ends.swap_remove(random.choose(count) as usize));
    let disk = |id: u32| records(3, None, LOGS[ends[id as usize - 1]]);
    let mut net = Net::seeded(3, seed, |config| config, disk);
    let earlier = Some(random.choose(12) as u32).filter(|&node| node <= 3).unwrap_or(0);
    let eras: Vec<Era> = (0..12).map(|_| Era::draw(earlier, &mut random)).collect();
    let mut kept = Kept::new();
    let late = eras.iter().filter(|era| era.play(&mut net, &mut kept)).count();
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
fn entries_that_arrive_elections_late_break_no_invariant() {
    let mut late = 0;
    for seed in 0..times(4_000) {
        match std::panic::catch_unwind(|| story(seed)) {
            Ok(loans) => late += loans,
            Err(panic) => {
                eprintln!("seed {seed}");
                std::panic::resume_unwind(panic);
            }
        }
    }
    assert!(late > 500, "{late} loans came late");
}
