//! An [`Application`] behind trait objects, so that the rest of this crate is compiled once.

use std::any::Any;
use std::io;
use std::rc::Rc;

use raft_core::forced_recovery::Loss;
use raft_core::{Index, Members, Term};
use transport::driver::{Driver, Now};
use transport::environment::{Change, ClusterIdentity, ClusterVersions, Disk, Management, Peers};
use transport::{Effect, NodeId, Process, RequestId, Stored, Time, Token};

use crate::{Application, Backup, Launch, Operation, Outcome, Records, StartFailure};

pub(crate) type Message = Box<dyn Any>;
pub(crate) type Record = Rc<dyn Any>;

/// The program that is installed on every host.
pub(crate) trait Program {
    fn recover(
        self: Rc<Self>,
        launch: &Launch<'_>,
        records: &[Stored<Record>],
        seed: u64,
    ) -> Result<Box<dyn Node>, String>;

    fn force_recovery(&self, node: NodeId, log: &mut Disk<Record>) -> Option<Loss>;
    fn assigns_ids(&self) -> bool;
    fn restores(&self) -> bool;
    fn origin(&self, backup: Backup, initial_members: usize) -> u64;
    fn start_failure(&self, reason: &str) -> Option<StartFailure>;
    fn ports(&self) -> &'static str;
    fn supported_version(&self) -> u32;
    fn peer_address(&self) -> fn(&str) -> String;
    fn has_database(&self) -> bool;
    fn copy_database(&self, source: u32, target: u32) -> io::Result<()>;
}

/// The replicated process of a running program, with its durability barrier.
pub(crate) trait Node {
    fn step(&mut self, input: Input<'_>, now: Now) -> Result<(), String>;
    fn set_disk_full(&mut self, is_full: bool);
    fn set_intact_log(&mut self, is_intact: bool);
    fn next_output(&mut self) -> Option<Output>;
    fn shut_down(self: Box<Self>, now: Now) -> Vec<Output>;

    fn deadline(&self) -> Option<Time>;
    fn cluster_versions(&self) -> ClusterVersions;
    fn cluster_identity(&self) -> ClusterIdentity;
    fn peers(&self) -> Option<Peers>;

    fn progress(&self) -> Progress;
    fn members_at(&self, index: Index) -> Option<&Members>;
    fn retires_ids(&self) -> bool;
    fn is_handing_over(&self) -> bool;
    fn is_ready(&self, is_disk_full: bool) -> bool;
}

pub(crate) enum Input<'a> {
    /// A timer wake-up. The first wake-up starts the process.
    Wake,
    Message(NodeId, Message),
    Durable(Token),
    Request(RequestId, &'a Operation),
    Change(&'a Change),
    /// Submits the periodic request. Contains the node's own address.
    Periodic(&'a str),
}

pub(crate) enum Output {
    Send(NodeId, Message),
    Write { token: Token, record: Record, keep_from: Option<Token> },
    Ended(RequestId, Outcome),
    Changed(Result<NodeId, String>),
    Failed(String),
}

/// The state of a Raft node.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Progress {
    pub(crate) term: Term,
    pub(crate) leader: Option<NodeId>,
    pub(crate) last: Index,
    pub(crate) commit: Index,
    pub(crate) applied: Index,
    /// The index of the newest configuration entry.
    pub(crate) members_since: Index,
}

pub(crate) struct Installed<A>(pub(crate) A);

struct DriverNode<A: Application> {
    program: Rc<Installed<A>>,
    driver: Driver<A::Process>,
}

impl<A: Application> Installed<A> {
    fn downcast(records: &[Stored<Record>]) -> Records<A::Process> {
        let typed = |stored: &Stored<Record>| {
            let record: Option<&<A::Process as Process>::Record> = stored.record.downcast_ref();
            Stored {
                token: stored.token,
                record: record.expect("all hosts run one program").clone(),
            }
        };
        records.iter().map(typed).collect()
    }
}

impl<A: Application> Program for Installed<A> {
    fn recover(
        self: Rc<Self>,
        launch: &Launch<'_>,
        records: &[Stored<Record>],
        seed: u64,
    ) -> Result<Box<dyn Node>, String> {
        let records = Self::downcast(records);
        let config = self.0.config(launch)?;
        let driver = Driver::<A::Process>::recover(launch.raft.id(), &config, records, seed);
        let driver = driver.map_err(|error| error.to_string())?;
        Ok(Box::new(DriverNode { program: self, driver }))
    }

    fn force_recovery(&self, node: NodeId, log: &mut Disk<Record>) -> Option<Loss> {
        let (records, loss) =
            A::force_recovery(node, Self::downcast(log.durable()), log.durable_to())?;
        for Stored { token, record } in records {
            log.append(token, Rc::new(record), None).expect("the tokens follow those of the log");
            log.sync_next();
        }
        Some(loss)
    }

    fn assigns_ids(&self) -> bool {
        A::ASSIGNS_IDS
    }

    fn restores(&self) -> bool {
        A::RESTORES
    }

    fn origin(&self, backup: Backup, initial_members: usize) -> u64 {
        self.0.origin(backup, initial_members)
    }

    fn start_failure(&self, reason: &str) -> Option<StartFailure> {
        A::start_failure(reason)
    }

    fn ports(&self) -> &'static str {
        A::PORTS
    }

    fn supported_version(&self) -> u32 {
        self.0.supported_version()
    }

    fn peer_address(&self) -> fn(&str) -> String {
        A::peer_address
    }

    fn has_database(&self) -> bool {
        self.0.has_database()
    }

    fn copy_database(&self, source: u32, target: u32) -> io::Result<()> {
        self.0.copy_database(source, target)
    }
}

impl<A: Application> DriverNode<A> {
    fn output_of(event: <A::Process as Process>::Event) -> Option<Output> {
        if let Some(outcome) = Management::<A::Process>::change_outcome(&event) {
            return Some(Output::Changed(outcome));
        }
        match A::outcome(event) {
            Ok(ended) => ended.map(|(id, outcome)| Output::Ended(id, outcome)),
            Err(failure) => Some(Output::Failed(failure)),
        }
    }
}

impl<A: Application> Node for DriverNode<A> {
    /// Returns the reason as an error if the input is rejected.
    fn step(&mut self, input: Input<'_>, now: Now) -> Result<(), String> {
        let process = self.driver.process();
        let request = match input {
            Input::Wake => {
                self.driver.wake(now);
                return Ok(());
            }
            Input::Message(from, message) => {
                let message = message.downcast().expect("all hosts run one program");
                self.driver.receive(from, *message, now);
                return Ok(());
            }
            Input::Durable(token) => {
                return self.driver.durable(token, now).map_err(|error| error.to_string());
            }
            Input::Request(id, operation) => self.program.0.request(id, operation),
            Input::Change(change) => Management::change_request(process, change),
            Input::Periodic(address) => A::periodic_request(process, address),
        };
        let request = request.ok_or_else(String::new)?;
        self.driver.request(request, now).map_err(|busy| busy.to_string())
    }

