//! Browser tests of `concord check --report`, in headless Chromium.
//!
//! A script appended to the report simulates user input, and stores its observations where
//! `--dump-dom` prints them. Without a browser, the tests check only the HTML text.

use std::fmt::Write as _;
use std::path::Path;

use crate::common::browser::{browser, run_script};
use crate::common::{concord, temp_dir};
use serde_json::Value;

/// Zooms, drags, hovers and presses keys, and records the page after each action.
const INTERACTION_SCRIPT: &str = r#"
  const picture = document.getElementById("picture"), tip = document.getElementById("tip");
  const detail = document.getElementById("detail");
  const see = () => { timeline.draw(); return { ...picture.dataset, left: +picture.dataset.left, right: +picture.dataset.right }; };
  const at = (x, y) => { const box = picture.getBoundingClientRect(); return { clientX: box.left + x, clientY: box.top + y, bubbles: true, cancelable: true, pointerId: 1 }; };
  const point = (kind, x, y) => picture.dispatchEvent(new PointerEvent(kind, at(x, y)));
  const press = (key) => picture.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true }));
  const click = (id) => document.getElementById(id).click();
  found.first = see();
  click("whole");
  found.whole = see();
  const middle = picture.clientWidth / 2;
  for (let turn = 0; turn < 3; turn++) picture.dispatchEvent(new WheelEvent("wheel", { ...at(middle, 60), deltaY: -400 }));
  found.closer = see();
  point("pointerdown", middle, 60); point("pointermove", middle - 120, 60); point("pointerup", middle - 120, 60);
  found.dragged = see();
  press("ArrowLeft");
  found.moved = see();
  click("jump");
  found.jumped = see();
  const core = timeline.bars.filter((bar) => bar.mark === 1);
  const seen = core.map((bar) => [bar, timeline.boxOf(bar)]).filter(([, box]) => box.x >= 92 && box.x < picture.clientWidth);
  found.core = core.length;
  const [bar, box] = seen[0];
  point("pointermove", box.x + 3, box.y + box.h / 2);
  found.tip = tip.hidden ? null : tip.textContent;
  point("pointerleave", 0, 0);
  found.tipAfter = tip.hidden;
  // The outline of the evidence has a colour that no other bar has.
  timeline.draw();
  const scale = picture.width / picture.clientWidth;
  const pixel = (x, y) => [...picture.getContext("2d").getImageData(Math.round(x * scale), Math.round(y * scale), 1, 1).data].slice(0, 3);
  found.outline = pixel(box.x + box.w / 2, box.y);
  found.dark = matchMedia("(prefers-color-scheme: dark)").matches;
  found.ground = getComputedStyle(document.body).backgroundColor;
  point("pointerdown", box.x + 3, box.y + box.h / 2); point("pointerup", box.x + 3, box.y + box.h / 2);
  found.detail = detail.textContent;
  press("Escape"); press("n");
  found.next = detail.textContent;
  press("0");
  found.all = see();
  const start = performance.now();
  for (let turn = 0; turn < 10; turn++) timeline.draw();
  found.millis = (performance.now() - start) / 10;
"#;

/// The HTML report of this history, which must be violated.
fn page(dir: &Path, name: &str, text: &str, arguments: &[&str]) -> String {
    std::fs::write(dir.join(name), text).expect("a file");
    let output = concord(dir, &[&["check", name, "--report", "page.html"], arguments].concat());
    assert_eq!(output.code, 1, "{output:?}");
    std::fs::read_to_string(dir.join("page.html")).expect("an HTML report")
}

/// A history of `operations` writes and reads on a register, with one stale read near the end.
fn stale(operations: usize) -> String {
    let mut text = String::new();
    let mut event = |process: usize, kind: &str, function: &str, value: usize| {
        let time = text.len();
        let _ = writeln!(
            text,
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value},\"time\":{time}}}"
        );
    };
    for number in 0..operations / 2 {
        let (writer, reader) = (number % 5, 5 + number % 3);
        event(writer, "invoke", "write", number);
        event(reader, "invoke", "read", 0);
        event(writer, "ok", "write", number);
        let is_stale = number == operations * 2 / 5;
        event(reader, "ok", "read", if is_stale { number - 3 } else { number });
    }
    text
}

