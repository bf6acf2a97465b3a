//! Adapters that make each protocol a `cap_model::Subject` (a system under test).
//!
//! An adapter builds requests, interprets responses, and names the object model of the history.

mod any;
mod bank;
mod common;
mod eventual;
mod object;
mod paxos;
mod raft;
mod registers;

pub(crate) use any::{AnySubject, any};
pub(crate) use bank::BankSnapshots;
pub(crate) use eventual::EventualSubject;
pub(crate) use object::{AnyObject, AnyOutput};
pub(crate) use paxos::PaxosSubject;
pub(crate) use raft::RaftSubject;
pub(crate) use registers::{PartialSubject, StrongSubject};

#[cfg(test)]
mod tests {
    use cap_model::measure::Availability;
    use cap_model::pacelc::{Injection, derive};
    use cap_model::{Adversary, Forecast, Operation, Settings, Subject, forecast, link_states};

    use super::common::{majority, members};
    use super::*;

    /// Compares measured availability with the quorum-based forecast, for every operation, node and
    /// state of the directed links of three nodes.
    fn check_forecasts(subject: &AnySubject, is_exact: bool) {
        let system = majority(3).expect("three nodes");
        let adversary = Adversary::new(subject, &Settings { seeds: 1, ..Settings::default() })
            .expect("a steady cluster");

        for shape in link_states(3).expect("three nodes") {
            let measured = adversary.measure(&shape).expect("within the limits");
            let forecasts: Vec<Forecast> =
                members(3).map(|node| forecast(&system, &shape, node)).collect();
            for trial in &measured.trials {
                let forecast = forecasts[trial.node.0 as usize];
                let is_available = |forecast: Forecast| match trial.operation {
                    Operation::Update => forecast.can_write,
                    _ => forecast.can_read,
                };
                if is_exact {
                    assert_eq!(trial.result.is_ok(), is_available(forecast), "{shape}: {trial:?}");
                } else if trial.result.is_ok() {
                    let any_available = forecasts.iter().any(|&forecast| is_available(forecast));
                    assert!(any_available, "{shape}: {trial:?}");
                }
            }

            for cell in &measured.cells {
                let is_linearizable =
                    cell.consistency.is_none_or(|seen| seen.to_string() == "linearizable");
                assert!(is_linearizable, "{shape}: {cell:?}");
            }
        }
    }

    #[test]
    fn strong_store_responds_iff_quorum_is_reachable() {
        check_forecasts(&any(StrongSubject::new(3).expect("a subject")), true);
    }

    #[test]
    fn paxos_responds_iff_quorum_is_reachable() {
        check_forecasts(&any(PaxosSubject::new(3).expect("a subject")), true);
    }

    #[test]
    fn raft_responds_only_if_some_node_has_quorum() {
        check_forecasts(&any(RaftSubject::new(3).expect("a subject")), false);
    }

    /// Checks the PACELC classes of both operations, which must be confirmed by runs.
    fn check_claims(subject: &AnySubject, expected: [&str; 2]) {
        let adversary = Adversary::new(subject, &Settings { seeds: 1, ..Settings::default() })
            .expect("a steady cluster");
        let injection = Injection::uniform(subject.nodes()).expect("a few nodes");
        let derivation = derive(&adversary, &injection).expect("within the limits");
        let classes = derivation.claims.map(|claim| {
            assert!(claim.is_confirmed(), "{claim}");
            claim.notation()
        });
        assert_eq!(classes, expected);
    }

    #[test]
    fn pacelc_classes_match_literature() {
        for nodes in [2, 3, 4] {
            check_claims(&any(RaftSubject::new(nodes).expect("raft")), ["PC/EC", "PC/EC"]);
            check_claims(&any(PaxosSubject::new(nodes).expect("paxos")), ["PC/EC", "PC/EC"]);
            check_claims(&any(StrongSubject::new(nodes).expect("strong")), ["PC/EC", "PC/EC"]);
            check_claims(&any(PartialSubject::new(nodes).expect("partial")), ["PC/EC", "PA/EL"]);
            check_claims(&any(EventualSubject::new(nodes).expect("eventual")), ["PA/EL", "PA/EL"]);
            // A transfer is local, and a snapshot waits for all nodes.
            check_claims(&any(BankSnapshots::new(nodes).expect("banks")), ["PA/EL", "PC/EC"]);
        }
    }

    #[test]
    fn partial_store_responds_iff_enough_replicas_are_reachable() {
        for (read, write) in [(1, 1), (1, 2), (2, 1), (1, 3), (3, 1)] {
            let subject = any(PartialSubject::with_sizes(3, read, write).expect("a subject"));
            let adversary = Adversary::new(&subject, &Settings { seeds: 1, ..Settings::default() })
                .expect("steady");

            for shape in link_states(3).expect("three nodes") {
                let measured = adversary.measure(&shape).expect("within the limits");
                for trial in &measured.trials {
                    let both_ways =
                        members(3).filter(|&node| shape.works_both_ways(trial.node, node));
                    let quorum_size = match trial.operation {
                        Operation::Update => write,
                        _ => read,
                    };
                    let has_quorum = both_ways.count() >= quorum_size as usize;
                    assert_eq!(
                        trial.result.is_ok(),
                        has_quorum,
                        "R={read} W={write} {shape}: {trial:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn eventual_store_is_always_available() {
        let subject = any(EventualSubject::new(3).expect("a subject"));
        let adversary = Adversary::new(&subject, &Settings { seeds: 1, ..Settings::default() })
            .expect("a steady cluster");
        for shape in link_states(3).expect("three nodes") {
            let measured = adversary.measure(&shape).expect("within the limits");
            for cell in &measured.cells {
                assert_eq!(cell.availability, Availability::Sticky, "{shape}");
            }
        }
    }
}
