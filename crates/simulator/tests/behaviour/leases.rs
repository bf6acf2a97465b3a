//! Read leases (Gray and Cheriton, SOSP 1989) without an allowance for clock drift. The stale read is
//! possible only between the expiry on the server's clock and that on the holder's.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use simulator::{Campaign, SimulationReport, Specification, Trial};
use transport::environment::Choose;
use transport::{
    Context, Describe, FinalEvent, Input, NodeId, Process, Recover, RequestId, RequestOutcome,
    Stored, Time,
};

const SERVER: NodeId = NodeId(0);
const RESEND_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Operation {
    Increment,
    Read,
}

#[derive(Clone, Debug, Hash)]
struct Response(RequestId, RequestOutcome<u64>);

impl FinalEvent for Response {
    fn ends(&self) -> Option<RequestId> {
        Some(self.0)
    }
}

/// Each message names a lease by a random number.
#[derive(Clone, Debug, Hash)]
enum Message {
    Request(u64),
    Grant(u64, u64),
    Revoke(u64),
    Released(u64),
}

#[derive(Clone, Copy)]
struct Config {
    id: NodeId,
    term: Duration,
    /// The term as the server counts it.
    server_term: Duration,
}

struct Node {
    config: Config,
    value: u64,
    /// The server's increments, or another node's reads.
    waiting: Vec<RequestId>,
    /// The expiry of each granted lease. A start counts as a lease that the server has forgotten.
    granted: BTreeMap<(NodeId, u64), Time>,
    /// The lease that this node has requested or holds, and its expiry.
    lease: Option<(u64, Time)>,
    is_held: bool,
    resend_at: Option<Time>,
}

impl Node {
    fn on_message(&mut self, from: NodeId, message: &Message, cx: &mut Context<'_, Self>) {
        match *message {
            Message::Request(lease) if self.waiting.is_empty() => {
                self.granted.insert((from, lease), cx.now() + self.config.server_term);
                cx.send(from, Message::Grant(lease, self.value));
            }
            Message::Grant(lease, value) if self.lease.is_some_and(|it| it.0 == lease) => {
                self.value = value;
                self.is_held = true;
            }
            Message::Revoke(lease) => {
                self.lease.take_if(|it| it.0 == lease);
                cx.send(from, Message::Released(lease));
            }
            Message::Released(lease) => _ = self.granted.remove(&(from, lease)),
            Message::Request(_) | Message::Grant(..) => {}
        }
    }

    fn serve(&mut self, cx: &mut Context<'_, Self>) {
        let is_server = self.config.id == SERVER;
        self.granted.retain(|_, expiry| *expiry > cx.now());
        let holds = self.is_held && self.lease.is_some_and(|(_, expiry)| cx.now() < expiry);
        if is_server && self.granted.is_empty() || holds {
            for id in std::mem::take(&mut self.waiting) {
                if is_server {
                    self.value += 1;
                    cx.persist(self.value);
                }
                cx.emit(Response(id, RequestOutcome::Done(self.value)));
            }
        }

        if self.waiting.is_empty() {
            self.resend_at = None;
        } else if self.resend_at.is_none_or(|due| due <= cx.now()) {
            self.resend_at = Some(cx.now() + RESEND_INTERVAL);
            self.resend(cx);
        }
    }

    fn resend(&mut self, cx: &mut Context<'_, Self>) {
        if self.config.id == SERVER {
            let holders = self.granted.keys().filter(|(holder, _)| *holder != SERVER);
            holders.for_each(|&(holder, lease)| cx.send(holder, Message::Revoke(lease)));
        } else {
            let lease = cx.choose(u64::MAX);
            self.lease = Some((lease, cx.now() + self.config.term));
            self.is_held = false;
            cx.send(SERVER, Message::Request(lease));
        }
    }
}

impl Process for Node {
    type Message = Message;
    type Request = (RequestId, Operation);
    type Event = Response;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let is_server = self.config.id == SERVER;
        match input {
            Input::Start => {
                self.granted.insert((SERVER, 0), cx.now() + self.config.server_term);
            }
            Input::Request((id, Operation::Read)) if is_server => {
                cx.emit(Response(id, RequestOutcome::Done(self.value)));
            }
            Input::Request((id, Operation::Increment)) if !is_server => {
                cx.emit(Response(id, RequestOutcome::NotExecuted));
            }
            Input::Request((id, _)) => self.waiting.push(id),
            Input::Message { from, message } => self.on_message(from, &message, cx),
            Input::Durable(_) | Input::Wake => {}
        }
        self.serve(cx);
    }

    fn deadline(&self) -> Option<Time> {
        self.resend_at
    }
}

impl Recover for Node {
    type Config = Config;
    type Error = Infallible;

    fn recover(&config: &Config, records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self {
            config,
            value: records.last().map_or(0, |stored| stored.record),
            waiting: Vec::new(),
            granted: BTreeMap::new(),
            lease: None,
            is_held: false,
            resend_at: None,
        })
    }
}

impl Describe for Node {}

fn simulate(term: Duration, server_term: Duration, faults: &str, seeds: u64) -> SimulationReport {
    const COUNTER: Specification<u64, Operation, u64> =
        Specification::new(0, |count, operation| {
            *count += u64::from(*operation == Operation::Increment);
            *count
        });
    let generate = |id, random: &mut dyn Choose| {
        let operation = [Operation::Read, Operation::Increment][random.choose(2) as usize];
        (operation, (id, operation))
    };

    let configs = [0, 1, 2].map(|id| Config { id: NodeId(id), term, server_term });
    let trial = Trial { faults: faults.parse().unwrap(), ..Trial::default() };
    let campaign = Campaign::<Node>::new(&configs).trial(trial);
    let test = campaign.test(&COUNTER, generate, |it: Response| Some(it.1));
    test.simulate(0..seeds).unwrap()
}

fn assert_found(faults: &str, seeds: u64) {
    for term in [200, 2_000, 10_000].map(Duration::from_millis) {
        let report = simulate(term, term, faults, seeds);
        assert!(report.failure.is_some(), "{term:?}: {report}");
        assert!(report.to_string().contains("linearizability"), "{report}");
    }
}

#[test]
fn outages_find_lease_without_drift_allowance() {
    assert_found("partition,clock-drift,outage", 100);
}

#[test]
#[ignore = "a longer campaign: 10,000 seeds"]
fn defaults_find_lease_without_drift_allowance() {
    assert_found("all", 10_000);
}

#[test]
fn lease_with_drift_allowance_holds() {
    let term = Duration::from_secs(2);
    let report = simulate(term, term * 13 / 10, "all,outage", 60);
    assert!(report.holds(), "{report}");
}
