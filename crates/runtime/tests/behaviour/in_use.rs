//! A node whose files another program has open, on the real file system of Windows.

use std::fs::{self, File};
use std::os::windows::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::mpsc::{self, Receiver};

use crate::common::{Step, Store};
use runtime::{Config, Notice, Runtime};
use testkit::sockets::{WAIT_MAX, listen, wait};
use transport::{Context, Input, NodeId};

const SEGMENT_BYTES: u32 = 1 << 16;

/// The share modes of `CreateFile` without `FILE_SHARE_DELETE`: nothing, reads, and also writes.
const SHARE_MODES: [u32; 3] = [0, 1, 3];
const SHARE_WRITES: u32 = SHARE_MODES[2];

/// Stores a checkpoint for each request, which fills most of a segment.
fn step(input: Input<Store>, cx: &mut Context<'_, Store>) {
    if let Input::Request(_) = input {
        let keep_from = cx.last_token().next();
        cx.checkpoint("x".repeat(SEGMENT_BYTES as usize * 3 / 4), keep_from);
        cx.emit(());
    }
}

struct Node {
    runtime: Runtime<Store>,
    events: Receiver<()>,
    notices: Receiver<Notice>,
}

impl Node {
    fn start(directory: &Path, on_notice: impl Fn(&Notice) + Send + 'static) -> Self {
        let (notice_sender, notices) = mpsc::channel();
        let config = Config::new("test", NodeId(1), directory, listen());
        let config = config.segment_bytes(SEGMENT_BYTES).on_notice(move |notice| {
            on_notice(&notice);
            let _ = notice_sender.send(notice);
        });

        let (sender, events) = mpsc::channel();
        let runtime =
            Runtime::start(config, &(step as Step), move |()| _ = sender.send(())).unwrap();
        Self { runtime, events, notices }
    }

    fn write(&self) {
        self.runtime.request(String::new()).unwrap();
        self.events.recv_timeout(WAIT_MAX).unwrap();
    }

    fn await_warning(&self, file: &str) {
        let mut notices = std::iter::from_fn(|| self.notices.recv_timeout(WAIT_MAX).ok());
        assert!(notices.any(|notice| names(&notice, file)));
    }
}

fn names(notice: &Notice, file: &str) -> bool {
    matches!(notice, Notice::Warning(it) if it.kind == "file-in-use" && it.message.contains(file))
}

fn hold(path: &Path, share_mode: u32) -> File {
    File::options().read(true).share_mode(share_mode).open(path).unwrap()
}

#[test]
fn held_segment_is_freed_after_its_release() {
    let directory = tempfile::tempdir().unwrap();
    let node = Node::start(directory.path(), |_| {});
    let first = directory.path().join(format!("{:020}.log", 1));
    let holder = hold(&first, SHARE_WRITES);

    (0..4).for_each(|_| node.write());
    assert!(first.exists());
    drop(holder);
    wait("the removal", || !first.exists());
    assert_eq!(node.runtime.stop(), Ok(()));
}

#[test]
fn node_waits_for_held_spare_and_warns() {
    for share_mode in SHARE_MODES {
        let directory = tempfile::tempdir().unwrap();
        let node = Node::start(directory.path(), |_| {});
        let spare = directory.path().join("spare");
        fs::write(&spare, "").unwrap();
        let holder = hold(&spare, share_mode);

        node.write();
        node.runtime.request(String::new()).unwrap();
        node.await_warning("`spare`");
        assert!(node.events.try_recv().is_err() && !node.runtime.is_disk_full());

        drop(holder);
        node.events.recv_timeout(WAIT_MAX).unwrap();
        assert_eq!(node.runtime.stop(), Ok(()));
    }
}

#[test]
fn start_waits_for_held_identity() {
    for share_mode in SHARE_MODES {
        let directory = tempfile::tempdir().unwrap();
        Node::start(directory.path(), |_| {}).write();

        let holder =
            std::cell::Cell::new(Some(hold(&directory.path().join("identity"), share_mode)));
        let node = Node::start(directory.path(), move |notice| {
            if names(notice, "`identity`") {
                holder.take();
            }
        });
        node.await_warning("`identity`");
        node.write();
    }
}
