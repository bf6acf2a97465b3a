//! Nodes with real sockets, threads and data directories.

use std::net::TcpListener;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::mpsc;
use std::task::{self, Waker};
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Config, Context, Error, Failure, Node, Reason, Service};
use tempfile::TempDir;
use testkit::sockets::{WAIT_MAX, listen};

pub(crate) use testkit::sockets::wait;

#[derive(Default, Deserialize, Serialize)]
struct Store<const VERSION: u32 = 1> {
    count: u64,
    /// Once it is set, the state encodes and does not decode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    trap: Option<Undecodable>,
}

#[derive(Deserialize, Serialize)]
struct Undecodable {
    #[serde(skip_serializing)]
    _absent: u8,
}

#[derive(Deserialize, Serialize)]
enum Command {
    Increment,
    Pad(String),
    Reply(usize),
    SetTrap,
    Trap(Undecodable),
    Panic,
}

impl<const VERSION: u32> Service for Store<VERSION> {
    const VERSION: u32 = VERSION;
    type Command = Command;
    type Reply = String;

    fn apply(&mut self, command: Command, _: Context) -> String {
        self.count += 1;
        match command {
            Command::Reply(len) => return "x".repeat(len),
            Command::SetTrap => self.trap = Some(Undecodable { _absent: 0 }),
            Command::Panic => panic!("injected panic"),
            Command::Increment | Command::Pad(_) | Command::Trap(_) => {}
        }
        self.count.to_string()
    }
}

/// Keeps the ports bound while nodes restart. The last one is for a node that joins.
pub(crate) struct Cluster {
    pub(crate) data: TempDir,
    listeners: Vec<TcpListener>,
}

impl Cluster {
    pub(crate) fn new(size: u32) -> Self {
        let listeners = (0..=size).map(|_| listen()).collect();
        Self { data: tempfile::tempdir().unwrap(), listeners }
    }

    pub(crate) fn address(&self, id: u32) -> String {
        format!("localhost:{}", self.listeners[id as usize].local_addr().unwrap().port())
    }

    pub(crate) fn config(&self, id: u32) -> Config {
        Config::new("test", id, self.address(id), self.data.path().join(id.to_string()))
            .initial_members((0..self.listeners.len() as u32 - 1).map(|id| (id, self.address(id))))
            .listener(self.listeners[id as usize].try_clone().unwrap())
            .timeout(WAIT_MAX)
            .snapshot_entries(10)
    }

    fn start(&self, id: u32) -> Node<Store> {
        Node::start(self.config(id)).unwrap()
    }
}

fn count<const VERSION: u32>(node: &Node<Store<VERSION>>) -> u64 {
    node.read_blocking(|store| store.count).unwrap()
}

/// The rules are those of "Exposition formats" in the documentation of Prometheus.
#[test]
fn metrics_follow_prometheus_text_format() {
    let cluster = Cluster::new(1);
    let node = Node::<Store>::start(cluster.config(0).key_bytes_max(100)).unwrap();
    node.write_with_key_blocking("key", Command::Increment).unwrap();
    let has_warning = |text: String| text.contains("_timestamp_seconds{kind=\"key-table\"} 1");
    wait("the warning", || has_warning(node.status().to_prometheus()));

    let text = node.status().to_prometheus();
    assert!(text.ends_with('\n') && text.contains("\nconcord_idempotency_keys 1\n"), "{text}");
    let mut names = std::collections::BTreeSet::new();
    for group in text.split("# HELP ").skip(1) {
        let mut lines = group.lines();
        let name = lines.next().unwrap().split(' ').next().unwrap();
        assert!(names.insert(name) && name.bytes().all(|it| it.is_ascii_lowercase() || it == b'_'));

        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        assert_eq!(lines.next().unwrap(), format!("# TYPE {name} {kind}"));
        for (series, value) in lines.map(|sample| sample.rsplit_once(' ').unwrap()) {
            assert_eq!(series.split('{').next(), Some(name));
            assert!(value.parse::<f64>().unwrap().is_finite());
        }
    }
}

