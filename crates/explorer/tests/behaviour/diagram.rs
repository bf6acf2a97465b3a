//! Space-time diagrams: the process's descriptions, and the alternatives at each step.

use core::time::Duration;

use explorer::{Explored, Explorer, Requests};
use transport::{Context, Describe, Input, NodeId, Process, Summary, Time};

/// A token ring. The holder works, and passes the token on after a second.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Station {
    id: u32,
    works_until: Option<Time>,
}

impl Process for Station {
    process_items! { Message = &'static str; Event = u32; deadline = works_until; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(()) | Input::Message { .. } => {
                self.works_until = Some(cx.now() + Duration::from_secs(1));
                cx.persist(());
                cx.emit(self.id);
            }
            Input::Wake => {
                self.works_until = None;
                cx.send(NodeId(1 - self.id), "token");
            }
            _ => {}
        }
    }
}

recover!(Station, u32, |id, records| {
    // Deliberate bug: recovery ignores that the token was passed on.
    let works_until = (!records.is_empty()).then_some(Time::MAX);
    Self { id: *id, works_until }
});

impl Describe for Station {
    fn request(_: &()) -> String {
        "begin".into()
    }

    fn message(message: &&'static str) -> String {
        (*message).into()
    }

    fn event(_: &u32) -> Option<String> {
        Some("rings its bell".into())
    }

    fn summary(&self) -> Summary {
        let role = if self.works_until.is_some() { "at work" } else { "idle" };
        Summary { role: role.into(), ..Summary::default() }
    }
}

fn explore(crashes: u8) -> Explored<Station> {
    let clients = Requests::new([(NodeId(0), ())]);
    Explorer::<Station, _>::new([0, 1].map(NodeId), |id| id.0, clients)
        .with_pauses(0)
        .with_wakes(1)
        .with_fast_disks()
        .with_crashes(crashes)
        .always("one station works", |view| {
            view.nodes().filter(|(_, station)| station.works_until.is_some()).count() <= 1
        })
        .run()
        .expect("the model is valid")
}

#[test]
fn counterexample_uses_describe_labels() {
    let explored = explore(1);
    let diagram = explored.diagram("a ring");
    let expected = "  1.  n0         request begin
      n0         is at work
      n0         rings its bell
  2.  n0         timeout
      n0         is idle
  3.  n0 -> n1   token
      n1         is at work
      n1         rings its bell
  4.  n0 crashes
      n0 recovers
      n0         is at work
";
    assert_eq!(diagram.text(), expected);
    let html = diagram.html();
    assert!(html.contains("broken after 4 steps: one station works"));
    assert!(html.contains("n0 crashes; then n0 is at work"), "{html}");
}

#[test]
fn each_step_lists_its_alternatives() {
    let violation = explore(1).violation.expect("two stations work");
    let others = |step: usize| -> Vec<String> {
        violation.way[step].others.iter().map(|other| other.cause.to_string()).collect()
    };
    assert_eq!(others(0), [""; 0], "a crash of an idle station changes nothing");
    assert_eq!(others(1), ["n0 crashes and recovers"]);
    assert_eq!(others(2), ["n0 crashes and recovers"]);
    assert!(violation.way.iter().flat_map(|step| &step.others).all(|it| it.others.is_empty()));
}

#[test]
fn diagram_without_violation_shows_longest_trace() {
    let explored = explore(0);
    assert!(explored.holds());
    assert_eq!(explored.longest.len() as u32, explored.counts.depth);
    assert_eq!(explored.start.len(), 2);
    let diagram = explored.diagram("a ring");
    assert!(diagram.text().ends_with(
        "  3.  n0 -> n1   token\n      n1         is at work\n      n1         rings its bell\n"
    ));
    assert!(diagram.html().contains("every rule holds in all"));
    assert!(diagram.html().contains("(1 timeout, 0 pauses, 0 crashes"));
}
