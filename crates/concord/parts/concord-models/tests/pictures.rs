//! Checks that the pictures in the READMEs and guides of the libraries are up to date.
//!
//! `cargo xtask golden` rewrites them.
//! `docs/scenario.svg` is for git hosts. Relative paths do not work in rustdoc, so
//! `docs/scenario.rustdoc` defines the same link as a data URL.

use std::path::Path;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use concord_models::lessons::Lesson;
use expect_test::expect_file;
use simulator::diagram::space_time::Excerpt;

fn check(lesson: Lesson, excerpt: &Excerpt<'_>, crates: &[&str]) {
    let svg = lesson.play().expect("the scenario runs").svg(excerpt).expect("the chapters exist");
    crates.iter().for_each(|name| check_files(name, "scenario", &svg));
}

/// Checks both files of a picture. Their stem is also the label of the link.
fn check_files(crate_name: &str, stem: &str, svg: &str) {
    assert!(svg.len() < 12 << 10, "{} bytes", svg.len());
    let link = format!("[{stem}]: data:image/svg+xml;base64,{}\n", BASE64_STANDARD.encode(svg));

    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(crate_name).join("docs");
    for (extension, text) in [("svg", svg), ("rustdoc", &link)] {
        expect_file![docs.join(stem).with_extension(extension)].assert_eq(text);
    }
}

#[test]
fn lost_leader_picture_is_up_to_date() {
    let omitted = &["Heartbeat", "AppendReply", "PreVote", "PreVoteGranted", "PreVoteDenied"];
    let excerpt = Excerpt { skipped: 1, chapters: &[1, 3, 5], omitted };
    check(Lesson::LostLeader, &excerpt, &["raft-core"]);
}

#[test]
fn paxos_picture_is_up_to_date() {
    let excerpt = Excerpt { chapters: &[2, 4, 5], ..Excerpt::default() };
    check(Lesson::Paxos, &excerpt, &["paxos-core"]);
}

#[test]
fn snapshot_picture_is_up_to_date() {
    let excerpt = Excerpt { chapters: &[1, 2, 5], ..Excerpt::default() };
    check(Lesson::Snapshot, &excerpt, &["snapshot"]);
}

#[test]
fn siblings_picture_is_up_to_date() {
    let excerpt = Excerpt { skipped: 0, chapters: &[2, 3, 5], omitted: &["digest"] };
    check(Lesson::Eventual, &excerpt, &["consistency", "clocks"]);
}

/// The simulator's own test `guide` draws this picture.
#[test]
fn stale_read_link_is_up_to_date() {
    let svg = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../simulator/docs/stale-read.svg");
    check_files("simulator", "stale-read", &std::fs::read_to_string(svg).unwrap());
}
