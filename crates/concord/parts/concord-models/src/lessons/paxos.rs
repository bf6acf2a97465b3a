//! Paxos scenario: two competing proposers (Lamport, "Paxos Made Simple", 2001, section 2.2).

use std::time::Duration;

use paxos_core::{Config, Event, Paxos, Request};
use quorum::QuorumSystem;
use simulator::diagram::space_time::SpaceTime;
use simulator::{Workload, WorkloadContext};
use transport::{NodeId, RequestId};

use super::{Chapter, Script, all_states_end_with, state_contains, text_contains_at};
use crate::error::TestbedError;
use crate::rows;

pub(super) const SCRIPT: Script = Script {
    name: "paxos",
    summary: "Paxos: two competing proposers",
    title: "Two Paxos proposers compete",
    about: "The higher ballot wins, but it must carry any value that may already have been chosen.",
    notation: "Every node is an acceptor. Ballot 2.n0 is round 2 of proposer n0, and 7@1.n2 is the value 7, accepted in ballot 1.n2.",
    run,
    counts: &[("is preparing", 2), ("Nack", 2)],
    chapters: &[
        Chapter {
            title: "n2 proposes 7",
            when: |event| text_contains_at(event, 2, "is preparing in ballot 1.n2"),
            text: "Phase 1: n2 sends Prepare with ballot 1.n2, and no value yet. An acceptor responds with a promise to reject all lower ballots, and reports the last value that it accepted.",
        },
        Chapter {
            title: "n0 proposes 9",
            when: |event| text_contains_at(event, 0, "is preparing in ballot 2.n0"),
            text: "Another client asks n0 for a different value. n0 has already promised ballot 1.n2, so it prepares the higher ballot 2.n0. Two proposers are now active at once.",
        },
        Chapter {
            title: "n2 accepts its own value",
            when: |event| {
                text_contains_at(event, 2, "is proposing") && state_contains(event, "accepted 7")
            },
            text: "Phase 2: a majority has promised ballot 1.n2 and reported no value, so n2 is free to choose. It accepts 7 and sends Accept to the others. One acceptor of three is not a majority: 7 is not chosen yet.",
        },
        Chapter {
            title: "The lower ballot is rejected",
            when: |event| {
                text_contains_at(event, 1, "Accept 1.n2 value=7")
                    && state_contains(event, "promised ballot 2.n0")
            },
            text: "The Prepare of n0 reached n1 first, and n1 promised ballot 2.n0. It keeps that promise and rejects the Accept of ballot 1.n2, as does n0. Ballot 1.n2 can no longer reach a majority.",
        },
        Chapter {
            title: "n0 must adopt 7",
            when: |event| {
                text_contains_at(event, 0, "is proposing") && state_contains(event, "accepted 7")
            },
            text: "The promise of n2 completes a majority for n0, and reports that n2 accepted 7. n0 has not heard from n1, so it cannot rule out that n2 and n1 chose 7. It must propose 7 instead of its own 9. This rule makes Paxos safe.",
        },
        Chapter {
            title: "7 is chosen",
            when: |event| all_states_end_with(event, "decided 7"),
            text: "A majority accepted 7 in ballot 2.n0, and n0 told the others. Both clients get the response 7. Any later ballot will find 7 in its majority of promises, so the decision can never change.",
        },
    ],
};

fn run(title: &str, seed: u64) -> Result<SpaceTime, TestbedError> {
    let quorums = QuorumSystem::majority((0..3).map(NodeId)).map_err(TestbedError::new)?;
    // The first proposer does not retry before the second one finishes.
    let backoff = Duration::from_millis(200);
    let config = |id| Config::new(NodeId(id), quorums.clone())?.backoff(backoff, 2 * backoff);
    let configs: Vec<Config> =
        (0..3).map(config).collect::<Result<_, _>>().map_err(TestbedError::new)?;
    super::record(title, seed, &configs, Proposers, Box::new(|_, paxos, _| rows::paxos(paxos)))
}

/// Two clients. Each timer has its time in milliseconds as its ID.
struct Proposers;

type Context<'a, 'b> = &'a mut WorkloadContext<'b, Paxos<u64>>;

impl Workload<Paxos<u64>> for Proposers {
    fn start(&mut self, cx: Context<'_, '_>) {
        [1, 10, 60].into_iter().for_each(|ms| cx.set_timer(Duration::from_millis(ms), ms));
    }

    fn on_timer(&mut self, ms: u64, cx: Context<'_, '_>) {
        let (node, id, value) = match ms {
            1 => (2, 1, 7),
            10 => (0, 2, 9),
            _ => return cx.stop(),
        };
        cx.request(NodeId(node), Request::Propose { id: RequestId(id), value });
    }

    fn on_event(&mut self, _: NodeId, _: Event<u64>, _: Context<'_, '_>) {}

    fn is_done(&self) -> bool {
        false
    }
}
