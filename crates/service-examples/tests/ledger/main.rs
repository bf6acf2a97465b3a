//! The example `ledger` as real processes, through kills, a join, a removal and an upgrade.
//!
//! Clients repeat each transfer with its key until it succeeds. Every transfer moves one unit to
//! the client's own account, so its reply shows whether all earlier ones applied exactly once. The
//! test waits for conditions, never for a time. This program is also the nodes: it starts itself
//! with arguments.

mod v1;
mod v2;

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};
use std::{env, thread};

use serde_json::{Value, json};

const PATIENCE: Duration = Duration::from_secs(120);
const FUNDS: u64 = 1_000_000;
const CLIENTS: usize = 3;

/// Node `id` has the port `base + id` for peers, and 5 more for HTTP.
#[derive(Clone, Copy)]
struct Ports(u16);

impl Ports {
    /// Below the ephemeral range, so that no outgoing connection takes the port of a dead node.
    fn find() -> Self {
        let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
        let mut bases = (21_420..21_500).step_by(10);
        Self(bases.find(|&base| (base..base + 10).all(is_free)).expect("ten free ports"))
    }

    fn peer(self, id: u32) -> String {
        format!("localhost:{}", self.0 + id as u16)
    }

    fn http(self, id: u32) -> String {
        format!("127.0.0.1:{}", self.0 + 5 + id as u16)
    }

    /// The status code and the body. `None`: no complete response.
    fn request(self, id: u32, line: &str, body: &str) -> Option<(u16, String)> {
        let mut stream = TcpStream::connect(self.http(id)).ok()?;
        stream.set_read_timeout(Some(PATIENCE)).ok()?;
        let headers = format!("content-type: application/json\r\ncontent-length: {}", body.len());
        stream.write_all(format!("{line} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes()).ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        Some((head.split(' ').nth(1)?.parse().ok()?, body.to_owned()))
    }

    fn json(self, id: u32, line: &str, body: &str) -> Option<Value> {
        let (_, body) = self.request(id, line, body).filter(|(code, _)| *code == 200)?;
        serde_json::from_str(&body).ok()
    }

    /// Repeats a request at one node after the other, from `first` on.
    fn until_done(self, first: u64, line: &str, body: &str) -> Value {
        let mut ids = (first..).map(|attempt| 1 + (attempt % 4) as u32);
        wait(line, || self.json(ids.next()?, line, body))
    }

    fn status(self, id: u32) -> Value {
        self.json(id, "GET /status", "").unwrap_or_default()
    }
}

fn wait<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(start.elapsed() < PATIENCE, "waited too long for {what}");
        thread::sleep(Duration::from_millis(10));
    }
}

struct Cluster<'a> {
    ports: Ports,
    data: tempfile::TempDir,
    processes: [Option<Child>; 5],
    transfers: &'a [AtomicU64; CLIENTS],
    is_over: &'a AtomicBool,
}

