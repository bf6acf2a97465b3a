//! Three Raft nodes on threads, connected by channels and driven by `transport::Driver`.
//!
//! Run it with `cargo run -p raft-core --example threads`.

use std::error::Error;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::thread;
use std::time::Duration;

use raft_core::transport::driver::{Driver, Output, SystemClock};
use raft_core::transport::network::ChannelEndpoint;
use raft_core::transport::{NodeId, RequestId};
use raft_core::{Config, Event, Message, Raft, Request};

type Failure = Box<dyn Error + Send + Sync>;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// Runs one node until its client disconnects.
fn run(
    mut endpoint: ChannelEndpoint<Message<String>>,
    requests: Receiver<Request<String>>,
    events: Sender<(NodeId, Event<String>)>,
) -> Result<(), Failure> {
    let node = endpoint.node();
    let clock = SystemClock::new();
    let config = Config::new(node, NODES)?;
    let mut driver = Driver::<Raft<String>>::recover(node, &config, vec![], node.0.into())?;
    loop {
        driver.pump(&mut endpoint, || clock.now())?;
        while driver.has_room() {
            match requests.try_recv() {
                Ok(request) => driver.request(request, clock.now())?,
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => return Ok(()),
            }
        }
        while let Some(output) = driver.next_output(&mut endpoint)? {
            match output {
                // These nodes never restart, so writes are dropped. The `udp` example has a log
                // file.
                Output::Write { .. } => {}
                Output::Sync(token) => driver.durable(token, clock.now())?,
                Output::Event(event) => events.send((node, event))?,
            }
        }
        while let Some(warning) = driver.next_warning() {
            eprintln!("{node}: {warning}");
        }
    }
}

fn main() -> Result<(), Failure> {
    let (sender, events) = mpsc::channel();
    let mut nodes = Vec::new();
    for mut endpoint in ChannelEndpoint::network(NODES, 1_024.try_into()?) {
        let ((client, requests), sender) = (mpsc::sync_channel(64), sender.clone());
        let waker = endpoint.waker();
        nodes.push((client, waker, thread::spawn(move || run(endpoint, requests, sender))));
    }

    let mut applied = [false; 3];
    while applied.contains(&false) {
        match events.recv_timeout(Duration::from_secs(60))? {
            (node, Event::Leader { term, leader }) if leader == Some(node) => {
                println!("{node} is the leader of {term}");
                let (client, waker, _) = &nodes[node.0 as usize];
                client.send(Request::Propose { id: RequestId(term.0), command: "x = 1".into() })?;
                waker.wake_by_ref();
            }
            (node, Event::Committed(batch)) if !batch.entries().is_empty() => {
                println!("{node} applies {:?}", batch.entries());
                applied[node.0 as usize] = true;
            }
            _ => {}
        }
    }

    for (client, waker, thread) in nodes {
        drop(client);
        waker.wake_by_ref();
        thread.join().expect("the node does not panic")?;
    }
    Ok(())
}
