//! A failover without fencing splits the brain, however long its timeout is
//! (fly-apps/postgres-flex#55).

use std::time::Duration;

use cap_model::measure::Consistency;
use cap_model::pacelc::{Doubt, Injection, PartitionChoice, classify, derive};
use cap_model::{
    Adversary, CapError, Operation, RegisterReply, RegisterSubject, Settings, Shape, Side,
};
use transport::{Context, Input, NodeId, Process, RequestId, Time};

use crate::store::register;

const PRIMARY: NodeId = NodeId(0);
const STANDBY: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3_600);

/// How the standby detects that the primary is gone.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Detector {
    Timer,
    /// The timeout consists of this many timers, each armed by the previous one.
    Stages(u32),
    /// A heartbeat of the standby's own hides the timer.
    BehindHeartbeat,
    /// There is no timer: a request checks the clock.
    Clock,
    /// A rejected request arms the timer.
    Request,
}

#[derive(Clone, Copy, Debug)]
struct Rules {
    detector: Detector,
    timeout: Duration,
    heartbeat: Duration,
    /// How long the primary serves after an acknowledged heartbeat. With a lease, its writes wait
    /// for the standby.
    lease: Option<Duration>,
    /// How long the promoted standby serves.
    tenure: Option<Duration>,
}

#[derive(Clone)]
struct Node {
    id: NodeId,
    rules: Rules,
    value: i64,
    heard_at: Time,
    beat_at: Option<Time>,
    timer: Option<Time>,
    stages: u32,
    is_promoted: bool,
}

/// A heartbeat or a write, or the acknowledgement of one.
type Message = Option<(RequestId, i64)>;

impl Node {
    fn serves(&self, now: Time) -> bool {
        let silence = now.since(self.heard_at);
        if self.id == PRIMARY {
            return self.rules.lease.is_none_or(|lease| silence < lease);
        }
        self.is_promoted || self.rules.detector == Detector::Clock && silence > self.rules.timeout
    }

    fn stage(&self) -> (u32, Duration) {
        match self.rules.detector {
            Detector::Stages(stages) => (stages, self.rules.timeout / stages),
            _ => (1, self.rules.timeout),
        }
    }

    fn wake(&mut self, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        // A late heartbeat catches up, one wake at a time.
        if let Some(due) = self.beat_at.filter(|&due| due <= now) {
            self.beat_at = Some(due + self.rules.heartbeat);
            if self.id == PRIMARY {
                cx.send(STANDBY, None);
            }
        }

        if self.timer.take_if(|due| *due <= now).is_some() {
            self.stages += 1;
            let (stages, stage) = self.stage();
            self.is_promoted = self.stages == stages;
            if self.stages < stages {
                self.timer = Some(now + stage);
            } else if self.is_promoted {
                self.timer = self.rules.tenure.map(|tenure| now + tenure);
            }
        }
    }
}

