//! Format compatibility: `Replay` strings of earlier releases, and the names in replay files.
#![cfg(feature = "checker")]

use simulator::{Choices, Delay, Fault, Links, Replay};
use testkit::fixture::assert_variants;

use crate::register::{Mode, campaign, test};

/// What the example `chain_replication` of release 01e0c4d9 printed.
const MINIMIZED: &str = "seed=0 faults=disk-failure options=0 clients=3 turns=6 choices=\
    0cbadb0101030501010101012886310201010108105e5f010101010101010101010101030301010101010101030103";

/// How that release printed a replay with all of its faults and options, and known choices.
const COMPLETE: &str = "seed=7 faults=loss,duplicate,reorder,delay,partition,one-way,partial,crash,\
    torn,slow-disk,disk-failure,pause,clock-offset,clock-drift,clock-jump options=63 clients=3 \
    turns=6 choices=01010103b2040100ffffffffffffffff";

#[test]
fn replay_strings_keep_their_meaning() {
    for line in [MINIMIZED, COMPLETE] {
        assert_eq!(line.parse::<Replay>().unwrap().to_string(), line);
    }

    let (_, choices) = COMPLETE.split_once("choices=").unwrap();
    let choices: Vec<_> = choices.parse::<Choices>().unwrap().iter().collect();
    assert_eq!(choices, [0, 0, 0, 1, 300, 0, u64::MAX]);
}

/// Only the build that wrote a replay must repeat its run, but every later one shows a run.
#[test]
fn replay_string_of_earlier_release_is_shown() {
    let test = test(campaign(&[Mode::Correct], "disk-failure"));
    let (report, diagram) = test.replay(&MINIMIZED.parse().unwrap()).unwrap();
    assert!(report.failure.is_none(), "{report}");
    assert!(diagram.text().contains("Done"), "{}", diagram.text());
}

#[test]
fn variants_keep_their_names() {
    assert_variants::<Delay>("constant uniform exponential long-tail mixture");
    assert_variants::<Links>("fifo reordering");
    assert_variants::<Fault>(
        "loss duplicate reorder delay partition one-way partial crash torn slow-disk disk-failure
         pause clock-offset clock-drift clock-jump lost-disk late-duplicate unordered-resume slow-step
         bandwidth triggered outage",
    );
}
