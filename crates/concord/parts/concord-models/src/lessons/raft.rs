//! Raft scenarios. Section numbers refer to Ongaro and Ousterhout, "In Search of an Understandable
//! Consensus Algorithm" (extended version, 2014).

use transport::Summary;

use super::raft_driver::Action::{Change, CutOff, Elected, Heal, Propose, Wait};
use super::raft_driver::run;
use super::{Chapter, Script, all_states_end_with, is_election, state_contains, text_contains};

const NOTATION: &str = "In messages, 3@2 is the log entry with index 3 and term 2. A Heartbeat is an AppendEntries without entries. Section numbers refer to the Raft paper.";

pub(super) const ELECTION: Script = Script {
    name: "election",
    summary: "Raft: leader election and log replication",
    title: "Raft elects a leader and replicates its log",
    about: "A majority of votes elects a leader, and a majority of copies commits an entry.",
    notation: NOTATION,
    run: |title, seed| run(title, seed, (3, 3), &[Elected, Propose(2), Wait(70), Wait(0)]),
    counts: &[("is a pre-candidate", 1)],
    chapters: &[
        Chapter {
            title: "An election timeout expires",
            when: |event| text_contains(event, "is a pre-candidate"),
            text: "All nodes start as followers, each with a random election timeout. The timeout of {1} expires first. It begins with a pre-vote: it asks whether it could win, without changing its term, so that a disconnected node cannot disrupt a working leader.",
        },
        Chapter {
            title: "The candidate requests votes",
            when: |event| text_contains(event, "is a candidate in term 1"),
            text: "A majority would vote for {1}, so it starts term 1, votes for itself and requests votes. A node grants one vote per term, and only to a candidate whose log is at least as up to date as its own (section 5.4.1).",
        },
        Chapter {
            title: "A majority elects the leader",
            when: is_election,
            text: "With two of three votes, {3} becomes leader without waiting for the third. Any two majorities share a node, so term 1 cannot have a second leader. Its first log entry records the cluster's configuration.",
        },
        Chapter {
            title: "The leader appends commands",
            when: |event| text_contains(event, "r2: propose"),
            text: "A client proposes the commands r1 and r2. {3} appends them to its log and will send them to the followers. The entries are uncommitted: they could still be lost, so the client gets no response yet.",
        },
        Chapter {
            title: "A majority commits them",
            when: |event| text_contains(event, "r2: committed"),
            text: "A follower has written the entries to disk and acknowledged them. With the leader's copy, that is a majority. {3} advances its commit index to 3 and responds to the client. The followers do not know this yet.",
        },
        Chapter {
            title: "The followers learn the commit index",
            when: |event| all_states_end_with(event, "commit 3  log 1 1 1"),
            text: "Every heartbeat carries the leader's commit index, and resets the follower's election timeout. All three nodes can now apply the same commands in the same order.",
        },
    ],
};

pub(super) const SPLIT_VOTE: Script = Script {
    name: "split-vote",
    summary: "Raft: two candidates split the vote",
    title: "Two Raft candidates split the vote",
    about: "A term can end without a leader. Randomized timeouts make it unlikely that the next one does too.",
    notation: NOTATION,
    run: |title, seed| run(title, seed, (4, 4), &[Elected, Wait(40)]),
    counts: &[
        ("is a candidate in term 1", 2),
        ("is the leader in term 1", 0),
        ("is a candidate in term 2", 1),
    ],
    chapters: &[
        Chapter {
            title: "The first candidate",
            when: |event| text_contains(event, "is a candidate in term 1"),
            text: "Two election timeouts expired almost together. {1} passes its pre-vote first, starts term 1 and votes for itself. In a cluster of four, it needs three votes.",
        },
        Chapter {
            title: "A second candidate in the same term",
            when: |event| text_contains(event, "is a candidate in term 1"),
            text: "Before the request of {1} arrives, {2} also starts term 1 and votes for itself. A pre-vote is not binding, so both candidates passed it.",
        },
        Chapter {
            title: "The followers vote differently",
            when: |event| event.states().all(|state| state.round == "term 1"),
            text: "Each follower votes for the candidate whose request arrives first: one for {1} and one for {2}. It writes the vote to disk before it responds, so that it cannot vote twice after a restart.",
        },
        Chapter {
            title: "No candidate has a majority",
            when: |event| event.text() == "VoteDenied term=1",
            text: "All four votes of term 1 are cast, so every further request is rejected. Each candidate has two votes. The term has no leader, and the cluster cannot accept commands: a split vote costs availability, but not safety.",
        },
        Chapter {
            title: "Random timeouts break the tie",
            when: |event| text_contains(event, "is a candidate in term 2"),
            text: "Every node has drawn a new random timeout (section 5.2). This time that of {5} expires well before the others. It starts term 2, in which every node has a new vote.",
        },
        Chapter {
            title: "Term 2 has a leader",
            when: |event| {
                is_election(event) && event.state().is_some_and(|state| state.round == "term 2")
            },
            text: "{6} has three of four votes. The candidates of term 1 become followers when they see the higher term. No log will ever contain an entry of term 1.",
        },
    ],
};

