//! Backpressure while a rewrite of the log waits.

use std::sync::mpsc;
use std::time::Duration;
use std::{fs, iter};

use crate::common::{Step, Store};
use runtime::{Config, Runtime};
use testkit::sockets::{WAIT_MAX, listen, wait};
use transport::environment::Gate;
use transport::{Context, Input, NodeId};

/// Stores each request, and reports it at once. Its rewrite exceeds every limit on pending records.
fn step(input: Input<Store>, cx: &mut Context<'_, Store>) {
    match input {
        Input::Start => {
            cx.persist(String::new());
            cx.emit(());
        }
        Input::Request(text) => {
            cx.persist(text);
            cx.emit_early(());
        }
        Input::Wake if cx.take_rewrite_request() => {
            let keep_from = cx.last_token().next();
            for _ in 0..Gate::<Store>::WAITING_MAX {
                cx.persist(String::new());
            }
            cx.checkpoint(String::new(), keep_from);
        }
        _ => {}
    }
}

#[test]
fn waiting_rewrite_admits_bounded_backlog() {
    let directory = tempfile::tempdir().unwrap();
    let config = Config::new("test", NodeId(1), directory.path(), listen());
    let config = config.unsynced_bytes_max(10_000);
    let (sender, events) = mpsc::channel();
    let node =
        Runtime::<Store>::start(config, &(step as Step), move |()| _ = sender.send(())).unwrap();
    let receive =
        |count, timeout| iter::from_fn(|| events.recv_timeout(timeout).ok()).take(count).count();
    assert_eq!(receive(1, WAIT_MAX), 1);

    // The lost file takes the name that the rewrite needs, which blocks it as a full disk does.
    let [lost, obstacle] = [1, 3].map(|it| directory.path().join(format!("{it:020}.log")));
    fs::rename(lost, &obstacle).unwrap();
    wait("the waiting rewrite", || node.is_disk_full());

    (0..10).for_each(|_| node.request("x".repeat(10_000)).unwrap());
    assert_eq!(receive(3, WAIT_MAX), 3);
    assert_eq!(receive(1, Duration::from_millis(200)), 0);

    fs::remove_file(obstacle).unwrap();
    assert_eq!(receive(7, WAIT_MAX), 7);
    assert_eq!(node.stop(), Ok(()));
}
