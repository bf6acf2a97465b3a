//! `concord explore` with its default configurations, which need an optimised build, and its HTML
//! report in a browser.

use std::collections::BTreeSet;

use crate::common::browser::{browser, run_script, run_script_narrow};
use crate::common::{concord, temp_dir};

fn text(value: &serde_json::Value) -> &str {
    value.as_str().expect("a string")
}

/// The name of the test that kills a mutant, without its module path.
fn test_of_mutant(protocol: &str, mutant: &str) -> String {
    let file = match protocol {
        "raft" => include_str!("../../../raft-core/tests/mutants.toml"),
        "paxos" => include_str!("../../../paxos-core/tests/mutants.toml"),
        _ => panic!("the model checker should detect every bug of {protocol}"),
    };
    let mutants: toml::Table = file.parse().expect("valid TOML");
    let path = mutants[mutant]["test"].as_str().expect("a test");
    let (_, name) = path.rsplit_once("::").expect("a module path");
    name.to_owned()
}

#[test]
fn default_configurations_hold_with_full_coverage() {
    let output = concord(&temp_dir("explore-all"), &["explore", "--json"]);
    assert_eq!(output.code, 0, "{output:?}");
    let rows = output.json();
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
fn injected_bugs_are_detected_or_explained() {
    let output = concord(&temp_dir("explore-weaken"), &["explore", "--weaken", "--json"]);
    assert_eq!(output.code, 0, "{output:?}");
    let rows = output.json();
    let unexplained =
        rows.iter().filter(|row| row["steps"].is_null() && row["unnoticed"].is_null());
    assert_eq!(unexplained.count(), 0, "{output:?}");

    // The reason for an undetected bug must name the test that catches its mutant.
    for row in rows.iter().filter(|row| row["steps"].is_null()) {
        let test = test_of_mutant(text(&row["protocol"]), text(&row["weakness"]));
        assert!(text(&row["unnoticed"]).contains(&format!("`{test}`")), "{test}: {row}");
    }

    let detected = rows.iter().filter(|row| !row["steps"].is_null());
    let detected: BTreeSet<&str> = detected.filter_map(|row| row["weakness"].as_str()).collect();
    assert_eq!((rows.len(), detected.len()), (35, 30), "{detected:?}");
    let page = include_str!("../../docs/explore.md");
    assert!(page.contains("injects 35 bugs") && page.contains(" 30 are detected"));
}

/// Steps through the trace with clicks and keys, and records the page after each.
const INTERACTION_SCRIPT: &str = r#"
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
fn report_steps_through_counterexample_and_alternatives() {
    let dir = temp_dir("explore-page");
    let arguments = ["explore", "--weaken", "votes-twice-in-a-term", "--report", "run.html"];
    let output = concord(&dir, &arguments);
    assert_eq!(output.code, 1, "{output:?}");
    let page = std::fs::read_to_string(dir.join("run.html")).expect("an HTML report");
    assert!(!page.contains("http:") && !page.contains("https:") && !page.contains("src="));

    let Some(browser) = browser() else {
        println!("browser absent: the report of concord explore was not tested");
        return;
    };
    let found = run_script(browser, &dir, &page, INTERACTION_SCRIPT, &[]);

    // The page opens at the violation, and offers the alternatives to each step.
    assert!(text(&found["first"]["text"]).contains("is the leader in term 1"), "{found}");
    assert!(text(&found["first"]["text"]).contains("step 10"), "{found}");
    assert_eq!(found["first"]["isAlone"], false, "{found}");
    assert!(
        text(&found["first"]["others"]).contains("Other steps that were possible here"),
        "{found}"
    );
    assert!(text(&found["start"]["others"]).contains("timeout"), "{found}");

    // The table of nodes follows the selected step.
    let leaders = found["rows"].as_array().expect("rows").iter();
    assert_eq!(leaders.filter(|row| text(row).contains("the leader, term 1")).count(), 2);
    let followers = found["startRows"].as_array().expect("rows").iter();
    assert_eq!(followers.filter(|row| text(row).contains("a follower, term 0")).count(), 2);
    assert!(text(&found["steps"][0]).starts_with("  1.  "), "{found}");
    assert_eq!(found["inside"], true);

    // A phone in dark mode.
    let flags = ["--blink-settings=preferredColorScheme=0"];
    let found = run_script_narrow(browser, &dir, &page, INTERACTION_SCRIPT, 390, &flags);
    assert_eq!(found["inside"], true, "nothing is wider than the screen");
    assert_eq!(found["ground"], "rgb(21, 24, 28)");
}