#[test]
fn new_node_that_lists_itself_can_be_added() {
    let cluster = Cluster::new(2);
    let nodes = [0, 1].map(|id| cluster.start(id));
    nodes[0].write_blocking(Command::Increment).unwrap();

    thread::scope(|threads| {
        let added = threads.spawn(|| nodes[0].add_blocking(2, cluster.address(2)));
        wait("the learner", || nodes.iter().all(|node| node.status().members.len() == 3));
        let listed = (0..3).map(|id| (id, cluster.address(id)));
        let third = Node::<Store>::start(cluster.config(2).initial_members(listed)).unwrap();
        added.join().unwrap().unwrap();
        assert_eq!(count(&third), 1);
    });
}

#[test]
fn key_deduplicates_across_nodes_and_restarts() {
    let cluster = Cluster::new(3);
    let nodes = [0, 1, 2].map(|id| cluster.start(id));
    assert_eq!(nodes[0].write_with_key_blocking("key", Command::Increment).unwrap(), "1");
    thread::scope(|threads| {
        for node in &nodes {
            threads.spawn(|| (0..10).for_each(|_| drop(node.write_blocking(Command::Increment))));
        }
    });
    assert_eq!(nodes[1].write_with_key_blocking("key", Command::Increment).unwrap(), "1");
    wait("a snapshot", || nodes[2].status().snapshots_taken > 0);

    drop(nodes);
    let nodes = [1, 2].map(|id| cluster.start(id));
    assert_eq!(nodes[1].write_with_key_blocking("key", Command::Increment).unwrap(), "1");
    assert_eq!(nodes.each_ref().map(count), [31, 31]);
}

#[test]
fn node_joins_and_removes_itself() {
    let cluster = Cluster::new(1);
    let [first, second] = [0, 1].map(|id| cluster.start(id));
    (0..25).for_each(|_| drop(first.write_blocking(Command::Increment)));
    first.add_blocking(1, cluster.address(1)).unwrap();
    assert_eq!(second.write_blocking(Command::Increment).unwrap(), "26");
    assert_eq!(count(&second), 26);

    second.remove_blocking(1).unwrap();
    assert_eq!(second.stopped_blocking(), Err(Failure::Removed));
    assert_eq!((count(&first), first.status().members.len()), (26, 1));
    assert_eq!(Node::<Store>::start(cluster.config(1)).unwrap_err(), Failure::Removed);
}

#[test]
fn added_nodes_restart_without_any_initial_member() {
    let mut cluster = Cluster::new(1);
    cluster.listeners.push(listen());
    let start = |id| {
        let config = cluster.config(id).initial_members([(0, cluster.address(0))]);
        Node::<Store>::start(config.snapshot_entries(1_000)).unwrap()
    };

    let nodes = [0, 1, 2].map(start);
    for id in [1, 2] {
        nodes[0].add_blocking(id, cluster.address(id)).unwrap();
    }
    nodes[0].write_blocking(Command::Increment).unwrap();
    assert_eq!(nodes.each_ref().map(count), [1; 3]);

    drop(nodes);
    assert_eq!([1, 2].map(start).each_ref().map(count), [1, 1]);
}

#[test]
fn watches_do_not_displace_requests() {
    let cluster = Cluster::new(1);
    let node = Node::<Store>::start(cluster.config(0).requests_max(2)).unwrap();
    assert_eq!(count(&node), 0);

    let mut cx = task::Context::from_waker(Waker::noop());
    let (release, released) = mpsc::channel::<()>();
    assert!(pin!(node.read_stale(move |_| released.recv())).poll(&mut cx).is_pending());
    let watch = || async { node.watch(|_| 7).next().await };
    let mut watches: Vec<_> = (0..200).map(|_| Box::pin(watch())).collect();
    assert!(watches.iter_mut().all(|watch| watch.as_mut().poll(&mut cx).is_pending()));

    let mut write = pin!(node.write(Command::Increment));
    assert!(write.as_mut().poll(&mut cx).is_pending());
    drop(release);
    assert_eq!(pollster::block_on(write).unwrap(), "1");
    assert!(watches.into_iter().all(|watch| pollster::block_on(watch) == Ok(7)));
}

#[test]
fn blocking_call_in_query_panics() {
    let cluster = Cluster::new(1);
    let node = cluster.start(0);
    let inner = node.clone();
    let read = || node.read_blocking(move |_| inner.add_blocking(1, "no port"));
    assert!(catch_unwind(AssertUnwindSafe(read)).is_err());
    assert_eq!(count(&node), 0);
}