    fn set_disk_full(&mut self, is_full: bool) {
        self.driver.set_disk_full(is_full);
    }

    fn set_intact_log(&mut self, is_intact: bool) {
        self.driver.set_intact_log(is_intact);
    }

    fn next_output(&mut self) -> Option<Output> {
        loop {
            let effect = match self.driver.next_effect() {
                Ok(effect) => effect?,
                Err(error) => return Some(Output::Failed(error.to_string())),
            };
            let output = match effect {
                Effect::Send { to, message, .. } => Some(Output::Send(to, Box::new(message))),
                Effect::Emit { event, .. } => Self::output_of(event),
                Effect::Persist { token, record } => {
                    Some(Output::Write { token, record: Rc::new(record), keep_from: None })
                }
                Effect::Checkpoint { token, record, keep_from } => {
                    let keep_from = Some(keep_from);
                    Some(Output::Write { token, record: Rc::new(record), keep_from })
                }
            };
            if output.is_some() {
                return output;
            }
        }
    }

    fn shut_down(self: Box<Self>, now: Now) -> Vec<Output> {
        let events = self.driver.shut_down(Vec::new(), now).events;
        events.into_iter().filter_map(Self::output_of).collect()
    }

    fn deadline(&self) -> Option<Time> {
        self.driver.deadline()
    }

    fn cluster_versions(&self) -> ClusterVersions {
        Management::cluster_versions(self.driver.process())
    }

    fn cluster_identity(&self) -> ClusterIdentity {
        Management::cluster_identity(self.driver.process()).unwrap_or_default()
    }

    fn peers(&self) -> Option<Peers> {
        Management::peers(self.driver.process())
    }

    fn progress(&self) -> Progress {
        let raft = A::raft(self.driver.process());
        Progress {
            term: raft.term(),
            leader: raft.leader(),
            last: raft.log().last().index,
            commit: raft.commit_index(),
            applied: raft.applied(),
            members_since: raft.members_since(),
        }
    }

    fn members_at(&self, index: Index) -> Option<&Members> {
        A::raft(self.driver.process()).members_at(index)
    }

    fn retires_ids(&self) -> bool {
        A::retires_ids(self.driver.process())
    }

    fn is_handing_over(&self) -> bool {
        A::is_handing_over(self.driver.process())
    }

    fn is_ready(&self, is_disk_full: bool) -> bool {
        A::is_ready(self.driver.process(), is_disk_full)
    }
}
