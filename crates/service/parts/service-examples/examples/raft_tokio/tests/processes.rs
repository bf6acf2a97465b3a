//! Real processes are killed and paused under load, while the members change.
//!
//! Every addition adds 1 to the same counter, so the results name the only possible order of the
//! operations. The history is linearizable if that order respects real time.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, fs};

use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::client::Client;
use crate::membership::Member;
use crate::protocol::TIMEOUT;
use crate::{Failure, cli};

/// With this variable, the test runs as the node in that directory.
const NODE_VARIABLE: &str = "RAFT_TOKIO_NODE";
const TEST: &str = "tests::processes::history_is_linearizable_through_faults_and_changes";
const SECOND: Duration = Duration::from_secs(1);

#[tokio::test]
#[ignore = "runs real processes for a minute"]
async fn history_is_linearizable_through_faults_and_changes() -> Result<(), Failure> {
    if let Ok(path) = env::var(NODE_VARIABLE) {
        return cli::run(&["start", &path]).await;
    }

    let mut site = Site::new();
    let [first, second, third, fourth] = site.addresses;
    cli::run(&["found", &site.path(first), &first.to_string()]).await?;
    // Every log line of the first node fails, as after a logout (rust-lang/rust#92989).
    let (reader, writer) = std::io::pipe()?;
    drop(reader);
    site.start_with_log(first, writer.into());
    site.join(second).await?;
    site.change("add-member", 2).await?;
    site.join(third).await?;
    site.change("add-member", 3).await?;

    site.nodes.remove(&third);
    sleep(SECOND).await;
    site.start(third);
    cli::run(&["get", &third.to_string(), "rejoined"]).await?;

    let is_done = Arc::new(AtomicBool::new(false));
    let mut clients = JoinSet::new();
    for number in 0..8 {
        let mut servers = site.addresses;
        servers.rotate_left(number / 2);
        clients.spawn(load(Client::new(servers.into()), number % 2 == 0, Arc::clone(&is_done)));
    }

    site.join(fourth).await?;
    site.change_under_faults("add-member", 4).await?;

    let leader = site.leader().await?;
    site.change_under_faults("remove-member", leader.id.0).await?;
    site.nodes.remove(&leader.address);

    // The next leader loses its disk, and is replaced at the same address as its error says.
    let lost = site.leader().await?;
    site.nodes.remove(&lost.address);
    fs::remove_dir_all(site.path(lost.address))?;
    assert!(cli::run(&["start", &site.path(lost.address)]).await.is_err());
    site.change("remove-member", lost.id.0).await?;
    site.join(lost.address).await?;
    site.change_under_faults("add-member", 5).await?;

    let running: Vec<SocketAddr> = site.nodes.keys().copied().collect();
    site.nodes.clear();
    running.iter().for_each(|&address| site.start(address));
    sleep(3 * SECOND).await;

    is_done.store(true, Ordering::Relaxed);
    let additions = check(clients.join_all().await.concat());
    let members = Client::new(site.addresses.into()).members().await?;
    assert!(members.len() == 3 && members.iter().all(|it| it.is_voter), "{members:?}");
    for member in members {
        assert_eq!(Client::new([member.address].into()).get("x").await, Ok(additions));
    }
    Ok(())
}

#[derive(Clone, Copy, Debug)]
struct Operation {
    total: u64,
    is_read: bool,
    began: Instant,
    ended: Instant,
}

async fn load(mut client: Client, is_read: bool, is_done: Arc<AtomicBool>) -> Vec<Operation> {
    let mut history = Vec::new();
    while !is_done.load(Ordering::Relaxed) {
        let began = Instant::now();
        let result = if is_read { client.get("x").await } else { client.add("x", 1).await };
        let total = result.expect("no outage outlasts the retries");
        history.push(Operation { total, is_read, began, ended: Instant::now() });
        sleep(Duration::from_millis(1)).await;
    }
    history
}