#[test]
fn hung_node_fails_requests_and_shutdown() {
    let cluster = Cluster::new(1);
    let config = cluster.config(0).step_limit(Duration::from_millis(200));
    let node = Node::<Store>::start(config).unwrap();
    assert_eq!(count(&node), 0);

    let (release, released) = mpsc::channel::<()>();
    let mut cx = task::Context::from_waker(Waker::noop());
    let mut read = pin!(node.read_stale(move |_| released.recv_timeout(WAIT_MAX)));
    assert!(read.as_mut().poll(&mut cx).is_pending());
    assert_eq!(node.shutdown_blocking(), Err(Failure::Hung));
    assert_eq!(pollster::block_on(read), Err(Error::NotExecuted(Reason::Stopped)));
    drop(release);
}

#[test]
fn watch_returns_changes_until_shutdown() {
    let cluster = Cluster::new(1);
    let node = cluster.start(0);
    let mut tens = node.watch(|store| store.count / 10);
    assert_eq!(tens.next_blocking(), Ok(0));
    let watcher = thread::spawn(move || (tens.next_blocking(), tens));
    (0..10).for_each(|_| drop(node.write_blocking(Command::Increment)));
    let (value, mut tens) = watcher.join().unwrap();
    assert_eq!(value, Ok(1));

    let watcher = thread::spawn(move || tens.next_blocking());
    assert_eq!(node.shutdown_blocking(), Ok(()));
    assert_eq!(watcher.join().unwrap(), Err(Error::NotExecuted(Reason::Stopped)));
    assert!(!node.status().is_ready);
    assert_eq!(count(&cluster.start(0)), 10, "the old handle does not hold the directory");
}

#[test]
fn shutdown_transfers_leadership() {
    let cluster = Cluster::new(2);
    let start = |id| Node::start(cluster.config(id).election_timeout(Duration::from_millis(600)));
    let nodes: [Node<Store>; 2] = [0, 1].map(|id| start(id).unwrap());
    nodes.iter().for_each(|node| assert_eq!(count(node), 0));
    wait("a leader", || nodes[0].status().leader.is_some());
    let before = nodes[0].status();
    let leader = before.leader.unwrap() as usize;
    nodes[leader].shutdown_blocking().unwrap();
    // With pre-vote, one of two nodes can raise its term only through a leadership transfer.
    wait("the next term", || nodes[1 - leader].status().term > before.term);
}

#[test]
fn only_panic_in_apply_stops_node() {
    let cluster = Cluster::new(1);
    let node = cluster.start(0);
    assert!(catch_unwind(AssertUnwindSafe(|| node.read_blocking(|_| panic!("query")))).is_err());

    let index = node.status().applied;
    assert_eq!(node.write_blocking(Command::Panic), Err(Error::Unknown(Reason::Stopped)));
    let failure = node.stopped_blocking().unwrap_err();
    assert!(
        matches!(failure, Failure::Panicked { index: Some(at), .. } if at > index),
        "{failure}"
    );
    assert_eq!(node.write_blocking(Command::Increment), Err(Error::NotExecuted(Reason::Stopped)));
}

#[test]
fn invalid_arguments_never_reach_log() {
    let cluster = Cluster::new(1);
    let node = cluster.start(0);
    let errors = [
        node.write_blocking(Command::Trap(Undecodable { _absent: 0 })).unwrap_err(),
        node.write_blocking(Command::Pad("x".repeat(4 << 20))).unwrap_err(),
        node.write_with_key_blocking("", Command::Increment).unwrap_err(),
        node.add_blocking(1, "localhost").unwrap_err(),
    ];
    let expected = [
        "not executed: the command cannot be stored: missing field `_absent`",
        "not executed: the command has 4194314 bytes, and the limit is 4194304",
        "not executed: an idempotency key must have 1 to 256 bytes",
        "not executed: the address `localhost` is not `host:port`",
    ];
    assert_eq!(
        (errors.map(|error| error.to_string()), count(&node)),
        (expected.map(String::from), 0)
    );
}

