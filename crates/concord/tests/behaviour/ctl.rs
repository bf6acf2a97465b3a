//! `concord ctl`: its error messages when no node is running, and its standard input.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::MAIN_SEPARATOR;
use std::process::{Command, Stdio};

use crate::common::{CONCORD, concord, temp_dir};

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
    assert!(output.err.contains(&format!("such as data{MAIN_SEPARATOR}1")), "{output:?}");
}

#[test]
fn restore_reads_redirected_file_but_no_pipe() {
    let dir = temp_dir("ctl-restore");
    let command = |arguments: &[&str]| {
        let mut command = Command::new(CONCORD);
        command.args(arguments).current_dir(&dir);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    };

    // The node exits when its standard input closes, also after a failed assertion.
    let mut node = command(&["serve", "--port", "0", "--until-eof"]).spawn().expect("a node");
    let mut line = String::new();
    BufReader::new(node.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
    let address = line.split_whitespace().last().expect("an address");
    testkit::sockets::wait("a backup", || {
        concord(&dir, &["ctl", "backup", "backup", "--server", address]).code == 0
    });

    let restore = ["ctl", "restore", "-", "--server", address];
    let mut piped = command(&restore).spawn().expect("the binary runs");
    let backup = fs::read(dir.join("backup")).expect("the backup");
    // The command may have exited already.
    let _ = piped.stdin.take().expect("a pipe").write_all(&backup);
    let output = piped.wait_with_output().expect("its output");
    assert!(String::from_utf8_lossy(&output.stderr).contains("not a regular file"), "{output:?}");

    let file = File::open(dir.join("backup")).expect("the backup");
    let output = command(&restore).stdin(file).output().expect("the binary runs");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "-: 0 keys\n", "{output:?}");
    node.wait_with_output().expect("its exit");
}
