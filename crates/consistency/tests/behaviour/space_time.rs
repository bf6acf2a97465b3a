//! Space-time diagrams: the text trace, the window of a long run, chapters, and HTML escaping.

use consistency::report::Finding;
use diagram::space_time::{Cell, Condition, Event, Excerpt, NodeState, Row, SpaceTime};
use serde_json::{Value, json};

fn leader_state(term: u64) -> NodeState {
    NodeState {
        role: "the leader".into(),
        rank: 3,
        round: format!("term {term}"),
        news: String::new(),
        rest: format!("log {term}"),
    }
}

/// The JSON data embedded in the HTML report.
fn data(run: &SpaceTime) -> Value {
    let page = run.html();
    let (_, rest) = page.split_once("id=\"data\">").expect("data");
    let (data, _) = rest.split_once("</script>").expect("a closing tag");
    serde_json::from_str(data).expect("JSON")
}

/// A run in which node `a` advances its term at each event.
fn run_with_terms(count: u64, moments_max: usize) -> SpaceTime {
    let mut run = SpaceTime::new("reigns", ["a", "b"]).moments_max(moments_max);
    for term in 1..=count {
        run.requested(term, 0, format!("question {term}"));
        run.state(term, 0, NodeState { role: String::new(), ..leader_state(term) });
    }
    run
}

#[test]
fn text_uses_transcript_format() {
    let mut run = SpaceTime::new("a run", ["n0", "n1"]);
    let sent = run.point(1_000_000);
    run.lost(1_000_000, (0, 1), sent, "vote      in term 1?", "loss");
    run.received(2_500_000, (0, 1), sent, "vote      in term 1?");
    run.state(2_500_000, 1, leader_state(1));
    run.told(3_000_000, 1, "response r1: done");
    run.condition(4_000_000, 1, Condition::Down, "n1 crashes");
    run.under_way(5_000_000, (1, 0), sent, "beat");

    let expected = "      1.000 ms  n0 -x n1   vote      in term 1? (loss)
      2.500 ms  n0 -> n1   vote      in term 1?
      2.500 ms  n1         is the leader in term 1
      3.000 ms  n1         response r1: done
      4.000 ms  n1 crashes
      5.000 ms  n1 .. n0   beat (in flight)
";
    assert_eq!(run.text(), expected);
    let states: Vec<String> = run.last_states().collect();
    assert_eq!(states, ["n0", "n1 is down"]);
}

#[test]
fn untimed_run_numbers_its_events() {
    let mut run = SpaceTime::new("a story", ["n0"]).untimed();
    run.requested(0, 0, "x");
    run.others(vec!["a crash of n0".into()]);
    run.note(0, "the end");

    assert_eq!(run.text(), "  1.  n0         request x\n  2.  the end\n");
    assert_eq!(data(&run)["isTimed"], json!(false));
    let others = data(&run)["moments"][0].as_array().and_then(|it| it.last().cloned());
    let index = others.expect("the others")["others"][0].as_u64().expect("an index") as usize;
    assert_eq!(data(&run)["texts"][index], "a crash of n0");
}

#[test]
fn events_of_one_step_share_a_number() {
    let mut run = SpaceTime::new("a story", ["n0", "n1"]).untimed();
    run.begin(1, leader_state(3));
    run.acts(1, 0, "wakes");
    run.state(1, 0, leader_state(4));
    run.received(2, (0, 1), run.point(1), "beat");
    run.state(2, 1, NodeState::default());
    run.told(2, 1, "goes");

    let expected = "  1.  n0         wakes
      n0         is the leader in term 4
  2.  n0 -> n1   beat
      n1         goes
";
    assert_eq!(run.text(), expected);

    let found = data(&run);
    let start = found["start"][1][0][2].as_u64().expect("an index") as usize;
    assert_eq!(found["texts"][start], "term 3", "the initial state");
    assert_eq!(found["moments"][2][0], 2, "the step number replaces the time");
}

