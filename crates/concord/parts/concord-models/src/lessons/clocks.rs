//! Clocks scenario: Lamport timestamps (Lamport 1978) and vector timestamps (Fidge 1988, Mattern
//! 1989) of the same six events.

use std::time::Duration;

use clocks::{ClockError, Lamport, VectorClock};
use simulator::diagram::space_time::{Cell, Row, SpaceTime};
use simulator::{Violation, Workload, WorkloadContext};
use transport::{Context, Describe, Input, NodeId, Process, Recover, Stored, Summary, Time};

use super::{Chapter, Script, text_contains};
use crate::error::TestbedError;

const NODES: usize = 3;

pub(super) const SCRIPT: Script = Script {
    name: "clocks",
    summary: "Logical clocks: Lamport and vector timestamps of the same events",
    title: "Lamport clocks order events, and vector clocks detect concurrency",
    about: "An event happened before another if a chain of local steps and messages leads from it to the other. If no chain leads either way, they are concurrent.",
    notation: "The events are a to f. L is the Lamport time. V is the vector time, with one counter each for n0, n1 and n2.",
    run,
    counts: &[],
    chapters: &[
        Chapter {
            title: "A local event",
            when: |event| text_contains(event, "a: L=1 V=[1, 0, 0]"),
            text: "Each event advances both clocks of its node. The Lamport clock is one counter, which becomes 1. The vector clock has a counter for every node, and n0 increments its own.",
        },
        Chapter {
            title: "A message carries its timestamps",
            when: |event| text_contains(event, "b: L=2 V=[2, 0, 0]"),
            text: "Sending is an event too. n0 advances its clocks, and attaches both timestamps of b to its message for n1.",
        },
        Chapter {
            title: "The receiver catches up",
            when: |event| text_contains(event, "c: L=3 V=[2, 1, 0]"),
            text: "n1 takes the maximum of its own time and that of the message, and then counts the receive event: max(0, 2) + 1 = 3. The vector takes the maximum in each position. So b, which happened before c, has the smaller timestamp in both clocks.",
        },
        Chapter {
            title: "Lamport time orders concurrent events",
            when: |event| text_contains(event, "d: L=1 V=[0, 0, 1]"),
            text: "n2 has received nothing, so d is concurrent with c. Lamport time still puts d first, because 1 < 3, although d came later in real time. A smaller Lamport time therefore does not prove that an event happened before another.",
        },
        Chapter {
            title: "Vector time detects concurrency",
            when: |event| text_contains(event, "e: L=4 V=[2, 2, 0]"),
            text: "n1 sends to n2. The vector of c, [2, 1, 0], is at most that of e in every position, so c happened before e. The vector of d, [0, 0, 1], is lower than both in one position and higher in another: d is concurrent with c and with e.",
        },
        Chapter {
            title: "Both histories merge",
            when: |event| text_contains(event, "f: L=5 V=[2, 2, 2]"),
            text: "The vector [2, 2, 2] covers all six events, also those of n0, which never sent to n2. Use a Lamport clock for an order that respects causality. Use a vector clock, which grows with the number of nodes, to tell whether two events are concurrent.",
        },
    ],
};

fn run(title: &str, seed: u64) -> Result<SpaceTime, TestbedError> {
    let row = |node: &Node| {
        let cell = |(name, time): &(char, Clocks)| Cell::new(time.text()).caption(*name);
        vec![Row::new("events", node.events.iter().map(cell).collect())]
    };
    super::record(title, seed, &[0, 1, 2], Schedule, Box::new(move |_, node, _| row(node)))
}

#[derive(Clone, Debug, Hash)]
struct Clocks {
    lamport: Lamport,
    vector: VectorClock,
}

impl Clocks {
    fn text(&self) -> String {
        format!("L={} V={}", self.lamport.time(), self.vector)
    }
}

/// An event to perform, with its name.
#[derive(Clone, Copy, Debug, Hash)]
enum Request {
    Local { name: char },
    Send { name: char, to: NodeId, receive_name: char },
}

#[derive(Clone, Debug, Hash)]
struct Message {
    sent_at: Clocks,
    receive_name: char,
}

struct Node {
    slot: usize,
    clocks: Clocks,
    events: Vec<(char, Clocks)>,
}

impl Node {
    fn try_step(
        &mut self,
        input: Input<Self>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), ClockError> {
        let Clocks { lamport, vector } = &mut self.clocks;
        let name = match input {
            Input::Request(Request::Local { name }) => {
                lamport.tick()?;
                vector.tick(self.slot)?;
                name
            }
            Input::Request(Request::Send { name, to, receive_name }) => {
                lamport.send()?;
                vector.send(self.slot)?;
                cx.send(to, Message { sent_at: self.clocks.clone(), receive_name });
                name
            }
            Input::Message { message: Message { sent_at, receive_name }, .. } => {
                lamport.receive(sent_at.lamport.time())?;
                vector.receive(self.slot, &sent_at.vector)?;
                receive_name
            }
            _ => return Ok(()),
        };
        self.events.push((name, self.clocks.clone()));
        Ok(())
    }
}

impl Process for Node {
    type Message = Message;
    type Request = Request;
    /// The error of a clock.
    type Event = String;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Err(error) = self.try_step(input, cx) {
            cx.emit(error.to_string());
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Node {
    type Config = usize;
    type Error = ClockError;

    fn recover(slot: &usize, _: Vec<Stored<()>>) -> Result<Self, ClockError> {
        let clocks = Clocks { lamport: Lamport::new(), vector: VectorClock::new(NODES)? };
        Ok(Self { slot: *slot, clocks, events: Vec::new() })
    }
}

impl Describe for Node {
    fn message(message: &Message) -> String {
        format!("message {}", message.sent_at.text())
    }

    fn request(request: &Request) -> String {
        match request {
            Request::Local { name } => format!("{name}: local event"),
            Request::Send { name, to, .. } => format!("{name}: send to {to}"),
        }
    }

    fn summary(&self) -> Summary {
        // A diagram writes the role beside the event at which it changes.
        let role = self.events.last().map(|(name, time)| format!("at {name}: {}", time.text()));
        Summary { role: role.unwrap_or_default(), ..Summary::default() }
    }
}

/// The requests. Each timer has its time in milliseconds as its ID.
struct Schedule;

impl Workload<Node> for Schedule {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        [1, 10, 25, 35, 50].into_iter().for_each(|ms| cx.set_timer(Duration::from_millis(ms), ms));
    }

    fn on_timer(&mut self, ms: u64, cx: &mut WorkloadContext<'_, Node>) {
        let (node, request) = match ms {
            1 => (0, Request::Local { name: 'a' }),
            10 => (0, Request::Send { name: 'b', to: NodeId(1), receive_name: 'c' }),
            25 => (2, Request::Local { name: 'd' }),
            35 => (1, Request::Send { name: 'e', to: NodeId(2), receive_name: 'f' }),
            _ => return cx.stop(),
        };
        cx.request(NodeId(node), request);
    }

    fn on_event(&mut self, _: NodeId, error: String, cx: &mut WorkloadContext<'_, Node>) {
        cx.violate(Violation::new("scenario", error));
    }

    fn is_done(&self) -> bool {
        false
    }
}
