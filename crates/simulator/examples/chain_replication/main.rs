//! Takes a protocol with a bug through simulation, minimization, a regression test and model
//! checking, and then runs its fixed version on three nodes over TCP.
//!
//! `docs/own-protocol.md` explains each step.
//!
//! Also needs the crates `explorer`, with its feature `checker`, and `runtime`.

mod chain;
mod description;

use std::error::Error;
use std::net::TcpListener;
use std::sync::mpsc;
use std::time::Duration;
use std::{env, fs, process};

use chain::Operation::{Read, Write};
use chain::{Chain, Config, Event, HEAD, NODES, Request, TAIL};
use description::{REGISTER, STALE_READ, configs, outcome_of, test};
use explorer::Explorer;
use runtime::Runtime;
use simulator::transport::RequestId;

fn main() -> Result<(), Box<dyn Error>> {
    let buggy = configs(true);
    let report = test(&buggy).simulate(0..300)?;
    println!("{report}\n");
    let failure = report.failure.ok_or("the bug was not found")?;

    let replay = test(&buggy).minimize(&failure);
    let (report, diagram) = test(&buggy).replay(&replay)?;
    let page = env::temp_dir().join("stale-read.html");
    fs::write(&page, diagram.html())?;
    println!("{report}\n{}\nreplay: {replay}\ndiagram: {}\n", diagram.text(), page.display());

    let fixed = configs(false);
    assert!(test(&buggy).replay(&STALE_READ.parse()?)?.0.failure.is_some());
    assert!(test(&fixed).replay(&STALE_READ.parse()?)?.0.holds());
    let report = test(&fixed).simulate(0..300)?;
    println!("{report}\n");
    assert!(report.holds());

    for configs in [buggy, fixed] {
        let script = [(HEAD, Write(1)), (HEAD, Read), (TAIL, Read)];
        let model =
            Explorer::<Chain, _>::linearizable(&configs, &REGISTER, script, Request, outcome_of);
        let explored = model.with_crashes(1).run()?;
        println!("{explored}\n");
        assert_eq!(explored.holds(), configs == fixed);
    }
    run_over_tcp(&fixed)
}

// Also needs the crate `runtime`.
fn run_over_tcp(configs: &[Config]) -> Result<(), Box<dyn Error>> {
    let data = env::temp_dir().join(format!("chain-{}", process::id()));
    let listeners = NODES.map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let addresses = listeners.each_ref().map(|it| it.local_addr().expect("a bound socket"));
    let (sender, events) = mpsc::channel();

    let mut nodes = Vec::new();
    for (chain, listener) in configs.iter().zip(listeners) {
        let directory = data.join(chain.node.to_string());
        let mut config = runtime::Config::new("chain", chain.node, directory, listener);
        for (peer, address) in NODES.into_iter().zip(addresses) {
            config = config.peer(peer, address);
        }
        let sender = sender.clone();
        nodes.push(Runtime::<Chain>::start(config, chain, move |event| _ = sender.send(event))?);
    }

    for (id, (node, operation)) in (1..).map(RequestId).zip([(HEAD, Write(7)), (TAIL, Read)]) {
        nodes[node.0 as usize].request(Request(id, operation)).expect("the node has room");
        assert_eq!(events.recv_timeout(Duration::from_secs(60))?, Event::Done(id, 7));
        println!("over TCP, {operation:?} at {node} returns 7");
    }
    drop(nodes);
    Ok(fs::remove_dir_all(data)?)
}
