//! The answers that operators ask for, as databases document them.

use super::plan;
use crate::common::{concord, folder};

const THREE: &str = "[nodes]\nn1 = {}\nn2 = {}\nn3 = {}\n";

const CENTRES: &str = "[nodes]\na1 = { zone = 'a' }\na2 = { zone = 'a' }\na3 = { zone = 'a' }\n\
    b1 = { zone = 'b' }\nb2 = { zone = 'b' }\nb3 = { zone = 'b' }\n";

/// The output of this plan without flags, which must succeed.
fn answer(text: &str) -> String {
    let ran = plan(text, &[]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    ran.out
}

#[track_caller]
fn says(out: &str, lines: &[&str]) {
    for line in lines {
        let line = format!("\n  {line}\n");
        assert!(out.contains(&line), "{line}{out}");
    }
}

/// R + W > N for fresh reads, and W - 1 for writes that are kept.
#[test]
fn one_may_read_old_values_and_lose_a_write_and_quorum_may_not() {
    let out = answer(&format!(
        "{THREE}[[candidate]]\nname = 'ONE'\nprotocol = 'partial'\nr = 1\nw = 1\n\
         [[candidate]]\nname = 'QUORUM'\nr = 2\nw = 2\n"
    ));
    let (one, quorum) = out.split_once("\nQUORUM\n").expect("two candidates");
    says(
        one,
        &[
            "fresh reads: no",
            "keeps an acknowledged write through 0 failures",
            "answers reads and writes after 2 failures",
        ],
    );
    let quorum = format!("\n{quorum}");
    says(
        &quorum,
        &[
            "fresh reads: yes, unless the clocks of writers disagree",
            "keeps an acknowledged write through 1 failure",
            "answers reads and writes after 1 failure",
        ],
    );
    let ran = plan(
        &format!("{THREE}[[candidate]]\nname = 'ONE'\nprotocol = 'partial'\nr = 1\nw = 1\n"),
        &["--all"],
    );
    assert!(!ran.out.contains("read-your-writes"), "{}", ran.out);
}

#[test]
fn a_cut_between_two_centres_is_told_by_their_names_on_one_screen() {
    let out = answer(&format!(
        "{CENTRES}[[candidate]]\nname = 'QUORUM'\nconstruction = 'majority'\n\
         [[candidate]]\nname = 'write EACH, read LOCAL'\nreads = 'choose(2, a1, a2, a3) + choose(2, b1, b2, b3)'\n"
    ));
    says(
        &out,
        &[
            "no link between a and b: reads and writes in neither",
            "no link between a and b: reads in both, writes in neither",
            "answers reads and writes after 2 failures, not after the loss of a zone",
        ],
    );
    assert!(out.lines().count() <= 20, "{out}");
    assert!(out.lines().all(|line| line.chars().count() <= 80), "{out}");
}

#[test]
fn local_quorums_are_fresh_within_a_centre_and_go_on_alone() {
    let local = "choose(2, a1, a2, a3) + choose(2, b1, b2, b3)";
    let out = answer(&format!(
        "{CENTRES}[[candidate]]\nname = 'LOCAL_QUORUM'\nprotocol = 'partial'\nreads = '{local}'\nwrites = '{local}'\n"
    ));
    says(
        &out,
        &[
            "fresh reads: within a zone; writes of other zones arrive later",
            "keeps an acknowledged write through 1 failure, not after the loss of a zone",
            "answers reads and writes in each zone after 1 failure there",
            "no link between a and b: reads and writes in both",
        ],
    );
    // One node to read: even within a zone a read can miss a write.
    let out = answer(&format!(
        "{CENTRES}[[candidate]]\nname = 'ONE'\nprotocol = 'partial'\nreads = 'a1 + a2 + a3 + b1 + b2 + b3'\n\
         writes = '{local}'\n"
    ));
    says(&out, &["fresh reads: no"]);
    // Counts name no zone: the first to answer may be anywhere.
    let nodes = "[nodes]\na = { zone = 'a' }\nb = { zone = 'b' }\nc = { zone = 'c' }\n";
    let out = answer(&format!(
        "{nodes}[[candidate]]\nname = 'ONE'\nprotocol = 'partial'\nr = 1\nw = 1\n"
    ));
    says(
        &out,
        &["fresh reads: no", "answers reads and writes after 2 failures, or the loss of 2 zones"],
    );
}

/// Six copies in three zones, of which four acknowledge a write and three are read.
#[test]
fn a_zone_and_a_node_may_fail_for_reads_and_a_zone_for_writes() {
    let nodes = "[nodes]\na1 = { zone = 'a' }\na2 = { zone = 'a' }\nb1 = { zone = 'b' }\nb2 = { zone = 'b' }\n\
        c1 = { zone = 'c' }\nc2 = { zone = 'c' }\n";
    let out = answer(&format!("{nodes}[[candidate]]\nname = 'six'\nr = 3\nw = 4\n"));
    says(
        &out,
        &[
            "keeps an acknowledged write through 3 failures, or the loss of a zone",
            "answers reads after 3 failures, or the loss of a zone and a node",
            "answers writes after 2 failures, or the loss of a zone",
            "any one zone cut off: reads and writes everywhere else",
        ],
    );
}

/// Flexible Paxos: a small replication quorum stores commands through more failures while the leader lives.
#[test]
fn a_small_replication_quorum_is_not_dominated_by_a_majority() {
    let text = "[nodes]\nn1 = {}\nn2 = {}\nn3 = {}\nn4 = {}\nn5 = {}\n\
        [[candidate]]\nname = 'majority'\nprotocol = 'leader'\n\
        [[candidate]]\nname = 'two'\nprotocol = 'leader'\nw = 2\n";
    let out = answer(text);
    says(&out, &["while its leader lives, stores writes after 3 failures"]);
    assert!(!out.contains("dominated"), "{out}");
}

/// Without times, a smaller quorum may be the faster one: a hierarchy of nine needs four, a majority five.
#[test]
fn unknown_latencies_dominate_nothing() {
    let nodes: String = (1..=9).map(|node| format!("n{node} = {{}}\n")).collect();
    let candidates = "[[candidate]]\nname = 'majority'\nconstruction = 'majority'\n\
        [[candidate]]\nname = 'groups'\nconstruction = 'hierarchical'\nfan_out = 3\n\
        [[candidate]]\nname = 'wasteful'\nr = 5\nw = 6\n";
    let out = answer(&format!("[nodes]\n{nodes}[partitions]\nshapes = 'none'\n{candidates}"));
    let (others, wasteful) = out.split_once("\nwasteful\n").expect("three candidates");
    assert!(!others.contains("dominated"), "{out}");
    assert!(wasteful.contains("dominated by majority"), "{out}");
}

const REGIONS: &str = "[nodes]\neast1 = { zone = 'us-east' }\neast2 = { zone = 'us-east' }\n\
    central1 = { zone = 'us-central' }\ncentral2 = { zone = 'us-central' }\nwest1 = { zone = 'us-west' }\n\
    [partitions]\nshapes = 'none'\n[staleness]\neach = { constant_ms = 0.25 }\n\
    [[candidate]]\nname = 'survive a region'\nprotocol = 'lease'\nleader = 'east1'\n";

#[test]
fn latencies_are_told_for_the_clients_of_each_region() {
    let delays = "[zones]\nus-east = { delay_ms = { us-central = 15, us-west = 32 } }\n\
        us-central = { delay_ms = { us-west = 20 } }\n";
    let out = answer(&format!("{REGIONS}{delays}"));
    says(
        &out,
        &[
            "from us-east: reads 0.5 ms, writes 31 ms",
            "from us-central: reads 30.5 ms, writes 61 ms; stale reads 0.5 ms",
        ],
    );
    let home = answer(&format!("{REGIONS}{delays}[workload]\nclients = {{ us-east = 1 }}\n"));
    says(&home, &["from us-east: reads 0.5 ms, writes 31 ms"]);
    assert!(!home.contains("from us-central"), "{home}");
    // The same table as round trips.
    let trips = "[zones]\nus-east = { round_trip_ms = { us-central = 30, us-west = 64 } }\n\
        us-central = { round_trip_ms = { us-west = 40 } }\n";
    assert_eq!(answer(&format!("{REGIONS}{trips}")), out);
    let elsewhere =
        plan(&format!("{REGIONS}{delays}[workload]\nclients = {{ us-eats = 1 }}\n"), &[]);
    assert_eq!(elsewhere.code, 2, "{elsewhere:?}");
    let told = "no node is in this zone (did you mean `us-east`?)";
    assert!(elsewhere.err.contains(told), "{}", elsewhere.err);
}

#[test]
fn delays_between_zones_are_enough_for_latencies() {
    let text = "[nodes]\neast = { zone = 'east' }\nwest = { zone = 'west' }\n\
        [zones]\neast = { delay_ms = { west = 32 } }\n[partitions]\nshapes = 'none'\n\
        [[candidate]]\nname = 'all'\nprotocol = 'write-all'\n";
    says(&answer(text), &["reads 0 ms, writes 64 ms"]);
    let said = format!("{text}[staleness]\neach = {{ constant_ms = 0 }}\n");
    says(&answer(&said), &["reads 0 ms, writes 64 ms"]);
}

/// The table of every consensus store.
#[test]
fn a_number_of_nodes_is_a_majority_and_several_are_a_table() {
    let here = folder("plan-sizes");
    let ran = concord(&here, &["plan", "--n", "5"]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    says(&ran.out, &["answers reads and writes after 2 failures"]);
    let ran = concord(&here, &["plan", "--n", "2,3,4,5,6,7"]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    let survived = ran.out.lines().skip(1).take(6).map(|line| {
        let mut words = line.split_whitespace().rev().skip(1);
        words.next().unwrap_or_default().to_owned()
    });
    let survived: Vec<String> = survived.collect();
    assert_eq!(survived, ["0", "1", "1", "2", "2", "3"], "{}", ran.out);
}

/// Flexible Paxos: a row of the grid elects, one node of each row replicates.
#[test]
fn rows_of_a_grid_may_elect_in_paxos() {
    let nodes = "[nodes]\na1 = {}\na2 = {}\nb1 = {}\nb2 = {}\n";
    let out = answer(&format!(
        "{nodes}[[candidate]]\nname = 'grid'\nprotocol = 'leader'\nreads = 'a1*a2 + b1*b2'\n"
    ));
    says(&out, &["fresh reads: yes", "answers reads and writes after 1 failure"]);
    assert!(out.contains("Paxos allows that"), "{out}");
}

#[test]
fn an_expression_is_written_as_on_a_whiteboard() {
    let here = folder("plan-whiteboard");
    let asked = |text: &str| concord(&here, &["plan", "--expr", text]);
    for text in ["majority(a, b, c)", "2 of (a, b, c)", "2 of ('a:1', \"b:1\", c)"] {
        let ran = asked(text);
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
        says(&ran.out, &["answers reads and writes after 1 failure"]);
    }
    let weight = asked("2*a + b + c");
    assert_eq!(weight.code, 2, "{weight:?}");
    assert!(weight.err.contains("2 of (a, b, c)"), "{}", weight.err);
    assert_eq!(asked("1*2 + 3").code, 0);
    let and = asked("a & b");
    assert!(and.err.contains("choose(2, a, b, c)"), "{}", and.err);
}

/// Kafka, three replicas, `min.insync.replicas` 2, `acks=all`: with two failures it still answers reads.
#[test]
fn replicas_in_sync_go_on_reading_after_two_failures() {
    let out = answer(&format!(
        "{THREE}[staleness]\neach = {{ constant_ms = 1 }}\n\
         [[candidate]]\nname = 'topic'\nprotocol = 'in-sync'\nw = 2\n"
    ));
    says(
        &out,
        &[
            "keeps an acknowledged write through 1 failure",
            "answers reads after 2 failures",
            "answers writes after 1 failure",
            "reads 2 ms, writes 4 ms",
        ],
    );
    let ran =
        plan(&format!("{THREE}[[candidate]]\nname = 'topic'\nprotocol = 'in-sync'\nr = 2\n"), &[]);
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("takes no `r`"), "{}", ran.err);
}

/// Kafka's setting implies this protocol, and is rejected with any other.
#[test]
fn the_fewest_replicas_in_sync_need_no_protocol() {
    let topic = |lines: &str| format!("{THREE}[[candidate]]\nname = 'topic'\n{lines}\n");
    let answers = [
        "keeps an acknowledged write through 1 failure",
        "answers reads after 2 failures",
        "answers writes after 1 failure",
    ];
    says(&answer(&topic("min_insync_replicas = 2")), &answers);
    for (lines, told) in [
        ("protocol = 'leader'\nmin_insync_replicas = 2", "write protocol = \"in-sync\""),
        ("min_insync_replicas = 2\nw = 2", "set only one of them"),
        ("min.insync.replicas = 2", "did you mean `min_insync_replicas`?"),
        ("min_insync_replicas = 4", "an integer from 1 to 3"),
    ] {
        let ran = plan(&topic(lines), &[]);
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.err.contains(told), "{told}\n{}", ran.err);
    }
}

/// MongoDB with an arbiter: one data node and the arbiter elect a primary, and a majority write waits for both data nodes.
#[test]
fn an_arbiter_elects_and_stores_nothing() {
    let text = "[nodes]\narbiter = {}\nprimary = {}\nsecondary = {}\n[[candidate]]\nname = 'w: majority'\n\
         protocol = 'leader'\nreads = 'majority(primary, secondary, arbiter)'\nwrites = 'primary*secondary'\n";
    let out = answer(text);
    says(
        &out,
        &[
            "fresh reads: yes",
            "keeps an acknowledged write through 1 failure",
            "answers reads after 1 failure",
            "answers writes after 0 failures: they need primary and secondary",
        ],
    );
    assert!(out.contains("note: arbiter belongs to no write quorum"), "{out}");
    let object = &plan(text, &["--json"]).json()[0];
    assert_eq!(object["leader"], "primary", "the arbiter stands first");
    // A request for shapes is answered with the reason for their absence.
    let shapes = answer(&format!("{text}[partitions]\nshapes = ['bridge']\n"));
    assert!(shapes.contains("note: partitions are "), "{shapes}");
}

/// A database that survives a zone has three voters at home, and a non-voting replica in each other region.
#[test]
fn learners_bring_old_reads_near_and_survive_nothing() {
    let nodes = "[nodes]\na1 = { zone = 'us' }\na2 = { zone = 'us' }\na3 = { zone = 'us' }\nb1 = { zone = 'eu' }\n\
         [zones]\nus = { round_trip_ms = { eu = 80 } }\n[staleness]\neach = { constant_ms = 0.5 }\n";
    let led =
        |lines: &str| format!("{nodes}[[candidate]]\nname = 'x'\nprotocol = 'lease'\n{lines}\n");
    let out = answer(&led("learners = ['b1']"));
    says(
        &out,
        &[
            "keeps an acknowledged write through 1 failure, not after the loss of a zone",
            "answers reads and writes after 1 failure, not after the loss of a zone",
            "from us: reads 1 ms, writes 2 ms",
            "from eu: reads 81 ms, writes 82 ms; stale reads 1 ms",
            "learners (b1) never vote: they do not help writes through failures",
        ],
    );
    for (lines, told) in [
        ("learners = ['b2']", "there is no node"),
        ("learners = ['b1']\nnodes = ['a1', 'b1']", "b1 belongs to a quorum"),
        ("learners = ['a1', 'a2', 'a3', 'b1']", "no node is left that can lead"),
    ] {
        let ran = plan(&led(lines), &[]);
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.err.contains(told), "{told}\n{}", ran.err);
    }
    let ran = plan(&format!("{nodes}[[candidate]]\nname = 'x'\nr = 2\nlearners = ['b1']\n"), &[]);
    assert!(ran.err.contains("has no leader"), "{}", ran.err);
}

