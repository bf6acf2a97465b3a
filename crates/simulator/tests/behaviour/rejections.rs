//! Operations that are rejected forever: after a leak, or by design.
#![cfg(feature = "checker")]

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use simulator::{Campaign, SimulationReport, Specification, Test};
use transport::RequestOutcome::{Done, NotExecuted, Unknown};
use transport::environment::Choose;
use transport::{Context, Describe, Input, NodeId, Process, Recover, RequestId, Stored, Time};

use crate::register::{Response, assert_violates, generate};

const DATABASE: NodeId = NodeId(0);
const CONNECTIONS: usize = 3;
const TIMEOUT: Duration = Duration::from_millis(500);

/// No history violates it, so that only liveness is checked.
type Anything = Specification<(), Option<u64>, u64>;
const ANYTHING: Anything = Specification::new((), |(), _| 0);

/// When a gateway returns the connection of a write that has timed out.
#[derive(Clone, Copy)]
enum Release {
    AtOnce,
    After(Duration),
    Never,
}

#[derive(Clone, Copy)]
enum Role {
    Gateway(Release),
    /// It rejects the writes of clients, and accepts only those of gateways.
    Private,
    /// It executes so many writes of clients after each start.
    Stocked(usize),
    /// It executes the writes of clients, except those with a value that is not a multiple of this.
    Selective(u64),
}

/// Every node executes reads. A gateway needs a connection of its pool to forward a write.
struct Node {
    role: Role,
    /// The connections in use, each with the time at which its write fails or it is returned.
    pool: BTreeMap<RequestId, Time>,
    timed_out: BTreeSet<RequestId>,
    writes: usize,
}

impl Node {
    fn write(&mut self, id: RequestId, value: u64, cx: &mut Context<'_, Self>) {
        self.writes += 1;
        match self.role {
            Role::Gateway(_) if self.pool.len() < CONNECTIONS => {
                self.pool.insert(id, cx.now() + TIMEOUT);
                cx.send(DATABASE, id);
            }
            Role::Stocked(stock) if self.writes <= stock => cx.emit(Response(id, Done(0))),
            Role::Selective(step) if value.is_multiple_of(step) => cx.emit(Response(id, Done(0))),
            _ => cx.emit(Response(id, NotExecuted)),
        }
    }

    fn expire(&mut self, release: Release, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        for (id, _) in Vec::from_iter(self.pool.extract_if(.., |_, due| *due <= now)) {
            if self.timed_out.insert(id) {
                cx.emit(Response(id, Unknown));
                self.pool.extend(match release {
                    Release::AtOnce => None,
                    Release::After(delay) => Some((id, now + delay)),
                    Release::Never => Some((id, Time::MAX)),
                });
            }
        }
    }
}

impl Process for Node {
    type Message = RequestId;
    type Request = (RequestId, Option<u64>);
    type Event = Response;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match (input, self.role) {
            (Input::Request((id, None)), _) => cx.emit(Response(id, Done(0))),
            (Input::Request((id, Some(value))), _) => self.write(id, value, cx),
            (Input::Wake, Role::Gateway(release)) => self.expire(release, cx),
            (Input::Message { message: id, .. }, Role::Gateway(_)) => {
                if !self.timed_out.contains(&id) && self.pool.remove(&id).is_some() {
                    cx.emit(Response(id, Done(0)));
                }
            }
            (Input::Message { from, message }, _) => cx.send(from, message),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.pool.values().copied().filter(|due| *due < Time::MAX).min()
    }
}

impl Recover for Node {
    type Config = Role;
    type Error = Infallible;

    fn recover(&role: &Role, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { role, pool: BTreeMap::new(), timed_out: BTreeSet::new(), writes: 0 })
    }
}

impl Describe for Node {}

const fn gateways(release: Release) -> [Role; 3] {
    [Role::Private, Role::Gateway(release), Role::Gateway(release)]
}

fn test(campaign: Campaign<'_, Node>) -> Test<'_, Node, Anything> {
    campaign.test(&ANYTHING, generate, |response| Some(response.1))
}

#[track_caller]
fn assert_holds(report: &SimulationReport) {
    assert!(report.holds(), "{report}");
}

#[test]
fn leaking_pools_are_found_minimized_and_replayed() {
    let [leaking, correct] = [Release::Never, Release::AtOnce].map(gateways);
    let buggy = test(Campaign::new(&leaking));
    let report = buggy.simulate(0..100).unwrap();
    assert_violates(&report, "stall", "every node rejects Some(");

    // A new test has no baseline yet.
    let replay = buggy.minimize(&report.failure.unwrap());
    let (replayed, _) = test(Campaign::new(&leaking)).replay(&replay).unwrap();
    assert_violates(&replayed, "stall", "every node rejects Some(");

    let fixed = test(Campaign::new(&correct));
    assert_holds(&fixed.replay(&replay).unwrap().0);
    assert_holds(&fixed.simulate(0..100).unwrap());
}

#[test]
fn pool_that_recovers_after_minutes_holds() {
    let nodes = gateways(Release::After(Duration::from_secs(180)));
    assert_holds(&test(Campaign::new(&nodes)).simulate(0..100).unwrap());
}

#[test]
fn rejections_that_need_no_fault_hold() {
    // Only the longest runs exhaust the larger stocks.
    for stock in [5, 60, 100] {
        assert_holds(&test(Campaign::new(&[Role::Stocked(stock)])).simulate(0..100).unwrap());
    }

    let generate = |id: RequestId, random: &mut dyn Choose| {
        let write = random.choose(101).checked_sub(1).filter(|_| random.choose(2) == 1);
        (write, (id, write))
    };
    for step in [2, 10] {
        let nodes = [Role::Selective(step)];
        let test = Campaign::<Node>::new(&nodes).test(&ANYTHING, generate, |it| Some(it.1));
        assert_holds(&test.simulate(0..100).unwrap());
    }
}

#[test]
fn rejections_are_accepted_if_declared_or_with_an_operator() {
    let nodes = gateways(Release::Never);
    let declared = test(Campaign::new(&nodes)).may_block(Option::is_some);
    assert_holds(&declared.simulate(0..100).unwrap());
    assert_holds(&test(Campaign::new(&nodes).operator(|| ())).simulate(0..100).unwrap());
}
