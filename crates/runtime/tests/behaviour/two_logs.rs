//! Two logs of the same node and cluster name in one data directory.

use std::fs;
use std::path::Path;
use std::sync::mpsc;

use runtime::{Config, Runtime};
use testkit::sockets::{WAIT_MAX, listen};
use transport::{Input, NodeId};

use crate::common::{Step, Store};

const FIRST: &str = "00000000000000000001.log";

/// Starts the node, and writes checkpoints that fill one segment each.
fn run(directory: &Path, checkpoints: usize) {
    let step: Step = |input, cx| {
        if let Input::Request(record) = input {
            cx.checkpoint(record, cx.last_token().next());
            cx.emit(());
        }
    };
    let config = Config::new("test", NodeId(1), directory, listen()).segment_bytes(4_096);
    let (sender, events) = mpsc::channel();
    let node = Runtime::<Store>::start(config, &step, move |()| _ = sender.send(())).unwrap();
    for _ in 0..checkpoints {
        node.request("x".repeat(3_000)).unwrap();
        events.recv_timeout(WAIT_MAX).unwrap();
    }
    node.stop().unwrap();
}

#[test]
fn start_deletes_only_segments_of_its_own_log() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [own, other] = directories.each_ref().map(|directory| directory.path());
    let [own_segment, other_segment] = [own, other].map(|directory| {
        run(directory, 1);
        fs::read(directory.join(FIRST)).unwrap()
    });
    run(own, 3);

    fs::write(own.join(FIRST), own_segment).unwrap();
    run(own, 1);
    assert!(!own.join(FIRST).exists());

    fs::write(own.join(FIRST), &other_segment).unwrap();
    run(own, 1);
    assert!(fs::read(own.join(FIRST)).is_ok_and(|bytes| bytes == other_segment));
}
