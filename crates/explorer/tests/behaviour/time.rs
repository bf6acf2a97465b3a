//! Pauses, nondeterministic choices and initial records.

use core::time::Duration;

use explorer::{ExploreError, Explored, Explorer, Requests};
use transport::{Context, Input, NodeId, Process, Time};

/// Grants a lock for ten seconds, and checks its clock on each request. The bug: holders never
/// release it.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Lock {
    leased_until: Time,
    holds: bool,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum LockMessage {
    Acquire,
    Grant,
}

impl Process for Lock {
    process_items! { Message = LockMessage; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(()) => cx.send(NodeId(0), LockMessage::Acquire),
            Input::Message { from, message: LockMessage::Acquire }
                if cx.now() >= self.leased_until =>
            {
                self.leased_until = cx.now() + Duration::from_secs(10);
                cx.send(from, LockMessage::Grant);
            }
            Input::Message { message: LockMessage::Grant, .. } => self.holds = true,
            _ => {}
        }
    }
}

recover!(Lock, (), |(), _| Self { leased_until: Time::ZERO, holds: false });

fn lock() -> Explorer<Lock, Requests<()>> {
    let clients = Requests::new([1, 2].map(|node| (NodeId(node), ())));
    Explorer::<Lock, _>::new([0, 1, 2].map(NodeId), |_| (), clients)
        .always("one holder", |view| view.nodes().filter(|(_, node)| node.holds).count() <= 1)
}

#[test]
fn pause_advances_clock_without_timer() {
    let violation = lock().run().unwrap().violation.unwrap();
    assert_eq!((violation.rule.as_str(), violation.way.len()), ("one holder", 6));
    assert_eq!(violation.way.iter().filter(|step| step.is_late).count(), 1);
    assert!(
        violation.to_string().contains("much later, n0 receives Acquire from n"),
        "{violation}"
    );
    assert!(lock().with_pauses(0).run().unwrap().holds(), "without pauses the lease never expires");
}

#[test]
fn pause_without_effect_adds_no_state() {
    let states = |pauses| {
        let explored = choosing(Draw::Nothing).with_pauses(pauses).run().unwrap();
        explored.counts.states
    };
    assert_eq!(states(0), states(9));
}

/// Makes the nondeterministic choice that `draw` selects.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Chooser {
    draw: Draw,
    chosen: u64,
    deadline: Option<Time>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Draw {
    Nothing,
    /// A binary choice, on a request.
    Coin,
    /// A binary choice, at startup.
    CoinAtStart,
    /// A randomized timeout.
    Timeout,
    /// A random 64-bit ID, which is emitted to the client.
    Id,
    /// A number that is stored for a later step.
    Stored,
    /// A number of which only one value in the middle has an effect.
    Rare,
    /// Two randomized timeouts, of which the second replaces the first.
    TimeoutTwice,
    /// A randomized timeout, and a stored number from the same range.
    TimeoutAndStored,
    /// A randomized timeout that is always later than another timer.
    HiddenTimeout,
}

impl Chooser {
    fn set_timer(&mut self, cx: &mut Context<'_, Self>) {
        self.deadline = Some(cx.now().plus_nanos(1_000 + cx.choose(100)));
    }
}

impl Process for Chooser {
    process_items! { Event = u64; deadline = deadline; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match (input, self.draw) {
            (Input::Start, Draw::CoinAtStart) | (Input::Request(()), Draw::Coin) => {
                self.chosen = cx.choose(2);
            }
            (Input::Request(()), Draw::Timeout) => self.set_timer(cx),
            (Input::Request(()), Draw::TimeoutTwice) => {
                self.set_timer(cx);
                self.set_timer(cx);
            }
            (Input::Request(()), Draw::TimeoutAndStored) => {
                self.set_timer(cx);
                self.chosen = cx.choose(100);
            }
            (Input::Request(()), Draw::HiddenTimeout) => {
                self.set_timer(cx);
                self.deadline = self.deadline.min(Some(cx.now().plus_nanos(10)));
            }
            (Input::Request(()), Draw::Stored) => self.chosen = cx.choose(100),
            (Input::Request(()), Draw::Rare) => self.chosen = u64::from(cx.choose(100) == 42),
            (Input::Wake, _) => self.deadline = None,
            (Input::Request(()), Draw::Id) => {
                let id = cx.choose(u64::MAX);
                cx.emit(id);
            }
            _ => {}
        }
    }
}