/// Returns the number of additions.
fn check(mut history: Vec<Operation>) -> u64 {
    history.sort_by_key(|it| (it.total, it.is_read, it.began));
    let mut additions = 0;
    let mut latest_start = history[0].began;
    for operation in &history {
        additions += u64::from(!operation.is_read);
        assert_eq!(operation.total, additions, "an addition is lost, or counts twice");
        assert!(operation.ended >= latest_start, "{operation:?} contradicts real time");
        latest_start = latest_start.max(operation.began);
    }

    println!("{} operations, of which {additions} are additions", history.len());
    assert!(additions > 400, "too few additions for snapshots");
    additions
}

/// Dropping it kills the process.
struct Process(Child);

impl Process {
    fn signal(&self, name: &str) {
        let script = format!("kill -{name} {}", self.0.id());
        assert!(Command::new("sh").args(["-c", &script]).status().unwrap().success());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

struct Site {
    nodes: BTreeMap<SocketAddr, Process>,
    addresses: [SocketAddr; 4],
    root: TempDir,
}

impl Site {
    fn new() -> Self {
        // The ports are below the ephemeral range, so that no connection takes that of a killed node.
        let first_port = 7_100 + 4 * (std::process::id() % 200) as u16;
        let candidates = (first_port..8_000).map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        let mut free = candidates.filter(|address| TcpListener::bind(address).is_ok());
        let addresses = [(); 4].map(|()| free.next().unwrap());
        Self { nodes: BTreeMap::new(), addresses, root: tempfile::tempdir().unwrap() }
    }

    fn start(&mut self, address: SocketAddr) {
        self.start_with_log(address, Stdio::inherit());
    }

    fn start_with_log(&mut self, address: SocketAddr, log: Stdio) {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args([TEST, "--exact", "--ignored", "--nocapture"]).stdout(Stdio::null());
        command.env(NODE_VARIABLE, self.path(address)).stderr(log);
        self.nodes.insert(address, Process(command.spawn().unwrap()));
    }

    async fn join(&mut self, address: SocketAddr) -> Result<(), Failure> {
        cli::run(&["join", &self.path(address), &address.to_string(), &self.servers()]).await?;
        self.start(address);
        Ok(())
    }

    /// Kills the leader during the change, and pauses the next one until its clients have retried.
    async fn change_under_faults(&mut self, command: &str, id: u32) -> Result<(), Failure> {
        sleep(2 * SECOND).await;
        let victim = self.leader().await?.address;
        let servers = format!("{victim},{}", self.servers());
        let arguments = [command, &servers, &id.to_string()];

        // The paused followers keep the change from committing before the kill.
        let leader = self.nodes.remove(&victim);
        self.nodes.values().for_each(|follower| follower.signal("STOP"));
        let kill = async {
            sleep(Duration::from_millis(200)).await;
            drop(leader);
            self.nodes.values().for_each(|follower| follower.signal("CONT"));
            sleep(SECOND).await;
            self.start(victim);
        };
        tokio::join!(cli::run(&arguments), kill).0?;

        sleep(2 * SECOND).await;
        let paused = &self.nodes[&self.leader().await?.address];
        paused.signal("STOP");
        sleep(TIMEOUT + SECOND).await;
        paused.signal("CONT");
        sleep(SECOND).await;
        Ok(())
    }

    async fn change(&self, command: &str, id: u32) -> Result<(), Failure> {
        cli::run(&[command, &self.servers(), &id.to_string()]).await
    }

    async fn leader(&self) -> Result<Member, Failure> {
        let members = Client::new(self.addresses.into()).members().await?;
        Ok(members.into_iter().find(|member| member.is_leader).ok_or("no member leads")?)
    }

    fn servers(&self) -> String {
        self.addresses.map(|address| address.to_string()).join(",")
    }

    fn path(&self, address: SocketAddr) -> String {
        format!("{}/{}", self.root.path().display(), address.port())
    }
}
