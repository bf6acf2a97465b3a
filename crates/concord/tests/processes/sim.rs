//! `concord sim`: its output, its files and its determinism.

use std::io::{BufRead, BufReader};

use crate::common::{concord, folder};

const PROTOCOLS: [&str; 5] = ["raft", "paxos", "strong", "eventual", "snapshot"];

#[test]
fn a_campaign_of_every_protocol_under_every_fault_holds_and_counts_what_it_delivered() {
    let here = folder("campaign");
    let ran = concord(&here, &["sim", "--protocol", "core", "--seeds", "60", "--json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let objects = ran.json();
    let names: Vec<_> = objects.iter().map(|object| &object["protocol"]).collect();
    assert_eq!(names, PROTOCOLS, "one object per protocol");
    for object in &objects {
        assert_eq!(object["nodes"], 5);
        assert_eq!(object["seeds"], 60);
        assert!(object["operations"]["ok"].as_u64() > Some(2_000), "{object}");
        let faults = object["faults"].as_object().expect("a map").len();
        let left_out = object["left_out_faults"].as_array().expect("a list").len();
        let loses_disks = ["paxos", "strong"].iter().any(|name| object["protocol"] == *name);
        let all = if loses_disks { 16 } else { 15 };
        assert_eq!(faults + left_out, all, "every fault was delivered: {object}");
        assert_eq!(object["violations"].as_array().map(Vec::len), Some(0));
        assert_eq!(object["trace_hash"].as_str().map(str::len), Some(16));
        for field in ["events", "events_per_second", "virtual_seconds"] {
            assert!(object[field].as_f64() > Some(0.0), "{field}: {object}");
        }
    }
}

#[test]
fn what_a_protocol_assumes_not_to_happen_is_left_out_and_named() {
    let here = folder("left-out");
    // Of a list for all protocols each takes what may happen to it.
    let all = ["sim", "--seeds", "2", "--faults", "crash,torn"];
    let ran = concord(&here, &all);
    assert!([0, 3].contains(&ran.code), "{ran:?}");
    assert!(ran.out.contains("left out: torn"), "{}", ran.out);
    // Of what was asked for nothing is left: that is no success.
    let torn = ["sim", "--seeds", "40", "--faults", "torn"];
    let ran = concord(&here, &torn);
    assert_eq!(ran.code, 3, "{ran:?}");
    assert!(ran.out.contains("tested nothing"), "{}", ran.out);
    let alone = concord(&here, &["sim", "--protocol", "snapshot", "--faults", "torn"]);
    assert_eq!(alone.code, 2, "{alone:?}");
    assert!(alone.err.contains("torn is not for snapshot"), "{alone:?}");
}

#[test]
fn nodes_return_from_lost_disks_and_refuse_where_one_had_the_only_copy() {
    let here = folder("lost-disk");
    let run = |protocol| {
        let arguments = ["sim", "--protocol", protocol, "--faults", "crash,lost-disk"];
        let cluster = ["--nodes", "3", "--seeds", "60", "--json"];
        concord(&here, &[arguments, cluster].concat())
    };
    for protocol in ["paxos", "strong"] {
        let ran = run(protocol);
        assert_eq!(ran.code, 0, "{ran:?}");
        let object = &ran.json()[0];
        assert!(object["faults"]["lost-disk"].as_u64() > Some(60), "{object}");
        // In some seeds a single node decides.
        let refused = &object["situations"]["return refused"];
        assert!(refused.as_u64() > Some(0), "{object}");
    }
    let ran = run("raft");
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("lost-disk is not for raft"), "{ran:?}");
}

#[test]
fn a_client_that_asks_for_the_decision_in_a_loop_is_counted() {
    let here = folder("loop");
    let arguments = ["sim", "--protocol", "paxos", "--seeds", "40", "--json"];
    let ran = concord(&here, &arguments);
    assert_eq!(ran.code, 0, "{ran:?}");
    let object = &ran.json()[0];
    let questions = &object["situations"]["question in a loop"];
    assert!(questions.as_u64() > Some(40), "{object}");
}

#[test]
fn the_list_tells_what_each_protocol_promises_and_how_that_is_checked() {
    let ran = concord(&folder("list"), &["sim", "--list"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let others = ["redis", "counter", "causal", "set", "mv-register", "map", "clocks", "groups"];
    let protocols = [&PROTOCOLS[..], &others].concat();
    for protocol in &protocols {
        assert!(ran.out.contains(&format!("{protocol}: ")), "{}", ran.out);
    }
    assert_eq!(ran.out.matches("guarantees: ").count(), protocols.len());
    assert_eq!(ran.out.matches("checked:  ").count(), protocols.len());
}

#[test]
fn clusters_of_every_small_size_hold() {
    let here = folder("sizes");
    for nodes in ["1", "2", "3", "4", "7"] {
        let ran = concord(&here, &["sim", "--seeds", "12", "--nodes", nodes, "--faults", "crash"]);
        assert_eq!(ran.code, 0, "{nodes} nodes: {ran:?}");
    }
}

#[test]
fn the_same_seed_gives_the_same_hash_on_one_core_and_on_all() {
    let here = folder("hash");
    let hashes = |cores: &str, seeds: &str| -> Vec<String> {
        let ran = std::process::Command::new(crate::common::CONCORD)
            .args(["sim", "--protocol", "core", "--json", "--seeds", seeds])
            .env("RAYON_NUM_THREADS", cores)
            .current_dir(&here)
            .output()
            .expect("the binary runs");
        let text = String::from_utf8(ran.stdout).expect("text");
        let hash = |line: &str| -> String {
            let object: serde_json::Value = serde_json::from_str(line).expect("an object");
            object["trace_hash"].as_str().expect("a hash").to_owned()
        };
        text.lines().map(hash).collect()
    };
    let one = hashes("1", "16");
    assert_eq!(one.len(), PROTOCOLS.len());
    assert_eq!(hashes("0", "16"), one, "0: as many as there are");
    let longer = hashes("0", "17");
    assert!(longer.iter().zip(&one).all(|(a, b)| a != b), "{longer:?}");
}

// The same value in debug and release builds, and on every platform. It changes only with the
// protocol, the clients or the simulator: then this line changes with them, on purpose.
#[test]
fn golden_hashes_of_one_seed() {
    let here = folder("golden");
    let ran = concord(&here, &["sim", "--protocol", "core", "--seed", "7", "--json"]);
    let objects = ran.json();
    let hashes: Vec<_> = objects.iter().map(|object| &object["trace_hash"]).collect();
    assert_eq!(hashes, GOLDEN_SEED_7, "{PROTOCOLS:?}");
}

const GOLDEN_SEED_7: [&str; 5] = [
    "a92df429a54e041f",
    "ce48632c3fcbbe9e",
    "a53865a36fc4aea0",
    "a9c03269e119bfa6",
    "b5e86f8f224f515c",
];

#[test]
fn without_faults_no_operation_is_left_unknown() {
    let here = folder("calm");
    let ran = concord(
        &here,
        &["sim", "--protocol", "core", "--seeds", "5", "--faults", "none", "--json"],
    );
    assert_eq!(ran.code, 0, "{ran:?}");
    let objects = ran.json();
    for object in &objects {
        let faults = object["faults"].as_object().map(serde_json::Map::len);
        assert_eq!(faults, Some(0), "{object}");
        assert_eq!(object["operations"]["unknown"], 0, "{object}");
    }
    let object = &objects[0];
    // At most 200 while faults could happen, and 3 a client after. A client that asks a follower, or
    // a leader during one of the operator's transfers, may give up: that operation failed for certain.
    let count = |field: &str| object["operations"][field].as_u64().expect("a number");
    assert!((850..=1_075).contains(&count("ok")), "{object}");
    assert!(count("failed") < count("ok") / 20, "{object}");
}

// Swarm testing switches a fault on weakly in some seeds: in one seed it may not happen at all.
#[test]
fn a_seed_alone_has_the_verdict_it_has_in_a_campaign() {
    let here = folder("alone");
    for seed in 0..40 {
        let ran =
            concord(&here, &["sim", "--protocol", "core", "--json", "--seed", &seed.to_string()]);
        assert_eq!(ran.code, 0, "seed {seed}: {ran:?}");
    }
}

#[test]
fn a_fault_asked_for_by_name_that_never_happens_is_not_success() {
    let here = folder("silent");
    // After so few messages some seed has repeated none, at the lowest of the rates.
    let codes: Vec<i32> = (0..12)
        .map(|seed| {
            let seed = seed.to_string();
            let ran = concord(
                &here,
                &[
                    "sim",
                    "--protocol",
                    "core",
                    "--seed",
                    &seed,
                    "--ops",
                    "1",
                    "--faults",
                    "duplicate",
                ],
            );
            ran.code
        })
        .collect();
    assert!(codes.contains(&0) && codes.contains(&3), "{codes:?}");
    assert!(codes.iter().all(|code| [0, 3].contains(code)), "{codes:?}");
}

#[test]
fn a_reader_that_has_seen_enough_is_no_error() {
    let mut child = std::process::Command::new(crate::common::CONCORD)
        .args(["sim", "--seeds", "2"])
        .stdout(std::process::Stdio::piped())
        .spawn()
        .expect("the binary runs");
    drop(child.stdout.take());
    assert_eq!(child.wait().expect("an exit code").code(), Some(0));
}

#[test]
fn the_default_output_fits_one_screen_and_counters_need_a_flag() {
    let here = folder("table");
    let ran = concord(&here, &["sim", "--seeds", "20"]);
    let lines: Vec<&str> = ran.out.lines().collect();
    assert!(
        lines.len() <= 24 && lines.iter().all(|line| line.chars().count() <= 80),
        "{}",
        ran.out
    );
    assert!(lines[0].starts_with("Simulating 13 protocols on 5 nodes"), "{}", ran.out);
    assert_eq!(lines.iter().filter(|line| line.ends_with(" holds")).count(), 13, "{}", ran.out);
    for part in
        ["linearizable", "not linearizable, by design", "260 runs, no violation", "--weaken"]
    {
        assert!(ran.out.contains(part), "{part}: {}", ran.out);
    }
    assert!(!ran.out.contains('\u{1b}'), "colours without a terminal");
    assert_eq!(ran.err, "", "progress without a terminal");

    let verbose = concord(&here, &["sim", "--protocol", "paxos", "--seeds", "20", "--verbose"]);
    for part in ["client operations", "faults delivered", "trace hash"] {
        assert!(verbose.out.contains(part) && !ran.out.contains(part), "{part}: {}", verbose.out);
    }
}

#[test]
fn an_injected_bug_is_found_minimized_and_replayed() {
    let here = folder("weaken");
    let names = concord(&here, &["sim", "--weaken"]);
    assert!(names.code == 0 && names.out.contains("votes-twice-in-a-term"), "{names:?}");

    let ran =
        concord(&here, &["sim", "--weaken", "votes-twice-in-a-term", "--artefact", "bug.json"]);
    assert_eq!(ran.code, 1, "{ran:?}");
    for part in ["Disabled safety check", "Minimized seed", "concord replay bug.json"] {
        assert!(ran.out.contains(part), "{part}: {}", ran.out);
    }

    // The file names the bug, so the replay injects it again.
    let replayed = concord(&here, &["replay", "bug.json"]);
    assert_eq!(replayed.code, 1, "{replayed:?}");
    assert!(replayed.out.starts_with("Injected bug: votes-twice-in-a-term"), "{}", replayed.out);
    assert!(replayed.out.contains("The same run as recorded"), "{}", replayed.out);
}

#[test]
fn clocks_and_groups_hold_on_clusters_of_every_small_size() {
    let here = folder("clocks-groups");
    for protocol in ["clocks", "groups"] {
        for nodes in ["1", "2", "3", "9"] {
            let ran =
                concord(&here, &["sim", "--protocol", protocol, "--seeds", "8", "--nodes", nodes]);
            assert_eq!(ran.code, 0, "{protocol}, {nodes} nodes: {ran:?}");
        }
    }
}

#[test]
fn each_result_is_printed_as_soon_as_its_protocol_is_done() {
    for (lines, arguments) in [(4, &["--seeds", "100"][..]), (1, &["--seeds", "100", "--json"])] {
        let mut child = std::process::Command::new(crate::common::CONCORD)
            .arg("sim")
            .args(arguments)
            .stdout(std::process::Stdio::piped())
            .spawn()
            .expect("the binary runs");
        let out = child.stdout.take().expect("a pipe");
        let printed = BufReader::new(out).lines().take(lines);
        let last = printed.last().expect("a line").expect("text");
        assert!(last.contains("raft"), "{last}");
        // Four protocols are left.
        assert_eq!(child.try_wait().expect("a child"), None, "it has ended");
        child.kill().expect("a child");
        child.wait().expect("an exit code");
    }
}

#[test]
fn a_history_is_written_and_holds_when_checked() {
    let here = folder("history");
    for (protocol, model) in [("raft", "kv"), ("strong", "kv"), ("paxos", "cas-register")] {
        let file = format!("{protocol}.jsonl");
        let arguments = ["sim", "--protocol", protocol, "--seed", "3", "--history"];
        let ran = concord(&here, &[&arguments[..], &[&file]].concat());
        assert_eq!(ran.code, 0, "{ran:?}");
        let checked = concord(&here, &["check", &file, "--model", model, "--json"]);
        assert_eq!(checked.code, 0, "{protocol}: {checked:?}");
        assert_eq!(checked.json()[0]["verdict"], "holds");
        assert!(checked.json()[0]["operations"].as_u64() > Some(10));
    }
    for protocol in ["eventual", "snapshot"] {
        let arguments = ["sim", "--protocol", protocol, "--seed", "3"];
        let ran = concord(&here, &[&arguments[..], &["--history", "none"]].concat());
        assert_eq!(ran.code, 2, "{protocol}: {ran:?}");
        assert!(ran.err.contains("no such history"), "{protocol}: {ran:?}");
    }
}

#[test]
fn usage_errors_exit_with_2_and_say_what_is_wrong() {
    let here = folder("usage");
    for (arguments, hint) in [
        (&["sim", "--faults", "crush"][..], "crash"),
        (&["sim", "--nodes", "0"], "1..=64"),
        (&["sim", "--nodes", "65"], "1..=64"),
        (&["sim", "--seeds", "0"], "--seeds"),
        (&["sim", "--seed", "1", "--seeds", "2"], "cannot be used with"),
        (&["sim", "--history", "x", "--seed", "1"], "--protocol"),
        (&["sim", "--artefact", "x"], "--protocol"),
        (&["sim", "--protocol", "raft", "--history", "x"], "--seed"),
        (&["sim", "--seed", "18446744073709551615"], "--seed"),
        (&["sim", "--seeds", "9000000000000000000"], "--seeds"),
        (&["sim", "--protocol", "zab"], "raft"),
        (&["sim", "--nodes", "1", "--faults", "loss"], "loss"),
        (
            &["sim", "--protocol", "raft", "--seed", "1", "--history", "no/such/folder"],
            "no/such/folder",
        ),
        (&["sim", "--weaken", "dance"], "concord sim --weaken"),
        (&["sim", "--weaken", "votes-twice-in-a-term", "--protocol", "paxos"], "belongs to raft"),
        (&["dance"], "dance"),
        (&[], "Usage"),
    ] {
        let ran = concord(&here, arguments);
        assert_eq!(ran.code, 2, "{arguments:?}: {ran:?}");
        assert!(ran.err.contains(hint), "{arguments:?}: {}", ran.err);
    }
}

#[test]
fn every_command_has_help_with_an_example() {
    let here = folder("help");
    for command in
        [&["--help"][..], &["sim", "--help"], &["check", "--help"], &["replay", "--help"]]
    {
        let ran = concord(&here, command);
        assert_eq!(ran.code, 0, "{command:?}");
        assert!(ran.out.contains("Example"), "{command:?}: {}", ran.out);
        assert!(ran.out.contains("Exit codes"), "{command:?}: {}", ran.out);
    }
}

/// The result of a campaign without what depends on time, or on the order of the seeds.
fn timeless(mut object: serde_json::Value) -> serde_json::Value {
    let object_ref = object.as_object_mut().expect("an object");
    for field in ["events_per_second", "trace_hash", "missing_shards", "artefacts", "artefact"] {
        object_ref.remove(field);
    }
    object
}

#[test]
fn merged_shards_equal_one_run_and_a_missing_one_is_named() {
    let here = folder("shards");
    let whole = concord(&here, &["sim", "--seeds", "12", "--json"]);
    let mut files = Vec::new();
    for number in 1..=4 {
        let share = format!("{number}/4");
        let ran = concord(&here, &["sim", "--seeds", "12", "--json", "--shard", &share]);
        assert!(ran.code != 2, "{ran:?}");
        files.push(format!("{number}.json"));
        std::fs::write(here.join(&files[number - 1]), ran.out).expect("a file");
    }
    // In another order, and one of them twice.
    let files: Vec<&str> = [2, 0, 3, 1, 0].map(|at| &*files[at]).to_vec();
    let merged = concord(&here, &[&["merge", "--json"], &files[..]].concat());
    assert_eq!(merged.code, whole.code, "{}", merged.err);
    let [merged, whole] =
        [merged, whole].map(|ran| -> Vec<_> { ran.json().into_iter().map(timeless).collect() });
    assert_eq!(merged, whole);

    let some = concord(&here, &[&["merge"], &files[..3]].concat());
    assert!(some.code == 3 && some.out.contains("missing shards: 2\n"), "{some:?}");
    let other = "sim --seeds 13 --json --shard 2/4 --protocol paxos";
    let other: Vec<&str> = other.split(' ').collect();
    std::fs::write(here.join("other.json"), concord(&here, &other).out).expect("a file");
    let mixed = concord(&here, &["merge", files[0], "other.json"]);
    assert!(mixed.code == 2 && mixed.err.contains("other.json: line 1"), "{mixed:?}");
}