#[test]
fn window_moves_to_end_on_violation() {
    let mut run = run_with_terms(100, 10);
    run.end(Finding::Holds, "fine");
    assert_eq!(run.omitted(), (0, 90));
    assert!(run.text().starts_with("      0.000 ms  a        request question 1\n"));

    run.end(Finding::Violated, "two leaders");
    assert_eq!(run.omitted(), (90, 0));
    assert!(run.text().ends_with("request question 100\n"));

    // The window starts with the state that the omitted events produced.
    let found = data(&run);
    let rest = found["start"][0][0][3].as_u64().expect("an index") as usize;
    assert_eq!(found["texts"][rest], "log 90");
    assert_eq!(found["moments"].as_array().map(Vec::len), Some(10));
}

#[test]
fn slightly_truncated_run_keeps_start_state() {
    let mut run = run_with_terms(12, 10);
    run.end(Finding::Violated, "two leaders");
    assert_eq!(run.omitted(), (2, 0));
    let found = data(&run);
    let rest = found["start"][0][0][3].as_u64().expect("an index") as usize;
    assert_eq!(found["texts"][rest], "log 2");
}

#[test]
fn window_starts_at_requested_time() {
    let mut run = SpaceTime::new("reigns", ["a"]).from_ns(50);
    for term in 1..=60 {
        run.requested(term, 0, "question");
        run.state(term, 0, NodeState { role: String::new(), ..leader_state(term) });
    }
    run.end(Finding::Violated, "something");

    // Before the window, a state change counts as a separate event.
    assert_eq!(run.omitted(), (98, 0));
    assert_eq!(run.text().lines().count(), 11);
    let found = data(&run);
    let rest = found["start"][0][0][3].as_u64().expect("an index") as usize;
    assert_eq!(found["texts"][rest], "log 49");
}

#[test]
fn html_escapes_event_text() {
    let evil = "</script><script>alert(1)</script><img src=x onerror=alert(1)>";
    let mut run = SpaceTime::new(evil, [evil]);
    run.about(evil);
    run.requested(0, 0, evil);
    run.end(Finding::Unknown, evil);

    let page = run.html();
    assert!(!page.contains("<script>alert") && !page.contains("<img"));
    assert_eq!(page.matches("</script>").count(), 2);
    assert!(page.contains("default-src 'none'") && !page.contains("http:"));
    assert_eq!(data(&run)["names"][0], evil);
    assert_eq!(run.html(), page, "equal runs give equal bytes");
}

#[test]
fn empty_run_renders() {
    let run = SpaceTime::new("nothing", [""; 0]);
    assert_eq!(run.text(), "");
    assert_eq!(data(&run)["moments"], json!([]));
}

#[test]
fn chapters_outside_window_are_dropped() {
    let mut run = run_with_terms(100, 10);
    let early = run.find(None, &|event| event.text() == "question 3").expect("in the window");
    run.chapter(early, "Early", "");

    // A violation moves the window to the end of the run.
    run.end(Finding::Violated, "");
    let has_log = |event: &Event<'_>| event.state().is_some_and(|state| state.rest == "log 95");
    let late = run.find(None, &has_log).expect("in the window");
    run.chapter(late, "Late", "A text.");
    run.open_at(late);

    assert_eq!(
        (&data(&run)["chapters"], &data(&run)["opensAt"]),
        (&json!([[4, "Late", "A text."]]), &json!(4))
    );
    assert!(run.text().contains("\nChapter 1: Late\n  A text.\n") && !run.text().contains("Early"));
    assert_eq!(run.find(Some(late), &has_log), None);
}

#[test]
fn chapters_and_cells_are_escaped() {
    let evil = "</script><img src=x>";
    let mut run = SpaceTime::new(evil, [evil]);
    run.requested(1, 0, evil);
    let row = Row::new(evil, vec![Cell::new(evil).caption(evil).round(evil)]).note(evil);
    run.state_with_rows(1, 0, leader_state(1), vec![row]);
    run.chapter(run.find(None, &|_| true).expect("an event"), evil, evil);
    run.hide_messages(evil);

    let svg = run.svg(&Excerpt { chapters: &[0], ..Excerpt::default() }).expect("a picture");
    assert!(!run.html().contains("<img") && !svg.contains("<img") && svg.contains("&lt;img"));
    assert_eq!(data(&run)["cells"].as_array().map(Vec::len), Some(1));
}
