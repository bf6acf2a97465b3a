//! Browser tests of `concord sim --report`, in headless Chromium.

use std::path::Path;

use crate::common::browser::{browser, run_script, run_script_narrow};
use crate::common::{concord, temp_dir};
use serde_json::json;

/// Steps through the run and applies filters, and records the page after each action.
const INTERACTION_SCRIPT: &str = r#"
  const node = (id) => document.getElementById(id);
  const see = () => { run.draw(); return { ...picture.dataset, now: run.view.now, text: node("now").textContent }; };
  const press = (key) => node("picture").dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true }));
  const at = (x, y) => { const box = node("picture").getBoundingClientRect(); return { clientX: box.left + x, clientY: box.top + y, bubbles: true, pointerId: 1 }; };
  found.first = see();
  node("next").click();
  found.next = see();
  press("ArrowLeft");
  found.back = see();
  press("n"); press("n");
  found.news = see();
  press("0");
  found.whole = see();
  press("End");
  found.end = see();
  found.rows = [...node("nodes").rows].map((row) => row.textContent);
  found.log = node("log").children.length;
  found.current = node("log").querySelector("[aria-current]").textContent;
  // Without a node its lane and all its messages are hidden.
  const [chip, other] = node("by-node").children;
  chip.click();
  press("0");
  found.fewer = see();
  other.dispatchEvent(new MouseEvent("click", { shiftKey: true, bubbles: true }));
  found.alone = see();
  node("by-node").lastChild.click();
  const kinds = node("by-message").children;
  kinds[0].dispatchEvent(new MouseEvent("click", { shiftKey: true, bubbles: true }));
  found.kind = [kinds[0].textContent, see()];
  node("by-message").lastChild.click();
  // A click on an arrow's end goes there.
  press("Home"); press("n");
  const arrow = run.moments.find((moment) => moment.kind === 0 && moment.from !== moment.node);
  run.go(arrow.place); press("Home"); run.draw();
  found.inside = document.documentElement.scrollWidth <= document.documentElement.clientWidth;
  node("place").value = 5; node("place").dispatchEvent(new Event("input"));
  found.slid = see();
  found.dark = matchMedia("(prefers-color-scheme: dark)").matches;
  found.ground = getComputedStyle(document.body).backgroundColor;
  const start = performance.now();
  for (let turn = 0; turn < 5; turn++) run.draw();
  found.millis = (performance.now() - start) / 5;
"#;

fn page(dir: &Path, flags: &[&str]) -> String {
    let output = concord(dir, &[&["sim", "--report", "run.html"][..], flags].concat());
    assert_eq!(output.code, 0, "{output:?}");
    std::fs::read_to_string(dir.join("run.html")).expect("an HTML report")
}

fn number(found: &serde_json::Value, field: &str) -> u64 {
    let value = &found[field];
    value.as_u64().or_else(|| value.as_str()?.parse().ok()).expect("a number")
}

const SMALL: [&str; 10] =
    ["--protocol", "raft", "--seed", "7", "--nodes", "3", "--ops", "6", "--faults", "crash,loss"];

#[test]
fn report_supports_stepping_and_filtering() {
    let dir = temp_dir("run-page");
    let page = page(&dir, &SMALL);
    assert!(!page.contains("http:") && !page.contains("https:") && !page.contains("src="));
    let Some(browser) = browser() else {
        println!("browser absent: the report of concord sim was not tested");
        return;
    };

    let found = run_script(browser, &dir, &page, INTERACTION_SCRIPT, &[]);
    assert_eq!((number(&found["first"], "lanes"), found["inside"].as_bool()), (3, Some(true)));
    assert!(number(&found["next"], "now") > number(&found["first"], "now"));
    assert_eq!(found["back"]["now"], found["first"]["now"]);
    assert!(number(&found["news"], "now") > number(&found["next"], "now"));
    let all = number(&found["whole"], "arrows");
    assert!(all > number(&found["first"], "arrows"));
    assert_eq!(number(&found["end"], "now") + 1, number(&found["end"], "moments"));

    let rows = found["rows"].as_array().expect("rows");
    assert!(rows.len() == 3 && rows.iter().any(|row| row.to_string().contains("the leader")));
    assert!(found["log"].as_u64().is_some_and(|lines| lines > 20), "{found}");

    assert_eq!(number(&found["fewer"], "lanes"), 2);
    let fewer = number(&found["fewer"], "arrows");
    assert!(0 < fewer && fewer < all);
    assert_eq!((number(&found["alone"], "lanes"), number(&found["alone"], "arrows")), (1, 0));
    let kind = &found["kind"];
    let count = kind[0].as_str().and_then(|text| text.split(' ').nth(1)).expect("a count");
    let count: u64 = count.replace(',', "").parse().expect("a number");
    assert!(number(&kind[1], "arrows") <= count && count < all + 1);

    assert_eq!(found["slid"]["now"], 5);
    assert_eq!(found["ground"], "rgb(252, 252, 250)");
    println!("{} arrows drawn in {} ms", all, found["millis"]);
}