impl Cluster<'_> {
    fn start(&mut self, id: u32, version: u32) {
        let mut command = Command::new(env::current_exe().unwrap());
        command.arg("node").args([id, version, self.ports.0.into()].map(|it| it.to_string()));
        command.arg(self.data.path().join(id.to_string()));
        let process = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        assert!(self.processes[id as usize].replace(process).is_none());
    }

    /// `kill -9`
    fn kill(&mut self, id: u32) {
        let mut process = self.processes[id as usize].take().unwrap();
        assert_eq!(process.try_wait().unwrap(), None, "node {id} has exited by itself");
        process.kill().unwrap();
        process.wait().unwrap();
    }

    /// Whether the process exits with success.
    fn exit(&mut self, id: u32) -> bool {
        let process = self.processes[id as usize].as_mut().unwrap();
        let status = wait("an exit", || process.try_wait().unwrap());
        self.processes[id as usize] = None;
        status.success()
    }

    /// Shuts a node down, and starts it with another build.
    fn replace(&mut self, id: u32, version: u32) {
        drop(self.processes[id as usize].as_mut().unwrap().stdin.take());
        assert!(self.exit(id), "node {id} shuts down cleanly");
        self.start(id, version);
        wait("a restart", || (self.ports.status(id)["is_ready"] == true).then_some(()));
    }

    fn leader(&self) -> u32 {
        let leads = |id: &u32| self.ports.status(*id)["leader"] == *id;
        wait("a leader", || (1..=4).find(leads))
    }

    /// Waits for further transfers of every client.
    fn progress(&self, step: &str) {
        for count in self.transfers {
            let target = count.load(SeqCst) + 8;
            wait(step, || {
                assert!(!self.is_over.load(SeqCst), "a client has failed");
                (count.load(SeqCst) >= target).then_some(())
            });
        }
        println!("ok: {step}");
    }

    fn operate(&mut self) {
        let ports = self.ports;
        self.progress("first start");
        for _ in 0..3 {
            let leader = self.leader();
            self.kill(leader);
            self.progress("the leader is killed");
            self.start(leader, 1);
        }
        (1..=3).for_each(|id| self.kill(id));
        (1..=3).for_each(|id| self.start(id, 1));
        self.progress("all nodes are killed");

        self.start(4, 1);
        ports.until_done(0, "PUT /members/4", &ports.peer(4));
        self.progress("node 4 joins");
        ports.until_done(1, "DELETE /members/1", "");
        assert!(!self.exit(1), "a removed node exits with an error");
        self.progress("node 1 is removed");

        let with_fee = json!({ "from": "bank", "to": "shop", "amount": 10, "fee": 1 }).to_string();
        for (id, version) in [(2, 2), (2, 1), (3, 2), (4, 2)] {
            self.replace(id, version);
            self.progress(&format!("node {id} runs version {version}"));
        }
        let rejection = "not executed: the command needs version 2, and the cluster runs version 1";
        wait("a rejection", || {
            let (code, text) = ports.request(3, "PUT /transfers/fee", &with_fee)?;
            assert_ne!(code, 200, "node 2 cannot apply a fee");
            (text == rejection).then_some(())
        });
        self.replace(2, 2);
        assert_eq!(ports.until_done(1, "PUT /transfers/fee", &with_fee), json!({ "Ok": 9 }));
        self.progress("version 2 is in force");

        wait("version 2", || (ports.status(2)["version"] == 2).then_some(()));
        self.kill(2);
        self.start(2, 1);
        assert!(!self.exit(2), "the old build does not start");
        self.start(2, 2);
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        self.is_over.store(true, SeqCst);
        for process in self.processes.iter_mut().flatten() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Ends the test when a thread ends, also by a panic.
struct EndOnDrop<'a>(&'a AtomicBool);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
    }
}

fn client(ports: Ports, name: usize, count: &AtomicU64, is_over: &AtomicBool) {
    let _guard = EndOnDrop(is_over);
    let body = json!({ "from": "bank", "to": name.to_string(), "amount": 1 }).to_string();
    for number in (1..FUNDS / 10).take_while(|_| !is_over.load(SeqCst)) {
        // Besides the retries, an old key is sent again, at another node.
        for (first, key) in [(number, number), (number + 1, number.div_ceil(2))] {
            let reply = ports.until_done(first, &format!("PUT /transfers/{name}-{key}"), &body);
            assert_eq!(reply, json!({ "Ok": key }), "transfer {key} of client {name}");
        }
        count.store(number, SeqCst);
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let [role, id, version, base, directory] = &arguments[..]
        && role == "node"
    {
        let (id, ports) = (id.parse()?, Ports(base.parse()?));
        let config = service::Config::new("ledger", id, ports.peer(id), directory)
            .initial_members([1, 2, 3].map(|id| (id, ports.peer(id))))
            .snapshot_entries(50);
        let serve = if version == "1" { v1::server::serve } else { v2::server::serve };
        return serve(config, &ports.http(id));
    }

    let (ports, transfers, is_over) = (Ports::find(), Default::default(), &AtomicBool::new(false));
    let (data, processes) = (tempfile::tempdir()?, Default::default());
    let mut cluster = Cluster { ports, data, processes, transfers: &transfers, is_over };
    (1..=3).for_each(|id| cluster.start(id, 1));
    ports.until_done(
        0,
        "PUT /transfers/funds",
        &json!({ "to": "bank", "amount": FUNDS }).to_string(),
    );
    thread::scope(|threads| {
        let _guard = EndOnDrop(is_over);
        for (name, count) in transfers.iter().enumerate() {
            threads.spawn(move || client(ports, name, count, is_over));
        }
        cluster.operate();
    });

    let counts = transfers.each_ref().map(|count| count.load(SeqCst));
    let total: u64 = counts.iter().sum();
    let [first, second, third] = counts;
    let expected =
        json!({ "0": first, "1": second, "2": third, "shop": 9, "bank": FUNDS - total - 10 });
    for id in 2..=4 {
        assert_eq!(wait("balances", || ports.json(id, "GET /balances", "")), expected, "node {id}");
    }
    println!("{total} transfers applied exactly once");
    Ok(())
}
