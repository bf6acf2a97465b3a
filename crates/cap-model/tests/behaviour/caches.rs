//! A cache is stale only once a read has filled it, so the adversary also runs warm.

use std::time::Duration;

use cap_model::evidence::Finding;
use cap_model::measure::{Availability, Consistency};
use cap_model::pacelc::{PartitionChoice, classify};
use cap_model::{
    Adversary, Operation, RegisterReply, RegisterSubject, Settings, Shape, Side, Witness,
};
use transport::{Context, Input, NodeId, Process, RequestId, Time};

use crate::store::register;

const PRIMARY: NodeId = NodeId(0);
const BACKUP: NodeId = NodeId(1);

/// A backup forwards reads to the primary. If it gets no response, it may serve the last one.
#[derive(Clone)]
struct Node {
    id: NodeId,
    lifetime: Duration,
    cached_at: Time,
    /// The value at the primary, and the last response at the backup.
    value: Option<i64>,
    pending: Option<(RequestId, Time)>,
}

/// A read, with its result if it is the response.
type Message = (RequestId, Option<i64>);

impl Process for Node {
    store_types!(Message);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match (self.id, input) {
            (PRIMARY, Input::Request((id, None))) => {
                cx.emit((id, RegisterReply::Value(self.value.unwrap_or(0))));
            }
            (PRIMARY, Input::Request((id, value))) => {
                self.value = value;
                cx.emit((id, RegisterReply::Written));
            }
            (PRIMARY, Input::Message { from, message: (id, _) }) => {
                cx.send(from, (id, self.value.or(Some(0))));
            }
            (_, Input::Request((id, None))) => {
                self.pending = Some((id, cx.now() + Duration::from_millis(500)));
                cx.send(PRIMARY, (id, None));
            }
            (_, Input::Request((id, _))) => cx.emit((id, RegisterReply::Rejected)),
            (_, Input::Message { message: (id, Some(value)), .. }) => {
                self.value = Some(value);
                self.cached_at = cx.now();
                if self.pending.take_if(|(pending, _)| *pending == id).is_some() {
                    cx.emit((id, RegisterReply::Value(value)));
                }
            }
            (_, Input::Wake) => {
                if let Some((id, _)) = self.pending.take()
                    && let Some(value) =
                        self.value.filter(|_| cx.now() < self.cached_at + self.lifetime)
                {
                    cx.emit((id, RegisterReply::Value(value)));
                }
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.pending.map(|(_, deadline)| deadline)
    }
}

fn subject(uses_cache: bool) -> RegisterSubject<Node> {
    caching_for(Duration::from_secs(if uses_cache { 3_600 } else { 0 }))
}

fn caching_for(lifetime: Duration) -> RegisterSubject<Node> {
    let node = move |id| Node { id, lifetime, cached_at: Time::ZERO, value: None, pending: None };
    register(2, node).serving(|side| side.contains(PRIMARY))
}

#[test]
fn stale_cache_replaces_the_finding_of_its_case() {
    let stale_cases = |uses_cache| {
        let subject = subject(uses_cache);
        let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
        let cases = adversary.refute(Side::of([PRIMARY]).unwrap()).unwrap().cases;
        let is_stale = |it: &Finding<_>| matches!(it.witness(), Some(Witness::NotLinearizable(_)));
        cases.iter().map(|case| is_stale(&case.finding)).collect::<Vec<_>>()
    };
    assert_eq!(stale_cases(true), [true, false]);
    assert_eq!(stale_cases(false), [false, false]);
}

#[test]
fn stale_cache_makes_reads_pa_with_cold_latencies() {
    let [cached, plain] = [true, false].map(|uses_cache| classify(&subject(uses_cache)).unwrap());
    let [cached, plain] = [&cached.claims[1], &plain.claims[1]];

    assert_eq!(cached.partition.choice(), PartitionChoice::Availability, "{cached}");
    assert_eq!(plain.partition.choice(), PartitionChoice::Consistency, "{plain}");
    assert!(cached.is_confirmed() && plain.is_confirmed(), "{cached}\n{plain}");
    assert_eq!(cached.partition.client_results, plain.partition.client_results);
}

#[test]
fn measurement_reports_a_stale_cache() {
    let cell = |uses_cache| {
        let subject = subject(uses_cache);
        let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
        let backup = Side::of([BACKUP]).unwrap();
        let measured = adversary.measure(&Shape::split(2, backup).unwrap()).unwrap();
        let cell = measured.cell(Operation::Observe, backup).unwrap();
        (cell.availability, cell.consistency)
    };
    assert_eq!(cell(true), (Availability::None, Some(Consistency::Stale)));
    assert_eq!(cell(false), (Availability::None, None));
}

#[test]
fn cache_that_expires_within_the_settling_time_is_found() {
    let subject = caching_for(Duration::from_secs(1));
    let read = &classify(&subject).unwrap().claims[1];
    assert_eq!(read.partition.choice(), PartitionChoice::Availability, "{read}");

    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let cases = adversary.refute(Side::of([PRIMARY]).unwrap()).unwrap().cases;
    assert!(matches!(cases[0].finding.witness(), Some(Witness::NotLinearizable(_))));
}