#[test]
fn invalid_config_reports_cause() {
    let cluster = Cluster::new(1);
    let error = |config| Node::<Store>::start(config).unwrap_err().to_string();
    let members =
        |members: &[(u32, &str)]| error(cluster.config(0).initial_members(members.to_vec()));
    assert!(members(&[]).ends_with("`initial_members` must not be empty"));
    assert!(
        members(&[(1, "localhost:1"), (1, "localhost:2")])
            .ends_with("repeats the ID or address of node 1")
    );
    assert!(members(&[(0, "a:1")]).ends_with("but `initial_members` has a:1"));
    assert!(members(&[(1, "a")]).ends_with("`a` is not `host:port`"));
    assert!(members(&[(1, "0.0.0.0:1")]).ends_with("pass it to `Config::listen`"));
    assert!(members(&[(1, "a:1")]).contains("cannot dial the loopback address"));
    assert!(error(cluster.config(0).requests_max(0)).contains("requests_max"));
    assert!(error(cluster.config(0).election_timeout(Duration::ZERO)).starts_with("invalid"));
}

#[test]
fn timeout_reports_missing_initial_members() {
    let cluster = Cluster::new(2);
    let node = Node::<Store>::start(cluster.config(0).timeout(Duration::from_millis(100))).unwrap();
    wait("the status", || node.status().awaited == [1]);
    let reason = Reason::Starting { awaited: vec![1] };
    assert_eq!(node.write_blocking(Command::Increment), Err(Error::NotExecuted(reason)));
    let other = cluster.start(1);
    assert_eq!(count(&other), 0);
}

#[test]
fn dropped_requests_count_against_limit() {
    let cluster = Cluster::new(1);
    let node = Node::<Store>::start(cluster.config(0).requests_max(2)).unwrap();
    assert_eq!(count(&node), 0);

    let (release, released) = mpsc::channel::<()>();
    let mut cx = task::Context::from_waker(Waker::noop());
    assert!(pin!(node.read_stale(move |_| released.recv())).poll(&mut cx).is_pending());
    assert!(pin!(node.write(Command::Increment)).poll(&mut cx).is_pending());
    let rejected = pin!(node.write(Command::Increment)).poll(&mut cx);
    assert_eq!(rejected, task::Poll::Ready(Err(Error::NotExecuted(Reason::Overloaded))));
    drop(release);
    wait("the abandoned write", || node.read_blocking(|store| store.count) == Ok(1));
}

#[test]
fn oversized_reply_reaches_follower() {
    let cluster = Cluster::new(2);
    let start = |id| Node::<Store>::start(cluster.config(id).snapshot_entries(1_000)).unwrap();
    let nodes = [0, 1].map(start);
    assert_eq!(count(&nodes[0]), 0);
    let follower = &nodes[usize::from(nodes[0].status().leader == Some(0))];
    assert_eq!(follower.write_blocking(Command::Reply(17 << 20)).unwrap().len(), 17 << 20);
    assert_eq!(count(follower), 1);
}

#[test]
fn undecodable_snapshot_never_replaces_log() {
    let cluster = Cluster::new(1);
    let node = cluster.start(0);
    node.write_blocking(Command::SetTrap).unwrap();
    let names_cause = |warning: String| warning.ends_with("missing field `_absent`");
    // On a slow machine, a warning about a long step can replace it.
    let writes = (1..50).find(|_| {
        node.write_blocking(Command::Increment).unwrap();
        node.status().last_warning.is_some_and(names_cause)
    });
    drop(node);
    assert_eq!(count(&cluster.start(0)), 1 + writes.expect("a warning"));
}

#[test]
fn old_build_starts_until_version_is_raised() {
    let cluster = Cluster::new(2);
    let start = |id| Node::<Store<2>>::start(cluster.config(id)).unwrap();
    let (new, old) = (start(0), cluster.start(1));
    (0..12).for_each(|_| drop(new.write_blocking(Command::Increment)));
    drop(new);
    assert_eq!(count(&cluster.start(0)), 12);

    drop(old);
    let nodes = [0, 1].map(start);
    wait("version 2", || nodes[0].status().version == 2);
    drop(nodes);
    let failure = Node::<Store>::start(cluster.config(0)).unwrap_err();
    assert_eq!(failure, Failure::Version { in_force: 2, supported: 1 });
}