pub(super) const PARTITION: Script = Script {
    name: "partition",
    summary: "Raft: a leader in the minority of a network partition",
    title: "A partition leaves the Raft leader in the minority",
    about: "Two nodes can both act as leader, but only the one with a majority can commit.",
    notation: NOTATION,
    run: |title, seed| {
        let before = [Elected, Propose(1), Wait(60)];
        let during = [CutOff(1), Propose(1), Elected, Propose(1), Wait(80)];
        run(title, seed, (5, 5), &[&before[..], &during, &[Heal, Wait(60), Wait(0)]].concat())
    },
    counts: &[("is the leader in term", 2), ("is a pre-candidate", 2)],
    chapters: &[
        Chapter {
            title: "Normal operation",
            when: |event| text_contains(event, "r1: committed"),
            text: "{1} leads term 1. It commits the command r1 as soon as three of the five nodes have stored it.",
        },
        Chapter {
            title: "The network is partitioned",
            when: |event| event.node().is_none(),
            text: "{1} and {3} are cut off from the other three nodes. No node is notified: messages between the two sides are simply lost.",
        },
        Chapter {
            title: "The minority cannot commit",
            when: |event| event.sender().is_some() && state_contains(event, "log 1 1 1"),
            text: "{1} accepts the command r2 and replicates it to {3}. Two of five copies are not a majority, so the entry stays uncommitted and the client gets no response.",
        },
        Chapter {
            title: "Two leaders, in different terms",
            when: |event| event.states().filter(|state| state.rank == Summary::LEADS).count() == 2,
            text: "The other three nodes miss the heartbeats and elect {4} for term 2, while {1} still acts as leader of term 1. This is safe: every majority includes a node that has seen term 2 and rejects {1}.",
        },
        Chapter {
            title: "The majority commits",
            when: |event| text_contains(event, "r3: committed"),
            text: "{4} commits a no-op and the command r3 on three nodes. The logs now conflict at index 3: the minority has an entry of term 1 there, and the majority one of term 2.",
        },
        Chapter {
            title: "The partition heals",
            when: |event| all_states_end_with(event, "commit 4  log 1 1 2 2"),
            text: "{1} and {3} see term 2 and replace their conflicting entry with the leader's entries (section 5.3). r2 is lost, but it was never acknowledged. Every committed entry has survived.",
        },
    ],
};