recover!(Chooser, Draw, |draw, _| Self { draw: *draw, chosen: 0, deadline: None });

fn choosing(draw: Draw) -> Explorer<Chooser, Requests<()>> {
    let clients = Requests::new([(NodeId(0), ())]);
    Explorer::<Chooser, _>::new([NodeId(0)], move |_| draw, clients)
        .always("the choice is never 1", |view| view.nodes().all(|(_, node)| node.chosen != 1))
}

#[test]
fn small_choices_are_enumerated() {
    let violation = choosing(Draw::Coin).run().unwrap().violation.unwrap();
    assert_eq!(violation.way[0].choices, [1]);
    assert!(
        violation.to_string().ends_with("n0 receives request ()\n    chooses [1]"),
        "{violation}"
    );
    assert!(choosing(Draw::CoinAtStart).run().unwrap().violation.unwrap().way.is_empty());
}

#[test]
fn large_choice_is_reported_unless_timeout() {
    let doubts = |draw| -> Vec<String> {
        let explored: Explored<Chooser> = choosing(draw).run().unwrap();
        assert_eq!(explored.holds(), explored.doubts().is_empty());
        explored.doubts()
    };
    assert_eq!(doubts(Draw::Timeout), [""; 0]);
    assert_eq!(doubts(Draw::TimeoutTwice), [""; 0]);

    let draws = [Draw::Stored, Draw::Rare, Draw::TimeoutAndStored].map(|draw| (draw, 100));
    for (draw, choices) in draws.into_iter().chain([(Draw::Id, u64::MAX)]) {
        let [doubt] = &doubts(draw)[..] else { panic!("{draw:?} must have one doubt") };
        let expected = format!("n0 chooses one of {choices} numbers, and only the first was tried");
        assert!(doubt.starts_with(&expected), "{doubt}");
    }
}

#[test]
fn timeout_behind_earlier_timer_has_site_and_remedy() {
    let mut explored = choosing(Draw::HiddenTimeout).run().unwrap();
    let doubt = explored.doubts().concat();
    assert!(doubt.contains(&format!("(at {}:", file!())), "{doubt}");
    assert!(doubt.contains("at most 64") && doubt.contains("`Explored::untried`"), "{doubt}");

    explored.untried.retain(|untried| untried.site.is_none_or(|site| site.file() != file!()));
    assert!(explored.holds(), "{explored}");
}

/// Persists each request in a log.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct WordLog(Vec<&'static str>);

impl Process for WordLog {
    process_items! { Request = &'static str; Record = &'static str; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Request(word) = input {
            self.0.push(word);
            cx.persist(word);
        }
    }
}

recover!(WordLog, (), |(), records| Self(
    records.into_iter().map(|stored| stored.record).collect()
));

#[test]
fn search_starts_from_initial_records() {
    let clients = Requests::new([(NodeId(2), "three")]);
    let explorer = Explorer::<WordLog, _>::new([1, 2].map(NodeId), |_| (), clients)
        .with_disk(NodeId(2), ["one", "two"])
        .with_crashes(1)
        .always("initial records survive", |view| {
            let words = &view.process(NodeId(2)).unwrap().0;
            words.starts_with(&["one", "two"]) && view.process(NodeId(1)).unwrap().0.is_empty()
        })
        .sometimes("the new word is lost", |view| {
            view.clients().open().is_empty() && view.process(NodeId(2)).unwrap().0.len() == 2
        });
    let explored = explorer.run().unwrap();
    assert!(explored.holds(), "{explored:?}");
    let unknown_node =
        Explorer::<WordLog, _>::new([NodeId(1)], |_| (), ()).with_disk(NodeId(7), ["one"]);
    assert_eq!(unknown_node.run().unwrap_err(), ExploreError::Stranger { node: NodeId(7) });
}