/// Two replicas in each of two regions and a witness in a third: a region may fail, and nobody reads from the witness.
#[test]
fn a_witness_votes_and_answers_no_reads() {
    let text = "[nodes]\nw = { zone = 'c' }\na1 = { zone = 'a' }\na2 = { zone = 'a' }\nb1 = { zone = 'b' }\n\
         b2 = { zone = 'b' }\n[zones]\na = { round_trip_ms = { b = 12, c = 16 } }\n\
         b = { round_trip_ms = { c = 22 } }\n[[candidate]]\nname = 'x'\nprotocol = 'lease'\n";
    says(
        &answer(&format!("{text}witnesses = ['w']\n")),
        &[
            "answers reads and writes after 2 failures, or the loss of a zone",
            "from a: reads 0 ms, writes 12 ms",
            "from b: reads 12 ms, writes 24 ms; stale reads 0 ms",
            "from c: reads 16 ms, writes 28 ms",
        ],
    );
    // The matrix of partitions would let it lead.
    let all = plan(&format!("{text}witnesses = ['w']\n"), &["--json"]).json();
    assert!(all[0].get("partitions").is_none(), "{}", all[0]);
    for (lines, told) in [
        ("witnesses = ['w']\nleader = 'w'", "a witness never leads"),
        ("witnesses = ['w', 'b1', 'b2']", "none of them can lead"),
        ("witnesses = ['w']\nnodes = ['a1', 'a2', 'b1']", "w belongs to no quorum"),
    ] {
        let ran = plan(&format!("{text}{lines}\n"), &[]);
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.err.contains(told), "{told}\n{}", ran.err);
    }
}