pub(super) const LOST_LEADER: Script = Script {
    name: "lost-leader",
    summary: "Raft: the uncommitted entries of an isolated leader are overwritten",
    title: "Raft overwrites the uncommitted entries of a lost leader",
    about: "A committed entry is never lost. An entry that only its leader has can be replaced.",
    notation: NOTATION,
    run: |title, seed| {
        let before = [Elected, Propose(1), Wait(60)];
        let during = [CutOff(0), Propose(2), Elected, Propose(1), Wait(80)];
        run(title, seed, (3, 3), &[&before[..], &during, &[Heal, Wait(60), Wait(0)]].concat())
    },
    counts: &[("is the leader in term", 2), ("is a pre-candidate", 2)],
    chapters: &[
        Chapter {
            title: "All logs agree",
            when: |event| all_states_end_with(event, "commit 2  log 1 1"),
            text: "{2} leads term 1. Every node has committed two entries: the cluster's configuration and the command r1.",
        },
        Chapter {
            title: "The isolated leader appends entries",
            when: |event| text_contains(event, "r3: propose"),
            text: "{2} is cut off and does not know it. It appends the commands r2 and r3, but its messages are lost. Without a second copy, its commit index stays at 2 and the client gets no response.",
        },
        Chapter {
            title: "The others elect a new leader",
            when: |event| {
                is_election(event) && event.state().is_some_and(|state| state.round == "term 2")
            },
            text: "{3} misses the heartbeats and wins term 2 with two of three votes. It has every committed entry, as each new leader must (section 5.4.1), but not r2 and r3. It appends a no-op at index 3.",
        },
        Chapter {
            title: "The new leader commits other entries",
            when: |event| text_contains(event, "r4: committed"),
            text: "{3} commits the no-op and the command r4. Indexes 3 and 4 now hold entries of term 1 on {2} and of term 2 on the majority. The log of {2} is as long as the others, but its last term is older, so it can never win an election.",
        },
        Chapter {
            title: "The network heals",
            when: |event| event.node().is_none(),
            text: "{2} has stepped down because no majority responded to it for an election timeout. It keeps r2 and r3, since it cannot know yet whether they were committed.",
        },
        Chapter {
            title: "The conflicting entries are replaced",
            when: |event| all_states_end_with(event, "commit 4  log 1 1 2 2"),
            text: "The logs match up to index 2 and conflict at index 3. {2} deletes its entries from there on and takes those of {3} (section 5.3). It then tells the client that r2 and r3 were not executed.",
        },
    ],
};

pub(super) const MEMBERS: Script = Script {
    name: "members",
    summary: "Raft: a membership change by joint consensus",
    title: "Raft replaces a member by joint consensus",
    about: "During a membership change, a decision needs a majority of the old voters and a majority of the new voters.",
    notation: NOTATION,
    run: |title, seed| {
        let learn = [Elected, Propose(2), Wait(60), Change(&[0, 1, 2], &[3]), Wait(60)];
        let replace = [Change(&[1, 2, 3], &[]), Wait(50), Wait(0)];
        run(title, seed, (4, 3), &[&learn[..], &replace].concat())
    },
    counts: &[("is the leader in term", 1), ("is a pre-candidate", 1)],
    chapters: &[
        Chapter {
            title: "Three voters and a new node",
            when: |event| text_contains(event, "r2: committed") && event.node() != Some(0),
            text: "n0, n1 and n2 are the voters, and {1} is their leader. n3 is to replace n0. It is running with an empty log, but is not a member yet.",
        },
        Chapter {
            title: "The new node becomes a learner",
            when: |event| text_contains(event, "r3: change"),
            text: "A configuration is a log entry, and takes effect as soon as it is appended. This one adds n3 as a learner, which receives the log but does not count towards a majority. Its empty log therefore cannot delay commits.",
        },
        Chapter {
            title: "The learner catches up",
            when: |event| event.node() == Some(3) && state_contains(event, "commit 4"),
            text: "n3 rejected the first AppendEntries because it lacked the preceding entry. The leader went back to the start of the log and sent everything. n3 is ready to vote.",
        },
        Chapter {
            title: "The joint configuration",
            when: |event| text_contains(event, "r4: change"),
            text: "If nodes switched directly, at different times, a majority of the old voters and a disjoint majority of the new voters could elect two leaders. So {1} first appends a joint configuration, which requires both majorities (section 6).",
        },
        Chapter {
            title: "Both majorities commit it",
            when: |event| text_contains(event, "applies membership 0 1 2 and 1 2 3"),
            text: "A majority of n0, n1, n2 and a majority of n1, n2, n3 have stored the joint entry. The old voters can no longer decide alone, so {1} appends the final configuration.",
        },
        Chapter {
            title: "The new voters decide alone",
            when: |event| text_contains(event, "r4: committed"),
            text: "A majority of n1, n2 and n3 commits the final configuration. n0 receives no more entries and can be shut down. The cluster could accept commands throughout the change.",
        },
    ],
};
