//! Error messages of `concord ctl` when no node is running.

use std::fs;
use std::net::TcpListener;

use crate::common::{concord, temp_dir};

#[test]
fn connection_failure_suggests_server_flag() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    drop(listener);
    let output = concord(&temp_dir("ctl-nobody"), &["ctl", "status", "--server", &address]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.err.contains(&address) && output.err.contains("--server"), "{output:?}");
}

#[test]
fn rescue_rejects_multi_node_directory() {
    let dir = temp_dir("ctl-rescue");
    fs::create_dir_all(dir.join("data/1")).expect("a directory");
    fs::write(dir.join("data/1/identity"), "").expect("a file");
    let output = concord(&dir, &["ctl", "rescue", "data"]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.err.contains("such as data/1"), "{output:?}");
}