impl Process for Node {
    store_types!(Message);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Rules { detector, timeout, lease, .. } = self.rules;
        match input {
            Input::Start if self.id == PRIMARY || detector == Detector::BehindHeartbeat => {
                self.beat_at = Some(cx.now());
            }
            Input::Wake => self.wake(cx),
            Input::Request((id, _)) if !self.serves(cx.now()) => {
                if detector == Detector::Request && self.id == STANDBY {
                    self.timer.get_or_insert(cx.now() + timeout);
                }
                cx.emit((id, RegisterReply::Rejected));
            }
            Input::Request((id, None)) => cx.emit((id, RegisterReply::Value(self.value))),
            Input::Request((id, Some(value))) if self.id == PRIMARY && lease.is_some() => {
                cx.send(STANDBY, Some((id, value)));
            }
            Input::Request((id, Some(value))) => {
                self.value = value;
                cx.emit((id, RegisterReply::Written));
            }
            Input::Message { message, .. } => {
                self.heard_at = cx.now();
                self.value = message.map_or(self.value, |(_, value)| value);
                if self.id == STANDBY {
                    let has_timer = !matches!(detector, Detector::Clock | Detector::Request);
                    self.timer = has_timer.then(|| cx.now() + self.stage().1);
                    cx.send(PRIMARY, message);
                } else if let Some((id, _)) = message {
                    cx.emit((id, RegisterReply::Written));
                }
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.beat_at.into_iter().chain(self.timer).min()
    }
}

fn unfenced(detector: Detector, timeout: Duration) -> Rules {
    Rules { detector, timeout, heartbeat: Duration::from_millis(20), lease: None, tenure: None }
}

/// A cluster in which any further nodes reject all requests.
fn cluster(nodes: u32, rules: Rules) -> RegisterSubject<Node> {
    let node = move |id| Node {
        id,
        rules,
        value: 0,
        heard_at: Time::ZERO,
        beat_at: None,
        timer: None,
        stages: 0,
        is_promoted: false,
    };
    register(nodes, node).serving(|side| side.contains(PRIMARY) && side.contains(STANDBY))
}

fn assert_splits_the_brain(rules: Rules) {
    let derivation = classify(&cluster(2, rules)).unwrap();
    let read = &derivation.claims[1];
    let splice = &read.partition.broken.as_ref().expect("a violation").splice;
    assert!(splice.update.at < splice.observe.from, "{rules:?}: {read}");
    assert!(read.is_confirmed(), "{rules:?}: {read}");
}

#[test]
fn unfenced_failover_is_found_with_any_timeout() {
    for timeout in [SECOND / 10, SECOND, 8 * SECOND, 30 * SECOND, HOUR, 10_000 * HOUR] {
        let rules = unfenced(Detector::Timer, timeout);
        assert_splits_the_brain(rules);
        let write = &classify(&cluster(2, rules)).unwrap().claims[0];
        assert_eq!(write.partition.choice(), PartitionChoice::Availability, "{write}");
    }
}

#[test]
fn timer_in_stages_is_followed() {
    // The last two count ticks of 10 ms and of a second.
    for (stages, seconds) in [(3, 90), (5, 500 * 3_600), (6_000, 60), (3_600, 3_600)] {
        assert_splits_the_brain(unfenced(Detector::Stages(stages), seconds * SECOND));
    }
}

#[test]
fn timer_behind_a_heartbeat_is_reached() {
    for timeout in [30 * SECOND, HOUR] {
        assert_splits_the_brain(unfenced(Detector::BehindHeartbeat, timeout));
    }
    let daily = unfenced(Detector::BehindHeartbeat, 24 * HOUR);
    assert_splits_the_brain(Rules { heartbeat: 5 * SECOND, ..daily });
}

#[test]
fn violation_that_is_too_long_to_repeat_is_a_doubt() {
    let subject = cluster(2, unfenced(Detector::BehindHeartbeat, 24 * HOUR));
    let settings = Settings { events_max: 20_000, ..Settings::default() };
    let adversary = Adversary::new(&subject, &settings).unwrap();

    let exhausted = CapError::EventsExhausted { events_max: 20_000 };
    for claim in derive(&adversary, &Injection::uniform(2).unwrap()).unwrap().claims {
        assert_eq!(claim.doubts, [Doubt::Unfinished(exhausted.clone())], "{claim}");
    }
}

#[test]
fn failover_without_a_timer_is_found() {
    assert_splits_the_brain(unfenced(Detector::Clock, HOUR));
}

#[test]
fn timer_that_a_request_arms_is_reached() {
    assert_splits_the_brain(unfenced(Detector::Request, 30 * SECOND));
}

#[test]
fn brief_promotion_is_found() {
    let tenure = Some(SECOND / 10);
    assert_splits_the_brain(Rules { tenure, ..unfenced(Detector::Timer, 30 * SECOND) });
}

#[test]
fn lease_that_outlasts_the_failover_is_found() {
    for detector in [Detector::Timer, Detector::BehindHeartbeat, Detector::Clock] {
        for timeout in [30 * SECOND, HOUR] {
            let lease = Some(timeout + SECOND / 10);
            assert_splits_the_brain(Rules { lease, ..unfenced(detector, timeout) });
        }
    }
}

#[test]
fn fenced_failover_is_confirmed_as_consistent() {
    for detector in [Detector::Timer, Detector::Stages(3), Detector::BehindHeartbeat] {
        for timeout in [30 * SECOND, HOUR] {
            let rules = Rules { lease: Some(timeout - SECOND / 10), ..unfenced(detector, timeout) };
            for claim in classify(&cluster(2, rules)).unwrap().claims {
                assert_eq!(claim.partition.choice(), PartitionChoice::Consistency, "{claim}");
                assert!(claim.is_confirmed(), "{rules:?}: {claim}");
            }
        }
    }
}

#[test]
fn timers_beyond_the_budget_prevent_confirmation() {
    // The budget suffices for twice the horizon, but not for a step of the long partition.
    let subject = cluster(2, unfenced(Detector::BehindHeartbeat, HOUR));
    let settings = Settings {
        horizon_ns: 1_000_000_000,
        settle_ns: 100_000_000,
        events_max: 500,
        ..Settings::default()
    };
    let adversary = Adversary::new(&subject, &settings).unwrap();

    let exhausted = CapError::EventsExhausted { events_max: 500 };
    for claim in derive(&adversary, &Injection::uniform(2).unwrap()).unwrap().claims {
        assert_eq!(claim.doubts, [Doubt::Unfinished(exhausted.clone())], "{claim}");
    }
    let shape = Shape::split(2, Side::of([STANDBY]).unwrap()).unwrap();
    assert_eq!(adversary.measure(&shape).unwrap_err(), exhausted);
}

#[test]
fn measurement_outlasts_the_failover() {
    let standby = Side::of([STANDBY]).unwrap();
    let shapes = [
        Shape::split(3, standby).unwrap(),
        Shape::one_way(3, standby).unwrap(),
        Shape::star(3, NodeId(2)).unwrap(),
    ];

    for timeout in [30 * SECOND, HOUR] {
        let unfenced = unfenced(Detector::Timer, timeout);
        let fenced = Rules { lease: Some(timeout / 2), ..unfenced };
        for (rules, is_stale) in [(unfenced, true), (fenced, false)] {
            let subject = cluster(3, rules);
            let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
            for shape in &shapes {
                let measured = adversary.measure(shape).unwrap();
                let cell = measured.cell(Operation::Observe, shape.side_of(STANDBY)).unwrap();
                assert_eq!(cell.consistency == Some(Consistency::Stale), is_stale, "{measured}");
            }
        }
    }
}
