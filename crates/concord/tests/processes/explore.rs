//! `concord explore` with its default configurations, which need an optimised build, and its HTML
//! report in a browser.

use std::collections::BTreeSet;

use crate::common::browser::{browser, look, look_narrow};
use crate::common::{concord, folder};

#[test]
fn the_default_runs_hold_and_reach_what_they_are_for() {
    let ran = concord(&folder("explore-all"), &["explore", "--json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let rows = ran.json();
    assert_eq!(rows.len(), 4);
    for row in &rows {
        assert_eq!(row["verdict"], "holds", "{row}");
        let runs = row["runs"].as_array().expect("runs");
        assert!(runs.len() > 1, "{row}");
        for run in runs {
            let reached = run["reached"].as_object().expect("values by name");
            assert!(reached.values().all(|value| value.as_u64() > Some(0)), "{run}");
        }
    }
}

#[test]
fn the_default_runs_notice_every_missing_guard_but_those_with_a_reason() {
    let ran = concord(&folder("explore-weaken"), &["explore", "--weaken", "--json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let rows = ran.json();
    let unexplained =
        rows.iter().filter(|row| row["steps"].is_null() && row["unnoticed"].is_null());
    assert_eq!(unexplained.count(), 0, "{ran:?}");
    let mutants = [
        ("raft", include_str!("../../../raft-core/tests/mutants.toml")),
        ("paxos", include_str!("../../../paxos-core/tests/mutants.toml")),
    ];
    for row in rows.iter().filter(|row| row["steps"].is_null()) {
        let text = |field: &str| row[field].as_str().expect("a text").to_owned();
        let (_, file) = mutants.iter().find(|(name, _)| *name == text("protocol")).expect("a file");
        let (_, mutant) =
            file.split_once(&format!("\n[{}]\n", text("weakness"))).expect("a mutant");
        let reason = text("unnoticed");
        let test = reason.split('`').nth(1).expect("the name of a test");
        let mutant = mutant.split("\n[").next().expect("its text");
        assert!(mutant.contains(&format!("::{test}\"")), "{row}");
    }
    let noticed = rows.iter().filter(|row| !row["steps"].is_null());
    let noticed: BTreeSet<&str> = noticed.filter_map(|row| row["weakness"].as_str()).collect();
    assert_eq!((rows.len(), noticed.len()), (35, 30), "{noticed:?}");
    let page = include_str!("../../docs/explore.md");
    assert!(page.contains("injects 35 bugs") && page.contains(" 30 are detected"));
}

/// Clicks and keys, and the page after each.
const HANDS: &str = r#"
  const node = (id) => document.getElementById(id);
  const see = () => ({ now: run.view.now, text: node("now").textContent, others: node("others").innerText, isAlone: node("others").hidden });
  found.first = see();
  found.steps = [...node("log").children].map((line) => line.textContent);
  found.rows = [...node("nodes").rows].map((row) => row.textContent);
  node("back").click();
  found.back = see();
  node("picture").dispatchEvent(new KeyboardEvent("keydown", { key: "Home", bubbles: true, cancelable: true }));
  found.start = see();
  found.startRows = [...node("nodes").rows].map((row) => row.textContent);
  found.inside = document.documentElement.scrollWidth <= document.documentElement.clientWidth;
  found.ground = getComputedStyle(document.body).backgroundColor;
"#;

#[test]
fn one_steps_through_a_disaster_and_sees_what_else_could_have_happened() {
    let here = folder("explore-page");
    let words = ["explore", "--weaken", "votes-twice-in-a-term", "--report", "run.html"];
    let ran = concord(&here, &words);
    assert_eq!(ran.code, 1, "{ran:?}");
    let page = std::fs::read_to_string(here.join("run.html")).expect("a page");
    assert!(!page.contains("http:") && !page.contains("https:") && !page.contains("src="));
    let Some(browser) = browser() else {
        println!("browser absent: the page of concord explore --report stays unopened");
        return;
    };
    let found = look(browser, &here, &page, HANDS, &[]);
    let text = |value: &serde_json::Value| value.as_str().expect("a text").to_owned();
    assert!(text(&found["first"]["text"]).contains("is the leader in term 1"), "{found}");
    assert!(text(&found["first"]["text"]).contains("step 10"), "{found}");
    assert_eq!(found["first"]["isAlone"], false, "{found}");
    assert!(
        text(&found["first"]["others"]).contains("Other steps that were possible here"),
        "{found}"
    );
    assert!(text(&found["start"]["others"]).contains("wakes: its timer ran out"), "{found}");
    let leaders = found["rows"].as_array().expect("rows").iter();
    assert_eq!(leaders.filter(|row| text(row).contains("the leader, term 1")).count(), 2);
    let followers = found["startRows"].as_array().expect("rows").iter();
    assert_eq!(followers.filter(|row| text(row).contains("a follower, term 0")).count(), 2);
    assert!(text(&found["steps"][0]).starts_with("  1.  "), "{found}");
    assert_eq!(found["inside"], true);
    let flags = ["--blink-settings=preferredColorScheme=0"];
    let found = look_narrow(browser, &here, &page, HANDS, 390, &flags);
    assert_eq!(found["inside"], true, "nothing is wider than the screen");
    assert_eq!(found["ground"], "rgb(21, 24, 28)");
}
