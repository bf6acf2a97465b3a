//! Bootstrap by name: nodes without a configured ID found a cluster, join it, or replace a lost
//! node.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use service::{Config, Context, Error, Failure, Node, Reason, Service};
use tempfile::TempDir;
use testkit::sockets::listen;

const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default, Deserialize, Serialize)]
struct Counter(u64);

impl Service for Counter {
    type Command = ();
    type Reply = u64;

    fn apply(&mut self, (): (), _: Context) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// Four pods, of which three are listed. Their ports stay bound.
pub(crate) struct Pods(pub(crate) TempDir, [TcpListener; 4]);

impl Pods {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap(), [(); 4].map(|()| listen()))
    }

    pub(crate) fn config(&self, pod: usize) -> Config {
        let address =
            |pod: usize| format!("localhost:{}", self.1[pod].local_addr().unwrap().port());
        Config::by_name(
            "test",
            address(pod),
            self.0.path().join(pod.to_string()),
            (0..3).map(address),
        )
        .listener(self.1[pod].try_clone().unwrap())
        .timeout(TIMEOUT)
    }

    fn start(&self, pod: usize) -> Node<Counter> {
        Node::start(self.config(pod)).unwrap()
    }

    pub(crate) fn lose_volume(&self, pod: usize) {
        std::fs::remove_dir_all(self.0.path().join(pod.to_string())).unwrap();
    }
}

fn wait(node: &Node<Counter>, holds: impl Fn(&service::Status) -> bool) {
    let start = Instant::now();
    while !holds(&node.status()) {
        assert!(start.elapsed() < TIMEOUT, "{node:?}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn wait_for_voters(node: &Node<Counter>, count: usize) {
    wait(node, |it| {
        it.is_ready && it.members.len() == count && it.members.iter().all(|it| it.is_voter)
    });
}

#[test]
fn same_config_bootstraps_joins_and_replaces() {
    let pods = Pods::new();
    let [first, second, third] = [0, 1, 2].map(|pod| pods.start(pod));
    assert_eq!(first.write_blocking(()), Ok(1));
    [&second, &third].into_iter().for_each(|node| wait_for_voters(node, 3));
    assert_eq!([&first, &second, &third].map(|node| node.status().id), [1, 2, 3]);

    drop(first);
    pods.lose_volume(0);
    let first = pods.start(0);
    wait_for_voters(&first, 3);
    assert!(first.status().id > 3);
    assert_eq!(first.write_blocking(()), Ok(2));

    let fourth = pods.start(3);
    wait_for_voters(&fourth, 4);
    let removed = fourth.status().id;
    first.remove_blocking(removed).unwrap();
    assert_eq!(fourth.stopped_blocking(), Err(Failure::Removed));
    assert_eq!(Node::<Counter>::start(pods.config(3)).unwrap_err(), Failure::Removed);
    pods.lose_volume(3);
    let fourth = pods.start(3);
    wait_for_voters(&fourth, 4);
    assert!(fourth.status().id > removed, "an ID is never reused");

    let id = first.status().id;
    drop((first, second, third, fourth));
    let nodes = [0, 1, 3].map(|pod| pods.start(pod));
    assert_eq!((nodes[0].status().id, nodes[0].write_blocking(())), (id, Ok(3)));
}

#[test]
fn read_replica_joins_and_reads_own_write() {
    let pods = Pods::new();
    let replica = Node::<Counter>::start(pods.config(3).learner()).unwrap();
    wait(&replica, |it| it.warnings.iter().any(|warning| warning.kind == "starting"));
    let [first, second, _third] = [0, 1, 2].map(|pod| pods.start(pod));
    wait(&replica, |it| it.is_ready && it.warnings.iter().all(|it| it.kind != "starting"));

    assert_eq!(first.write_blocking(()), Ok(1));
    let written = first.read_with_context_blocking(|_, context| context).unwrap();
    let read = replica.read_stale_after_blocking(written.index, |it, context| (it.0, context));
    let (count, seen) = read.unwrap();
    assert!(count == 1 && seen.index >= written.index && seen.time >= written.time, "{seen:?}");

    let error = first.transfer_leadership_blocking(replica.status().id).unwrap_err();
    assert!(error.to_string().ends_with("it is not a running voter"), "{error}");
    replica.transfer_leadership_blocking(second.status().id).unwrap();
    wait(&second, |it| it.members.iter().filter(|member| member.lag == Some(0)).count() == 3);
    assert_eq!(second.status().members.iter().filter(|member| member.is_voter).count(), 3);
}

#[test]
fn empty_nodes_wait_for_members_and_quorum() {
    let pods = Pods::new();
    let warns = |text| {
        move |it: &service::Status| it.last_warning.as_ref().is_some_and(|it| it.contains(text))
    };
    let first = Node::<Counter>::start(pods.config(0).timeout(Duration::from_millis(100))).unwrap();
    let second = pods.start(1);
    wait(&first, warns("needs all initial members"));
    let rejected = first.write_blocking(());
    assert!(matches!(rejected, Err(Error::NotExecuted(Reason::Starting { .. }))), "{rejected:?}");
    assert_eq!(first.shutdown_blocking(), Ok(()));

    let [first, third] = [0, 2].map(|pod| pods.start(pod));
    assert_eq!(third.write_blocking(()), Ok(1));
    drop((first, second));
    let empty = [0, 1].map(|pod| {
        pods.lose_volume(pod);
        pods.start(pod)
    });
    for node in &empty {
        wait(node, warns("has no leader"));
        assert_eq!(node.status().id, 0);
    }
}
