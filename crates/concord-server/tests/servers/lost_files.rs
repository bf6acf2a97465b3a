//! Segments of the write-ahead log that are deleted under a single server.

use std::fs;
use std::path::PathBuf;

use crate::harness::{Node, Outcome, Site, ctl, run, wait_for};

fn segments(site: &Site) -> Vec<PathBuf> {
    let paths = fs::read_dir(site.data(1)).expect("a directory").flatten().map(|it| it.path());
    let mut segments: Vec<_> = paths.filter(|it| it.extension() == Some("log".as_ref())).collect();
    segments.sort();
    segments
}

/// Starts a server with five keys, whose snapshot is longer than a segment.
fn start_compacted(site: &Site) -> Node {
    let node = site.single(&[]);
    node.wait("+OK", |node| node.request("CONFIG SET script-max-steps 50000000"));
    for key in 0..5 {
        node.wait(":4000000", |node| node.request(&format!("SETRANGE {key} 3999999 x")));
    }
    ctl(site.ports[0], &["compact"]).expect(0, &[]);
    wait_for("a second segment", || (segments(site).len() > 1).then_some(()));
    node
}

fn restart(site: &Site) -> Outcome {
    let port = site.ports[0].to_string();
    run(&["serve", "--port", &port, "--data", site.data(1).to_str().expect("UTF-8")])
}

#[test]
fn compaction_replaces_deleted_segment_of_idle_node() {
    let site = Site::new();
    let node = start_compacted(&site);
    fs::remove_file(segments(&site).iter().nth_back(1).expect("a closed segment")).expect("a file");
    node.wait("ctl backup`", Node::log);
    node.wait("the write-ahead log is complete again", Node::log);
    drop(node);
    site.single(&[]).wait(":5", |node| node.request("DBSIZE"));
}

#[test]
fn deleted_open_segment_stops_node_until_forced_recovery() {
    let site = Site::new();
    let mut node = start_compacted(&site);
    node.wait("+OK", |node| node.request("SET last x"));
    // With its lock file, the node would rewrite the log.
    fs::remove_file(site.data(1).join("lock")).expect("a file");
    fs::remove_file(segments(&site).last().expect("an open segment")).expect("a file");
    wait_for("an exit", || (!node.is_running()).then_some(()));
    assert!(node.log().contains("was deleted or moved"));

    restart(&site).expect(2, &["has lost its end", "ctl rescue"]);
    let data = site.data(1);
    run(&["ctl", "rescue", data.to_str().expect("UTF-8"), "--accept-loss"])
        .expect(0, &["lost its end"]);
    site.single(&[]).wait(":5", |node| node.request("DBSIZE"));
}

// A file with records under a segment's name makes the log wait as a full disk does.
#[test]
fn waiting_rewrite_allows_backups_before_and_after_stop() {
    const KEYS: u64 = 18;

    let site = Site::new();
    let mut node = site.single(&[]);
    node.wait("+OK", |node| node.request("CONFIG SET script-max-steps 50000000"));
    for key in 0..KEYS {
        node.wait(":4000000", |node| node.request(&format!("SETRANGE {key} 3999999 x")));
    }
    ctl(site.ports[0], &["compact"]).expect(0, &[]);

    // The rewrite has over 64 MiB, and waits for the name of its second segment.
    let data = site.data(1);
    let lost = segments(&site).pop().expect("an open segment");
    let sequence = lost.file_stem().and_then(|it| it.to_str()?.parse::<u64>().ok());
    let obstacle = data.join(format!("{:020}.log", sequence.expect("a number") + 3));
    fs::rename(&lost, &obstacle).expect("a rename");
    node.wait("belongs to another log", Node::log);

    let backup = site.path().join("backup");
    let file = backup.to_str().expect("UTF-8");
    let take_backup = || {
        assert!(fs::metadata(&backup).expect("a backup").len() > KEYS * 4_000_000);
        fs::remove_file(&backup).expect("a file");
    };
    assert!(node.request("STRLEN 0").contains(":4000000"));
    ctl(site.ports[0], &["backup", file]).expect(0, &[]);
    take_backup();

    assert_eq!(node.terminate(), Some(2));
    assert!(node.log().contains("stopped before it had saved its state"));

    fs::rename(&obstacle, &lost).expect("a rename");
    let data = data.to_str().expect("UTF-8");
    run(&["ctl", "backup", "--folder", data, file]).expect(0, &[]);
    take_backup();
    run(&["ctl", "rescue", data, "--accept-loss"]).expect(0, &[]);
    site.single(&[]).wait(&format!(":{KEYS}"), |node| node.request("DBSIZE"));
}
