//! Livelocks, and `at_rest` properties that no trace reaches.

use core::convert::Infallible;
use core::time::Duration;

use explorer::{Explored, Explorer, Requests};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

/// Two nodes throw a ball to each other. One that has a watch stops some time after it was asked.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Player {
    other: NodeId,
    has_watch: bool,
    stops_at: Option<Time>,
    is_tired: bool,
}

impl Process for Player {
    type Message = ();
    type Request = ();
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(()) if self.has_watch => {
                self.stops_at = Some(cx.now() + Duration::from_secs(60));
                cx.send(self.other, ());
            }
            Input::Request(()) => cx.send(self.other, ()),
            Input::Message { .. } if !self.is_tired => cx.send(self.other, ()),
            Input::Wake => (self.stops_at, self.is_tired) = (None, true),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.stops_at
    }
}

impl Recover for Player {
    type Config = (NodeId, bool);
    type Error = Infallible;

    fn recover(
        &(other, has_watch): &(NodeId, bool),
        _: Vec<Stored<()>>,
    ) -> Result<Self, Infallible> {
        Ok(Self { other, has_watch, stops_at: None, is_tired: false })
    }
}

fn play(has_watch: bool, wakes: u8, losses: u8) -> Explored<Player> {
    let clients = Requests::new([(NodeId(0), ())]);
    let config = |id: NodeId| (NodeId(1 - id.0), has_watch);
    Explorer::<Player, _>::new([0, 1].map(NodeId), config, clients)
        .with_wakes(wakes)
        .with_losses(losses)
        .at_rest("the game ends", |_| true)
        .run()
        .unwrap()
}

#[test]
fn a_run_that_never_ends_breaks_a_rule_about_ends() {
    let violation = play(false, 0, 0).violation.unwrap();
    assert_eq!(violation.repeats_from, Some(1));
    let expected = "broken after 3 steps: the game ends
  1. n0 is asked ()
    sends n1 ()
  2. n1 receives () from n0
    sends n0 ()
  3. n0 receives () from n1
    sends n1 ()
and so on forever, from step 2 on";
    assert_eq!(violation.to_string(), expected);
    // The ball can be lost, but nothing makes it happen.
    assert!(play(false, 0, 1).violation.is_some());
}

#[test]
fn a_run_that_a_timer_could_end_is_none_that_never_ends() {
    let explored = play(true, 0, 0);
    assert!(explored.violation.is_none() && !explored.holds(), "{explored:?}");
    assert_eq!(explored.doubts(), ["not checked, because no state was quiescent: the game ends"]);
    let explored = play(true, 1, 0);
    assert!(explored.holds(), "{explored:?}");
}