#[test]
fn report_fits_phone_in_dark_mode() {
    let dir = temp_dir("run-narrow");
    let page = page(&dir, &["--scenario", "lost-leader"]);
    let Some(browser) = browser() else { return };
    let flags = ["--blink-settings=preferredColorScheme=0"];
    let found = run_script_narrow(browser, &dir, &page, INTERACTION_SCRIPT, 390, &flags);
    assert_eq!(found["inside"], true, "nothing is wider than the screen");
    assert_eq!((&found["dark"], &found["ground"]), (&json!(true), &json!("rgb(21, 24, 28)")));
}

#[test]
fn long_run_is_truncated_with_notice() {
    let dir = temp_dir("run-long");
    // With faults, the length of the run would depend on how long this seed has a leader.
    let flags =
        ["--protocol", "raft", "--seed", "5", "--nodes", "7", "--ops", "6000", "--faults", "none"];
    let page = page(&dir, &flags);
    assert!(page.len() < 6 << 20, "{} bytes", page.len());

    let Some(browser) = browser() else { return };
    let script = r#"
      found.omitted = document.getElementById("omitted").textContent;
      document.getElementById("whole").click();
      run.draw();
      const start = performance.now();
      run.step(1); run.draw();
      found.millis = performance.now() - start;
      found.moments = run.moments.length;
    "#;
    let found = run_script(browser, &dir, &page, script, &[]);
    assert_eq!(found["moments"], 20_000);
    assert!(found["omitted"].as_str().is_some_and(|text| text.contains("after these")), "{found}");
    println!("a step through 20,000 moments takes {} ms", found["millis"]);
}

/// Records the chapter and the state at which the report opens.
const OPENED: &str = r#"
  const node = (id) => document.getElementById(id);
  const all = (from, selector) => [...from.querySelectorAll(selector)];
  const see = () => ({
    title: node("chapter-title").textContent, now: run.view.now, event: node("now").firstChild.textContent,
    boxes: [...node("nodes").rows].map((row) => all(row, ".cell b").map((text) => {
      const cell = text.parentElement.classList;
      return text.textContent + (cell.contains("pending") ? "?" : cell.contains("commit") ? "|" : "");
    }).join(" ")),
    colours: new Set(all(node("nodes"), ".coloured:not(.pending)").map((cell) => getComputedStyle(cell).backgroundColor)).size,
    fits: document.documentElement.scrollWidth <= document.documentElement.clientWidth
      && node("nodes").parentElement.scrollWidth <= node("nodes").parentElement.clientWidth,
  });
  found.opened = see();
"#;

/// After [`OPENED`]: steps through all chapters, and plays the run.
const CHAPTERS: &str = r#"
  node("chapters").firstChild.click();
  found.chapters = [see()];
  while (node("next-chapter").getAttribute("aria-disabled") === "false" && found.chapters.length < 9) {
    node("next-chapter").click();
    found.chapters.push(see());
  }
  node("previous-chapter").click();
  found.previous = see();
  node("picture").dispatchEvent(new KeyboardEvent("keydown", { key: "]" }));
  found.byKey = see();
  // Playback runs on timers that the test fires itself.
  const timers = new Map();
  let ids = 0;
  window.setTimeout = (action) => { timers.set(++ids, action); return ids; };
  window.clearTimeout = (id) => timers.delete(id);
  const fire = () => { for (const [id, action] of [...timers]) { timers.delete(id); action(); } };
  node("chapters").firstChild.click();
  node("play").click();
  fire();
  found.playing = [node("play").textContent, run.view.now];
  node("play").click();
  fire();
  found.paused = [node("play").textContent, run.view.now];
  node("play").click();
  for (let turn = 0; turn < 1000 && timers.size > 0; turn++) fire();
  found.ended = [node("play").textContent, see().title];
"#;

