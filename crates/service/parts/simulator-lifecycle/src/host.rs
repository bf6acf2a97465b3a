//! The process that the simulator steps: a host, on which a program starts and exits.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::fmt;
use std::rc::Rc;

use transport::{
    Context, Describe, Input, NodeId, Process, Recover, RequestId, Stored, Summary, Time,
};

use crate::environment::Environment;
use crate::network::TICK;
use crate::process::{Running, Step, Stimulus};
use crate::{Operation, Outcome, Packet};

/// A simulated host. A simulator crash of the host models a power failure.
#[derive(Debug)]
pub struct Host {
    config: HostConfig,
    /// The time of the next tick of the host's sockets.
    tick_at: Option<Time>,
    deadline: Option<Time>,
}

/// Identifies a [`Host`] within a [`Simulation`](crate::Simulation).
#[derive(Clone)]
pub struct HostConfig {
    pub(crate) id: NodeId,
    pub(crate) env: Rc<RefCell<Environment>>,
}

/// An input of a [`Host`] from its operator or a client.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Command {
    /// Starts the program, unless it is already running.
    Start,
    /// Stops the program gracefully.
    Stop,
    /// Submits a request to the program.
    Request(RequestId, Operation),
    /// Sends the packets for connections that the operator has closed.
    Flush,
}

/// An output of a [`Host`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Event {
    /// A line for the timeline.
    Note(String),
    /// An invariant is violated.
    Violation,
}

impl Process for Host {
    type Message = Packet;
    type Request = Command;
    type Event = Event;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let (host, env) = (self.config.id, &mut *self.config.env.borrow_mut());
        let listener = env.machines[host.0 as usize].process.as_ref().map(Running::listener);
        let mut arrivals = VecDeque::new();
        let mut stimulus = Stimulus::None;
        match input {
            Input::Start | Input::Request(Command::Flush) => {}
            Input::Message { message, .. } => {
                env.network.receive(message, listener, &mut arrivals);
            }
            Input::Wake => {
                if self.tick_at.take_if(|at| *at <= cx.now()).is_some() {
                    env.network.tick(host, &mut arrivals);
                }
                stimulus = Stimulus::Wake;
            }
            Input::Durable(token) => stimulus = Stimulus::Synced(token),
            Input::Request(Command::Start) => Step { env, host, cx }.start(),
            Input::Request(Command::Stop) => stimulus = Stimulus::Stop,
            // The request may have been queued at a paused host whose process has since exited.
            Input::Request(Command::Request(id, operation)) => {
                if listener.is_none() {
                    env.end_request(id, &Outcome::NotExecuted("nothing runs".to_owned()));
                } else if env.requests.contains_key(&id) {
                    stimulus = Stimulus::Request(id, operation);
                }
            }
        }
        Step { env, host, cx }.run(stimulus, arrivals);

        while let Some((target, packet)) = env.network.next_packet(host) {
            cx.send_early(target, packet);
        }
        for note in env.notes.drain(..) {
            cx.emit_early(Event::Note(note));
        }
        if env.violation.is_some() {
            cx.emit_early(Event::Violation);
        }

        let process = env.machine(host).process.as_ref();
        if process.is_some() || env.network.is_active(host) {
            self.tick_at.get_or_insert(cx.now() + TICK);
        }
        self.deadline = process.and_then(Running::deadline).into_iter().chain(self.tick_at).min();
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }
}

impl Recover for Host {
    type Config = HostConfig;
    type Error = Infallible;

    fn recover(config: &HostConfig, records: Vec<Stored<()>>) -> Result<Self, Infallible> {
        let synced_to = records.last().map(|stored| stored.token).unwrap_or_default();
        config.env.borrow_mut().machine_mut(config.id).volume.settle(synced_to);
        Ok(Self { config: config.clone(), tick_at: None, deadline: None })
    }
}

impl Describe for Host {
    fn message(packet: &Packet) -> String {
        packet.describe()
    }

    fn request(command: &Command) -> String {
        match command {
            Command::Start => "start".to_owned(),
            Command::Stop => "stop".to_owned(),
            Command::Request(id, operation) => format!("{id}: {operation}"),
            Command::Flush => "close connections".to_owned(),
        }
    }

    /// Returns `None`, because the operator adds events to the timeline.
    fn event(_: &Event) -> Option<String> {
        None
    }

    fn summary(&self) -> Summary {
        let env = self.config.env.borrow();
        env.machine(self.config.id).process.as_ref().map(Running::summary).unwrap_or_default()
    }
}

impl fmt::Debug for HostConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostConfig").field("id", &self.id).finish_non_exhaustive()
    }
}