fn count(found: &Value, field: &str) -> usize {
    let text = found[field].as_str().expect("a count");
    text.parse().expect("a number")
}

fn span(found: &Value) -> f64 {
    found["right"].as_f64().expect("a position") - found["left"].as_f64().expect("a position")
}

#[test]
fn report_supports_zoom_pan_and_tooltips() {
    let dir = temp_dir("page-works");
    let page = page(&dir, "h.jsonl", &stale(60), &["--model", "register"]);
    let Some(browser) = browser() else {
        println!("browser absent: the report of concord check was not tested");
        return;
    };
    println!("browser tested: {browser}");

    let found = run_script(browser, &dir, &page, INTERACTION_SCRIPT, &[]);
    assert_eq!(count(&found["first"], "lanes"), 8);
    assert_eq!(count(&found["first"], "bars"), 60);

    // The full view draws every bar, and zooming in draws fewer.
    assert_eq!(count(&found["whole"], "drawn"), 60);
    assert!(count(&found["closer"], "drawn") < 60, "{found}");
    assert!(span(&found["closer"]) < span(&found["whole"]) / 4.0);
    assert!(found["dragged"]["left"].as_f64() > found["closer"]["left"].as_f64());
    assert!(found["moved"]["left"].as_f64() < found["dragged"]["left"].as_f64());

    // The evidence: the read, and the writes that make it stale.
    let core = found["core"].as_u64().expect("a count");
    assert!(core >= 2);
    assert_eq!(count(&found["jumped"], "marked") as u64, core);
    assert!(count(&found["jumped"], "numbered") > 0, "the longest order is drawn");
    let tip = found["tip"].as_str().expect("a tooltip");
    assert!(tip.contains("part of the evidence") && tip.contains("line "), "{tip}");
    assert_eq!(found["tipAfter"], true);
    assert_eq!(found["detail"].as_str(), Some(tip));
    assert!(
        found["next"].as_str().is_some_and(|next| next.contains("line 1 to line 3")),
        "{found}"
    );
    assert_eq!(count(&found["all"], "drawn"), 60);

    // The evidence has a red outline on a light background.
    assert_eq!(found["outline"], serde_json::json!([192, 37, 27]));
    assert_eq!(
        (found["dark"].as_bool(), found["ground"].as_str()),
        (Some(false), Some("rgb(252, 252, 250)"))
    );
}

#[test]
fn report_follows_dark_mode_preference() {
    let dir = temp_dir("page-dark");
    let page = page(&dir, "h.jsonl", &stale(20), &["--model", "register"]);
    let Some(browser) = browser() else { return };
    let found = run_script(
        browser,
        &dir,
        &page,
        INTERACTION_SCRIPT,
        &["--blink-settings=preferredColorScheme=0"],
    );
    assert_eq!(
        (found["dark"].as_bool(), found["ground"].as_str()),
        (Some(true), Some("rgb(21, 24, 28)"))
    );
    assert_eq!(found["outline"], serde_json::json!([255, 107, 94]));
}

#[test]
fn large_report_draws_only_visible_operations() {
    let dir = temp_dir("page-large");
    let page = page(&dir, "h.jsonl", &stale(10_000), &["--model", "register"]);
    let Some(browser) = browser() else { return };
    let found = run_script(browser, &dir, &page, INTERACTION_SCRIPT, &[]);
    assert_eq!(count(&found["whole"], "bars"), 10_000);
    assert_eq!(count(&found["whole"], "drawn"), 10_000);
    assert!(count(&found["jumped"], "drawn") < 400, "{found}");
    println!("10,000 operations drawn in {} ms", found["millis"]);
}