/// The chapters of a scenario at a width of 500 pixels, after checks that hold for every scenario.
fn chapters(name: &str) -> Option<Vec<serde_json::Value>> {
    let dir = temp_dir(&format!("run-chapters-{name}"));
    let page = page(&dir, &["--scenario", name]);
    let found = run_script_narrow(browser()?, &dir, &page, &[OPENED, CHAPTERS].concat(), 500, &[]);
    let chapters = found["chapters"].as_array().expect("chapters");
    assert_eq!(chapters.len(), 6, "{found}");
    assert!(chapters.is_sorted_by(|a, b| number(a, "now") < number(b, "now")), "{found}");
    assert!(chapters.iter().all(|chapter| chapter["fits"] == true), "{found}");
    assert_eq!(found["opened"], chapters[0]);
    assert_eq!((&found["previous"], &found["byKey"]), (&chapters[4], &chapters[5]));
    assert_eq!(found["playing"][0], "❚❚ Pause");
    assert!(found["playing"][1].as_u64() > chapters[0]["now"].as_u64());
    assert_eq!(found["paused"], json!(["▶ Play", found["playing"][1]]));
    assert_eq!(found["ended"], json!(["▶ Play", chapters[5]["title"]]));
    Some(chapters.clone())
}

// `?` is an uncommitted entry, and `|` the commit index.
#[test]
fn raft_logs_show_terms_and_commit_index() {
    let Some(chapters) = chapters("lost-leader") else { return };
    assert_eq!(chapters[1]["boxes"], json!(["1 1|", "1 1|", "1 1| 1? 1?"]));
    assert_eq!(chapters[5]["boxes"], json!(["1 1 2 2|", "1 1 2 2|", "1 1 2 2|"]));
    assert_eq!((&chapters[1]["colours"], &chapters[5]["colours"]), (&json!(1), &json!(2)));
}

#[test]
fn paxos_scenario_shows_promises_and_accepted_values() {
    let Some(chapters) = chapters("paxos") else { return };
    assert_eq!(chapters[4]["boxes"], json!(["2.n0 7 in 2.n0", "2.n0 –", "2.n0 7 in 1.n2"]));
}

#[test]
fn snapshot_scenario_shows_balances_and_channel_state() {
    let Some(chapters) = chapters("snapshot") else { return };
    assert_eq!(chapters[5]["boxes"], json!(["110 100 30", "70 70", "120 100"]));
}

#[test]
fn eventual_scenario_shows_siblings_and_vector_clocks() {
    let Some(chapters) = chapters("eventual") else { return };
    assert_eq!(chapters[2]["boxes"][0], "[2, 0, 0] tea+jam");
    assert_eq!(chapters[2]["boxes"][2], "[1, 0, 1] tea+rye");
    assert_eq!(chapters[3]["boxes"][1], "[2, 0, 1] tea+jam tea+rye");
}

#[test]
fn raft_report_opens_at_first_election() {
    let dir = temp_dir("run-opens");
    let page = page(&dir, &SMALL);
    let Some(browser) = browser() else { return };
    let opened = &run_script(browser, &dir, &page, OPENED, &[])["opened"];
    assert!(opened["event"].as_str().is_some_and(|it| it.contains("is the leader")), "{opened}");
}

#[test]
fn client_lane_has_only_requests_and_responses() {
    let dir = temp_dir("run-responses");
    let page = page(&dir, &["--scenario", "election"]);
    let Some(browser) = browser() else { return };
    let script = "found.responses = run.moments.filter((moment) => moment.kind === 4).length;";
    assert_eq!(run_script(browser, &dir, &page, script, &[])["responses"], 2);
}

#[test]
fn eventual_report_opens_at_stale_read() {
    let dir = temp_dir("run-stale");
    let output =
        concord(&dir, &["sim", "--protocol", "eventual", "--seed", "0", "--report", "r.html"]);
    let page = std::fs::read_to_string(dir.join("r.html")).expect("an HTML report");
    let read = "at 364 ms process 4 read \"k3\" -> ok null";
    assert!(
        output.out.contains(read)
            && page.contains(&read.replace('"', "&quot;").replace('>', "&gt;"))
    );

    let Some(browser) = browser() else { return };
    let opened = &run_script(browser, &dir, &page, OPENED, &[])["opened"];
    assert_eq!(opened["title"], "2. The stale read");
    let event = opened["event"].as_str().expect("text");
    assert!(event.starts_with("n4  response") && event.ends_with(": nil"), "{event}");

    let has_write = |node: usize| opened["boxes"][node].as_str().expect("text").contains("v1");
    assert!(has_write(1) && !has_write(4), "{opened}");
}
