//! Partition experiments that confirm a candidate's CAP and PACELC classes with a real state
//! machine.
//!
//! | kind | state machine |
//! |---|---|
//! | `register` | the strong store, on these quorums |
//! | `quorum` | the partial store, on these quorums |
//! | `leader` | the key-value store on Raft: read quorums elect, write quorums commit |
//! | `partial` | the partial store |
//! | `local` | the eventual store |
//! | `write-all` | a model process that waits for all nodes |
//! | `lease`, `chain` | none |

#[cfg(test)]
mod tests;

mod describe;

use cap_model::pacelc::{self, Derivation, ElseChoice, Injection, PartitionChoice, STEPS_NS};
use cap_model::partition::Protocol;
use cap_model::sample::SampleStore;
use cap_model::{Adversary, CapError, Harness, Settings, Shape, Subject};
use kv::Kv;
use planner::outcome::Claim;
use planner::{Evidence, Experiment, Seen};
use raft_core::Role;
use transport::NodeId;

use crate::cap::subjects::{
    AnyObject, AnySubject, EventualSubject, PartialSubject, RaftSubject, StrongSubject, any,
};
use describe::Describer;

/// The largest cluster that is run. Each further node doubles the number of splits.
const NODES_MAX: u32 = 7;

/// The maximum number of seeds tried to elect a given leader.
const SEEDS_MAX: u64 = 64;

/// Runs the partition experiments on a candidate's state machine, or returns why it cannot.
pub fn gather(experiment: &Experiment<'_>) -> Result<Evidence, String> {
    let protocol = experiment.protocol;
    let nodes = protocol.nodes();
    if nodes > NODES_MAX {
        return Err(format!(
            "partitions come from the model alone, not confirmed by runs: machines are run with at most {NODES_MAX} nodes"
        ));
    }

    let case = Case {
        describer: Describer(experiment.names),
        zones: experiment.zones,
        shapes: experiment.shapes,
        // The evidence is for the planned leader, which only some seeds elect.
        settings: Settings { seeds: 1, ..Settings::default() },
    };
    match protocol {
        Protocol::Quorum(quorums) => {
            let subject =
                any(PartialSubject::with_quorums(quorums.clone(), nodes).map_err(error_text)?);
            case.examine("the partial store", &subject)
        }
        Protocol::Register(quorums) => {
            let subject =
                any(StrongSubject::with_quorums(quorums.clone(), nodes).map_err(error_text)?);
            case.examine("the strong store", &subject)
        }
        Protocol::Leader(leadership) => {
            let quorums = leadership.quorums().clone();
            let subject = any(RaftSubject::with_quorums(quorums, nodes).map_err(error_text)?);
            let seed = seed_electing(&subject, leadership.leader());
            let settings = Settings { seed: seed.unwrap_or(case.settings.seed), ..case.settings };
            Case { settings, ..case }.examine("the key-value store on Raft", &subject)
        }
        Protocol::Partial { read, write, .. } => {
            let subject =
                any(PartialSubject::with_sizes(nodes, *read, *write).map_err(error_text)?);
            case.examine("the partial store", &subject)
        }
        Protocol::Local { .. } => {
            let subject = any(EventualSubject::new(nodes).map_err(error_text)?);
            case.examine("the eventual store", &subject)
        }
        Protocol::WriteAll(_) => {
            let subject = any(SampleStore::write_all(nodes).map_err(error_text)?);
            case.examine("a model process", &subject)
        }
        Protocol::Lease { .. } | Protocol::Chain(_) => {
            Err("partitions come from the model alone, not confirmed by runs: \
             there is no state machine of this kind here"
                .to_owned())
        }
    }
}

fn error_text(error: impl std::fmt::Display) -> String {
    format!("no machine was run: {error}")
}

/// A seed that elects this node.
fn seed_electing(subject: &AnySubject, leader: NodeId) -> Option<u64> {
    (1..=SEEDS_MAX).find(|&seed| {
        let settings = Settings { seed, ..Settings::default() };
        let harness = Harness::steady(subject, &settings);
        harness.is_ok_and(|harness| {
            let process = harness.process(leader);
            let store = process.and_then(|node| node.process::<Kv>());
            store.is_some_and(|store| store.raft().role() == Role::Leader)
        })
    })
}

/// The parameters of the partition experiments on one state machine.
struct Case<'a> {
    describer: Describer<'a>,
    zones: &'a [u32],
    shapes: &'a [Shape],
    settings: Settings,
}

impl Case<'_> {
    fn examine(&self, machine: &'static str, subject: &AnySubject) -> Result<Evidence, String> {
        let adversary = Adversary::new(subject, &self.settings).map_err(error_text)?;
        let derivation = self.derive(&adversary).map_err(error_text)?;
        let mut cells = Vec::new();
        for shape in self.shapes {
            let measured = adversary.measure(shape).map_err(error_text)?;
            cells.extend(measured.cells.iter().map(|cell| Seen {
                shape: shape.clone(),
                cell: *cell,
                text: self.describer.cell(subject, &measured, cell),
            }));
        }
        Ok(Evidence { machine, claims: self.claims(subject, machine, &derivation), cells })
    }

    fn derive(
        &self,
        adversary: &Adversary<'_, AnySubject>,
    ) -> Result<Derivation<AnyObject>, CapError> {
        let injection = Injection::new(self.zones, &STEPS_NS)?;
        pacelc::derive(adversary, &injection)
    }

    fn claims(
        &self,
        subject: &AnySubject,
        machine: &'static str,
        derivation: &Derivation<AnyObject>,
    ) -> Vec<Claim> {
        let claims = derivation.claims.iter().filter_map(|claim| {
            let across = claim.otherwise.across.as_ref()?;
            if claim.partition.choice() == PartitionChoice::NoSplit {
                return None;
            }

            let label = |choice: ElseChoice| match choice {
                ElseChoice::Between(_) => "EL to EC".to_owned(),
                known => known.to_string(),
            };
            let otherwise = label(claim.otherwise.choice());
            let worst_case = label(across.greatest.choice());
            let (broken, unanswered) = (&claim.partition.broken, &claim.partition.unanswered);
            let sacrificed =
                [(broken.is_some(), "linearizability"), (unanswered.is_some(), "availability")];
            let sacrificed = sacrificed.into_iter().filter(|(is_sacrificed, _)| *is_sacrificed);

            Some(Claim {
                operation: subject.operation_name(claim.operation).to_owned(),
                in_partition: claim.partition.choice().to_string(),
                else_of_most_hurt: (worst_case != otherwise).then_some(worst_case),
                otherwise,
                delay_sensitivity: across.median.value(),
                delay_sensitivity_max: across.greatest.value(),
                gives_up: sacrificed.map(|(_, label)| label.to_owned()).collect(),
                delay_order: claim.otherwise.order().map(|order| order.to_string()),
                machine: machine.to_owned(),
                witness: self.describer.partition(subject, claim),
                else_witness: self.describer.otherwise(subject, claim),
                is_confirmed: claim.is_confirmed(),
            })
        });
        claims.collect()
    }
}
