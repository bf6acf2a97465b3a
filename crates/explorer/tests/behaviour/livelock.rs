//! Livelocks, and `at_rest` properties that no trace reaches.

use core::time::Duration;

use explorer::{Explored, Explorer, Requests};
use transport::{Context, Input, NodeId, Process, Time};

/// A ping-pong node. With a timer, it stops replying 60 seconds after a request.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct PingPong {
    other: NodeId,
    has_timer: bool,
    stops_at: Option<Time>,
    is_stopped: bool,
}

impl Process for PingPong {
    process_items! { deadline = stops_at; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(()) if self.has_timer => {
                self.stops_at = Some(cx.now() + Duration::from_secs(60));
                cx.send(self.other, ());
            }
            Input::Request(()) => cx.send(self.other, ()),
            Input::Message { .. } if !self.is_stopped => cx.send(self.other, ()),
            Input::Wake => (self.stops_at, self.is_stopped) = (None, true),
            _ => {}
        }
    }
}

recover!(PingPong, (NodeId, bool), |&(other, has_timer), _| Self {
    other,
    has_timer,
    stops_at: None,
    is_stopped: false
});

fn explore(has_timer: bool, wakes: u8, losses: u8) -> Explored<PingPong> {
    let clients = Requests::new([(NodeId(0), ())]);
    let config = |id: NodeId| (NodeId(1 - id.0), has_timer);
    Explorer::<PingPong, _>::new([0, 1].map(NodeId), config, clients)
        .with_wakes(wakes)
        .with_losses(losses)
        .at_rest("the game ends", |_| true)
        .run()
        .unwrap()
}

#[test]
fn livelock_violates_at_rest_property() {
    let violation = explore(false, 0, 0).violation.unwrap();
    assert_eq!(violation.repeats_from, Some(1));
    let expected = "invariant broken after 3 steps: the game ends
  1. n0 receives request ()
    sends n1 ()
  2. n1 receives () from n0
    sends n0 ()
  3. n0 receives () from n1
    sends n1 ()
and so on forever, from step 2 on";
    assert_eq!(violation.to_string(), expected);

    // A lost message would end the cycle, but faults are not guaranteed to happen.
    assert!(explore(false, 0, 1).violation.is_some());
}

#[test]
fn cycle_with_pending_timer_is_not_livelock() {
    let explored = explore(true, 0, 0);
    assert!(explored.violation.is_none() && !explored.holds(), "{explored:?}");
    assert_eq!(explored.doubts(), ["not checked, because no state was quiescent: the game ends"]);
    let explored = explore(true, 1, 0);
    assert!(explored.holds(), "{explored:?}");
}
