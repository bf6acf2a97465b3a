//! Old logs: the entries that an earlier release has left on the disks at the start of a run.
//!
//! The log climbs from cluster version 0 to the run's old version, with random commands at each.
//! Every initial member gets a prefix, as if all had been stopped under load. So the first leader
//! must replicate old entries, and a node may take or install a snapshot of an old state.

use raft_core::{Batch, Index, Members, Position, Record, Term};
use redis_machine::{Command, Node};
use simulator::WorkloadContext;
use transport::environment::Choose;
use transport::{NodeId, Stored, Token};

use super::commands::{Call, Generator, any, call, calls};
use super::features::{COMMAND_BYTES_MAX, Features};

/// The term of the old entries. A sole member has reached the first term before it is halted.
const TERM: Term = Term(2);

/// The Unix time at which the simulator starts a run.
const START_MS: u64 = 1_700_000_000_000;

/// The most requests under the log's last version, and under each earlier one.
const LAST_REQUESTS_MAX: u64 = 60;
const EARLIER_REQUESTS_MAX: u64 = 3;

/// The longest time between two entries.
const PAUSE_MS_MAX: u64 = 40;

/// A key that no other request uses.
const BALLAST: &str = "ballast";

type Cx<'a> = WorkloadContext<'a, Node>;

fn initial_members(features: &Features, cx: &Cx<'_>) -> Vec<NodeId> {
    (0..features.initial_members(cx.nodes().count() as u32)).map(NodeId).collect()
}

/// Stops the initial members, which the simulator has started with empty disks.
pub(super) fn halt(features: &Features, cx: &mut Cx<'_>) {
    initial_members(features, cx).into_iter().for_each(|node| cx.halt(node));
}

/// Writes a prefix of one old log to each [halted](halt) member, and starts it.
pub(super) fn install(features: &Features, generator: &mut Generator, cx: &mut Cx<'_>) {
    let version = features.old_version.expect("only such a run halts its members");
    let members = initial_members(features, cx);

    // The log of the earliest release lacks the membership.
    let mut records = vec![match version {
        0 => Record::Append(Batch::blank(TERM, Index(1))),
        _ => Record::Members {
            position: Position { term: TERM, index: Index(1) },
            members: Box::new(Members::majority(members.clone()).expect("there is a member")),
        },
    }];
    for (index, command) in (2..).zip(commands(version, features, generator, cx)) {
        let batch = Batch::commands(TERM, Index(index), [command]).expect("one command");
        records.push(Record::Append(batch));
    }

    for node in members {
        let lacks = if cx.choose(3) == 2 { cx.choose(records.len() as u64) as usize } else { 0 };
        write(node, &records[..records.len() - lacks], cx);
        cx.release(node);
    }
}

fn write(node: NodeId, entries: &[Record<Command>], cx: &mut Cx<'_>) {
    assert!(!cx.is_up(node), "{node} is halted");

    // Skip the tokens of any records that have survived the halt.
    let ballot = Record::Ballot { term: TERM, vote: None };
    let mut token = Token::NONE.next();
    while !cx.append_offline(node, Stored { token, record: ballot.clone() }) {
        token = token.next();
    }

    for record in entries.iter().cloned() {
        token = token.next();
        assert!(cx.append_offline(node, Stored { token, record }), "the tokens increase");
    }
}

/// The commands of a log that ends at `last_version`.
fn commands(
    last_version: u32,
    features: &Features,
    generator: &mut Generator,
    choices: &mut impl Choose,
) -> Vec<Command> {
    // After a short outage, many old deadlines are still to come.
    let mut time_ms = START_MS - *any(&[2_000, 30_000, 3_600_000], choices);
    let mut commands = Vec::new();
    for version in 0..=last_version {
        if version > 0 {
            let activation = call(&["RULES", &version.to_string(), "77"]);
            commands.push(Command { time_ms, calls: calls([&activation]) });
        }

        let max = if version == last_version { LAST_REQUESTS_MAX } else { EARLIER_REQUESTS_MAX };
        for _ in 0..choices.choose(max + 1) {
            time_ms += choices.choose(PAUSE_MS_MAX);
            generator.wall_ms = time_ms;
            let calls = calls(&request(version, features, generator, choices));
            // A leader has rejected a larger request. The margin is for the entry's other fields.
            if calls.bytes_len() < COMMAND_BYTES_MAX - 100 {
                commands.push(Command { time_ms, calls });
            }
        }
    }
    commands
}

/// The calls of one entry, as a leader of this cluster version has planned them.
fn request(
    version: u32,
    features: &Features,
    generator: &Generator,
    choices: &mut impl Choose,
) -> Vec<Call> {
    let len = 1 + choices.choose(3);
    let mut list = Vec::new();
    match choices.choose(8) {
        5 if version == 4 && features.evicts() => {
            list.push(call(&["EVICT", generator.key(choices)]));
        }
        5 if version == 4 && features.memory.is_some() => list.push(call(&["FULL"])),
        // The last call of the entry counts as a command of the transaction.
        6 | 7 if features.transactions => list.push(call(&["EXEC", &(len + 1).to_string()])),
        _ => {}
    }
    list.extend((0..len).map(|_| generator.command(choices)));

    // The rules expect a last call in place of the tag. At version 0 it keeps the store from being
    // empty, because the snapshot would then have no command that could carry the time.
    list.push(if version == 0 { call(&["SET", BALLAST, ""]) } else { call(&["EXISTS", BALLAST]) });
    list
}

#[cfg(test)]
mod tests {
    use redis_commands::internal::OLDEST_LIVE;
    use simulator::Tape;

    use super::super::coverage;
    use crate::sim::{Faults, Protocol, Scenario};

    #[test]
    fn runs_from_every_old_version_hold() {
        for version in 0..OLDEST_LIVE {
            let scenario = Scenario {
                protocol: Protocol::Redis,
                nodes: [1, 3][version as usize % 2],
                clients: 2,
                operations: 20,
                faults: Faults::all(),
                slow_steps: false,
                weaken: None,
                fixed: None,
            };
            let seed = version.into();
            let mut setup = scenario.setup(seed).unwrap();
            setup.life_cycle = None;
            setup.limits["old_version"] = version.into();

            let run = scenario.run(&setup, Tape::seeded(seed)).unwrap();
            assert!(run.outcome.holds(), "version {version}: {:?}", run.outcome.violation);
            assert!(run.situations.contains(coverage::UPGRADE), "version {version}");
        }
    }
}
