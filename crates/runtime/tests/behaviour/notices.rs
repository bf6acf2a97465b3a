//! Where notices go. The node runs in a child process, whose standard error the test reads.

use std::process::Command;
use std::sync::mpsc;

use crate::common::{Step, Store};
use runtime::{Config, Runtime};
use testkit::sockets::{WAIT_MAX, listen};
use transport::{Context, Input, NodeId, Warning};

const MODE: &str = "NOTICES_TEST_MODE";

fn warn_at_start(input: Input<Store>, cx: &mut Context<'_, Store>) {
    if matches!(input, Input::Start) {
        cx.warn(Warning::new("test", "the roof leaks"));
        cx.emit(());
    }
}

fn run_node(has_handler: bool) {
    let directory = tempfile::tempdir().unwrap();
    let config = Config::new("test", NodeId(1), directory.path(), listen());
    let config = if has_handler { config.on_notice(drop) } else { config };
    let (sender, events) = mpsc::channel();
    let handler = move |()| _ = sender.send(());
    let node = Runtime::<Store>::start(config, &(warn_at_start as Step), handler).unwrap();
    events.recv_timeout(WAIT_MAX).unwrap();
    node.stop().unwrap();
}

#[test]
fn warnings_reach_standard_error_only_without_handler() {
    if let Ok(mode) = std::env::var(MODE) {
        return run_node(mode == "handler");
    }

    for (mode, expected) in [("default", "warning: the roof leaks\n"), ("handler", "")] {
        let output = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "notices::warnings_reach_standard_error_only_without_handler"])
            .env(MODE, mode)
            .output()
            .unwrap();
        assert!(output.status.success());
        assert_eq!(String::from_utf8_lossy(&output.stderr), expected);
    }
}