#[cfg(feature = "tls")]
#[test]
fn tls_verifies_host_names() {
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

    let cluster = Cluster::new(2);
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let start = |id: u32, host: &str| {
        let key = KeyPair::generate().unwrap();
        let signed = CertificateParams::new([host.to_owned()]).unwrap().signed_by(&key, &issuer);
        let [ca, pem, secret] = ["ca", "pem", "key"].map(|name| cluster.data.path().join(name));
        std::fs::write(&ca, issuer.pem()).unwrap();
        std::fs::write(&pem, signed.unwrap().pem()).unwrap();
        std::fs::write(&secret, key.serialize_pem()).unwrap();
        Node::<Store>::start(cluster.config(id).tls(service::Tls::read(ca, pem, secret)?))
    };

    assert!(matches!(start(0, "127.0.0.1"), Err(Failure::Runtime(_))));
    let [first, second] = [0, 1].map(|id| start(id, "localhost").unwrap());
    assert_eq!(count(&first), 0);

    drop(second);
    let _plain = cluster.start(1);
    wait("a rejected link", || {
        first.status().members[1].link_error.as_ref().is_some_and(|error| error.contains("TLS"))
    });
}

#[cfg(feature = "tracing")]
#[test]
fn emits_tracing_events() {
    use std::sync::Mutex;

    use tracing::field::Field;
    use tracing::span::{Attributes, Id, Record};

    static EVENTS: Mutex<String> = Mutex::new(String::new());
    struct Collector;
    impl tracing::Subscriber for Collector {
        fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
            metadata.target() == "service"
        }
        fn event(&self, event: &tracing::Event<'_>) {
            event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| {
                *EVENTS.lock().unwrap() += &format!("{field}={value:?};");
            });
        }
        fn new_span(&self, _: &Attributes<'_>) -> Id {
            Id::from_u64(1)
        }
        fn record(&self, _: &Id, _: &Record<'_>) {}
        fn record_follows_from(&self, _: &Id, _: &Id) {}
        fn enter(&self, _: &Id) {}
        fn exit(&self, _: &Id) {}
    }

    tracing::subscriber::set_global_default(Collector).unwrap();
    let expect = |text: &str| wait(text, || EVENTS.lock().unwrap().contains(text));
    let cluster = Cluster::new(2);
    let [first, second] = [0, 1].map(|id| cluster.start(id));
    (0..12).for_each(|_| drop(first.write_blocking(Command::Increment)));
    ["leader elected", "membership changed", "snapshot taken", "link up"]
        .into_iter()
        .for_each(expect);
    drop(second);
    expect("node stopped");
}

#[test]
fn handles_and_futures_can_move_between_threads() {
    fn is_send(_: impl Send) {}
    let cluster = Cluster::new(1);
    let node = cluster.start(0);
    is_send((
        &node,
        node.write(Command::Increment),
        node.write_with_key("key", Command::Increment),
    ));
    is_send((node.read(|_| ()), node.watch(|_| ()).next(), node.add(1, ""), node.remove(1)));
    is_send((node.shutdown(), node.stopped()));

    // A query that owns the last handle drops it on the node's own thread.
    let (dropped, was_dropped) = mpsc::channel::<()>();
    let (release, released) = mpsc::channel::<()>();
    let last = node.clone();
    let query = move |_: &Store| (released.recv(), drop(last), drop(dropped));
    let _ = pin!(node.read_stale(query)).poll(&mut task::Context::from_waker(Waker::noop()));
    wait("the cluster", || node.status().members.len() == 1);
    drop((node, release));
    assert_eq!(was_dropped.recv_timeout(WAIT_MAX), Err(mpsc::RecvTimeoutError::Disconnected));
}

#[test]
fn initial_member_removed_right_after_join_reports_removed() {
    let cluster = Cluster::new(1);
    let [first, second] = [0, 1].map(|id| cluster.start(id));
    (0..25).for_each(|_| drop(first.write_blocking(Command::Increment)));
    let cluster_id = first.cluster_id();
    first.add_blocking(1, cluster.address(1)).unwrap();
    first.remove_blocking(0).unwrap();

    assert_eq!(first.stopped_blocking(), Err(Failure::Removed));
    assert_eq!(count(&second), 25);
    assert!(cluster_id.is_none() || second.cluster_id() == cluster_id);
}