/// Of two sites, the one with most of the votes is too much to lose.
#[test]
fn the_zone_that_must_not_be_lost_is_named() {
    let nodes = "[nodes]\na1 = { zone = 'near' }\na2 = { zone = 'near' }\nb1 = { zone = 'far' }\nb2 = { zone = 'far' }\n";
    let out = answer(&format!(
        "{nodes}[[candidate]]\nname = 'x'\nprotocol = 'leader'\nconstruction = 'weighted'\n\
         weights = {{ a1 = 2, a2 = 2, b1 = 1, b2 = 1 }}\n"
    ));
    says(
        &out,
        &[
            "answers reads and writes after 1 failure, not after the loss of near",
            "no link between near and far: reads and writes only in near",
        ],
    );
    // A node without a weight has no vote.
    let out = answer(&format!(
        "{THREE}[[candidate]]\nname = 'x'\nprotocol = 'leader'\nconstruction = 'weighted'\n\
         weights = {{ n1 = 2, n2 = 1, n3 = 0 }}\n"
    ));
    says(&out, &["answers reads and writes after 0 failures: they need n1"]);
}

/// Five servers and three replicas: the second failure stops some of the ranges.
#[test]
fn more_servers_than_replicas_lose_the_quorum_of_some_range() {
    let here = folder("plan-servers");
    let asked = |flags: &str| {
        let flags = flags.split_whitespace();
        let all: Vec<&str> = ["plan", "--n", "3"].into_iter().chain(flags).collect();
        concord(&here, &all)
    };
    let ran = asked("--servers 5 --ranges 1000");
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    says(
        &ran.out,
        &[
            "2 of 5 servers down: 30 % of the ranges have no quorum",
            "some of 1000 ranges has none: above 99.99 % likely",
        ],
    );
    let ran = asked("--servers 5 --down 1");
    says(&ran.out, &["1 of 5 servers down: every range has its quorum"]);
    let lost = &asked("--servers 9 --ranges 2 --json").json()[0]["lost_ranges"];
    // Two servers share 7 of the 84 places of a range. In groups of three, 9 of 36 pairs share a group.
    let near = |key: &str, expected: f64| {
        let found = lost[key].as_f64().expect("a number");
        assert!((found - expected).abs() < 1e-12, "{key}: {found}");
    };
    near("share", 7.0 / 84.0);
    near("some", 1.0 - (77.0_f64 / 84.0).powi(2));
    near("some_in_groups", 0.25);
    let section = format!(
        "{THREE}[servers]\ncount = 9\nranges = 2\n[[candidate]]\nname = 'x'\nprotocol = 'leader'\n"
    );
    assert_eq!(plan(&section, &["--json"]).json()[0]["lost_ranges"], *lost);
    for (flags, told) in [
        ("--servers 2", "expected 3 to 100000"),
        ("--servers 5 --down 6", "6 of 5 servers"),
        ("--servers 5 --ranges 0", "at least 1 range"),
    ] {
        let ran = asked(flags);
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.err.contains(told), "{}", ran.err);
    }
    let zones = section.replace(
        "n1 = {}\nn2 = {}\nn3 = {}",
        "n1 = { zone = 'a' }\nn2 = { zone = 'b' }\nn3 = { zone = 'c' }",
    );
    let ran = plan(&zones, &[]);
    assert!(ran.err.contains("leave out the zones"), "{}", ran.err);
}
