//! Checks that the guides show the code, the report and the picture of their examples.
//!
//! `cargo xtask golden` redraws the picture.
#![cfg(feature = "checker")]

#[path = "../../examples/chain_replication/chain.rs"]
mod chain;
#[path = "../../examples/chain_replication/description.rs"]
mod description;

use std::fs;

use expect_test::expect_file;
use simulator::diagram::space_time::Excerpt;

const PICTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/stale-read.svg");

#[test]
fn own_protocol_guide_follows_its_example() {
    let configs = description::configs(true);
    let test = description::test(&configs);
    let replay = test.minimize(&test.simulate(0..300).unwrap().failure.unwrap());
    assert!(description::STALE_READ.parse() == Ok(replay.clone()), "it is now {replay}");

    let (report, mut diagram) = test.replay(&replay).unwrap();
    let chapters = [
        ("all faults healed", "n2 has crashed before its fsync, and restarted"),
        ("returns 2", "A read at n1 returns 2"),
        ("returns 0", "A later read at n2 returns 0"),
    ];
    for (text, title) in chapters {
        let event = diagram.find(None, &|event| event.text() == text).unwrap();
        diagram.chapter(event, title, "");
    }
    let svg = diagram.svg(&Excerpt { chapters: &[0, 1, 2], ..Excerpt::default() }).unwrap();
    expect_file![PICTURE].assert_eq(&svg);

    let guide = include_str!("../../docs/own-protocol.md");
    assert!(guide.contains(&report.to_string()), "{report}");
    assert_quotes(
        guide,
        concat!(
            include_str!("../../examples/chain_replication/description.rs"),
            include_str!("../../examples/chain_replication/main.rs"),
        ),
    );
}

#[test]
fn existing_library_guide_quotes_its_example() {
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../../benches/src/bin/simulate_raft_rs");
    let files = fs::read_dir(example).unwrap().map(|file| fs::read_to_string(file?.path()));
    let mut source: String = files.map(Result::unwrap).collect();
    source += include_str!("../../examples/convergence/gossip.rs");
    assert_quotes(include_str!("../../docs/existing-library.md"), &source);
}

fn assert_quotes(guide: &str, source: &str) {
    let words = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
    let example = words(source);
    for block in guide.split("```rust,ignore").skip(1) {
        let (code, _) = block.split_once("```").unwrap();
        assert!(example.contains(&words(code)), "not in the example: {code}");
    }
}
