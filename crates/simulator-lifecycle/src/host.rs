//! The process that the simulator steps: a host, on which a program starts and exits.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::fmt;
use std::rc::Rc;

use transport::{
    Context, Describe, Input, NodeId, Process, Recover, RequestId, Stored, Summary, Time,
};

use crate::network::TICK;
use crate::process::{Running, Step, Stimulus};
use crate::world::World;
use crate::{Operation, Outcome, Packet};

/// A simulated host. A crash of it is a power failure.
#[derive(Debug)]
pub struct Host {
    config: HostConfig,
    /// When its sockets need their next tick.
    tick_at: Option<Time>,
    deadline: Option<Time>,
}

/// The place of a [`Host`] in a [`Simulation`](crate::Simulation).
#[derive(Clone)]
pub struct HostConfig {
    pub(crate) id: NodeId,
    pub(crate) world: Rc<RefCell<World>>,
}

/// An input of a [`Host`] from its operator or a client.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Command {
    /// Starts the program, unless it runs.
    Start,
    /// Stops it gracefully.
    Stop,
    /// Passes a request to it.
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
        let (host, world) = (self.config.id, &mut *self.config.world.borrow_mut());
        let listener = world.machines[host.0 as usize].process.as_ref().map(Running::listener);
        let mut arrivals = VecDeque::new();
        let mut stimulus = Stimulus::None;
        match input {
            Input::Start | Input::Request(Command::Flush) => {}
            Input::Message { message, .. } => {
                world.network.receive(message, listener, &mut arrivals);
            }
            Input::Wake => {
                if self.tick_at.take_if(|at| *at <= cx.now()).is_some() {
                    world.network.tick(host, listener, &mut arrivals);
                }
                stimulus = Stimulus::Wake;
            }
            Input::Durable(token) => stimulus = Stimulus::Synced(token),
            Input::Request(Command::Start) => Step { world, host, cx }.start(),
            Input::Request(Command::Stop) => stimulus = Stimulus::Stop,
            // The request may have waited at a paused host, for a process that is gone.
            Input::Request(Command::Request(id, operation)) => {
                if listener.is_none() {
                    world.end_request(id, &Outcome::NotExecuted("nothing runs".to_owned()));
                } else if world.requests.contains_key(&id) {
                    stimulus = Stimulus::Request(id, operation);
                }
            }
        }
        Step { world, host, cx }.run(stimulus, arrivals);

        while let Some((target, packet)) = world.network.next_packet(host) {
            cx.send_early(target, packet);
        }
        for note in world.notes.drain(..) {
            cx.emit_early(Event::Note(note));
        }
        if world.violation.is_some() {
            cx.emit_early(Event::Violation);
        }

        let process = world.machine(host).process.as_ref();
        if process.is_some() || world.network.is_active(host) {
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
        config.world.borrow_mut().machine_mut(config.id).volume.settle(synced_to);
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

    /// The operator puts events into the timeline.
    fn event(_: &Event) -> Option<String> {
        None
    }

    fn summary(&self) -> Summary {
        let world = self.config.world.borrow();
        world.machine(self.config.id).process.as_ref().map(Running::summary).unwrap_or_default()
    }
}

impl fmt::Debug for HostConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostConfig").field("id", &self.id).finish_non_exhaustive()
    }
}