// A value that contains `</script>` must not end the script.
#[test]
fn markup_in_values_is_escaped() {
    let dir = temp_dir("page-markup");
    let evil = "</script><script>document.title='taken'</script><img src=x onerror=alert(1)>";
    let text = stale(10).replace("\"value\":0,", &format!("\"value\":\"{evil}\","));
    let text = text.replace("\"value\":1,", &format!("\"value\":\"{evil}1\","));
    let page = page(&dir, "h.jsonl", &text, &["--model", "register"]);
    assert!(!page.contains(evil));

    let Some(browser) = browser() else { return };
    let found = run_script(browser, &dir, &page, INTERACTION_SCRIPT, &[]);
    assert!(
        found["next"].as_str().is_some_and(|next| next.contains("</script><script>")),
        "{found}"
    );
    let dom = std::fs::read_to_string(dir.join("dom.html")).expect("the DOM dump");
    assert!(dom.contains("<title>violated: h.jsonl</title>") && !dom.contains("<img"));
}

#[test]
fn report_loads_no_external_resources() {
    let dir = temp_dir("page-network");
    let page = page(&dir, "h.jsonl", &stale(10), &["--model", "register"]);
    assert!(!page.contains("http:") && !page.contains("https:") && !page.contains("src="));
    assert!(page.contains("default-src 'none'"));
}

#[test]
fn initial_view_includes_distant_evidence() {
    let dir = temp_dir("page-wide");
    // The read at the end sees a value that was replaced thousands of events before.
    let text = stale(4_000).replace("\"value\":1597,", "\"value\":2,");
    let page = page(&dir, "h.jsonl", &text, &["--model", "register"]);
    let picture = page.find("<canvas").expect("a picture");
    assert!(picture < page.find("<section>").expect("a string"), "the picture comes first");

    let Some(browser) = browser() else { return };
    let found = run_script(browser, &dir, &page, INTERACTION_SCRIPT, &[]);
    assert_eq!(count(&found["first"], "marked") as u64, found["core"], "{found}");
    assert!(count(&found["first"], "drawn") < 100, "{found}");
    assert_eq!(count(&found["whole"], "drawn"), 4_000);
}

#[test]
fn report_shows_faults_and_node_names() {
    let dir = temp_dir("page-faults");
    let text = r#"{"process":0,"type":"invoke","f":"write","value":1,"node":"n1"}
{"process":0,"type":"ok","f":"write","value":1,"node":"n1"}
{"process":"nemesis","type":"info","f":"start-partition","value":"<b>n2</b>"}
{"process":0,"type":"invoke","f":"write","value":2,"node":"n1"}
{"process":0,"type":"ok","f":"write","value":2,"node":"n1"}
{"process":1,"type":"invoke","f":"read","value":null,"node":"n2"}
{"process":1,"type":"ok","f":"read","value":1,"node":"n2"}
{"process":"nemesis","type":"info","f":"stop-partition","value":null}
{"process":1,"type":"invoke","f":"read","value":null,"node":"n1"}
{"process":1,"type":"ok","f":"read","value":2,"node":"n1"}
"#;
    let page = page(&dir, "h.jsonl", text, &["--model", "register"]);
    assert!(page.contains("Faults during the evidence: partition &lt;b&gt;n2&lt;/b&gt;</p>"));

    let Some(browser) = browser() else { return };
    let script = r#"
      timeline.draw();
      found.faults = picture.dataset.faults;
      found.details = timeline.bars.map(() => {
        picture.dispatchEvent(new KeyboardEvent("keydown", { key: "n" }));
        const text = document.getElementById("detail").textContent;
        return [/at node (\w+)/.exec(text)[1], text.includes("during a fault (line 3: start-partition")];
      });
    "#;
    let found = run_script(browser, &dir, &page, script, &[]);
    assert_eq!(found["faults"], "1");
    let expected = serde_json::json!([["n1", false], ["n1", true], ["n2", true], ["n1", false]]);
    assert_eq!(found["details"], expected);
}
