//! What a process learns from its context, also inside wrappers: its node, the state of its
//! environment, and whether its records and messages fit.

use std::cell::Cell;
use std::time::Duration;

use transport::environment::{EncodingError, Scripted, StepMonitor};
use transport::wrapper::{self, MessageLimit, Verifier};
use transport::{Context, Driver, Effect, Effects, Input, Limits, NodeId, Process, Time, Token};

const NOW: Time = Time::from_millis(9);

/// Reports whether its disk is full, and returns its queued requests when it stops.
struct Probe;

impl Process for Probe {
    type Message = usize;
    type Request = bool;
    type Event = bool;
    type Record = usize;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Request(_) = input {
            cx.emit_early(cx.is_disk_full());
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn shut_down(&mut self, queued: Vec<bool>, cx: &mut Context<'_, Self>) {
        queued.into_iter().for_each(|request| cx.emit(request));
    }
}

fn in_context(test: impl FnOnce(Context<'_, Probe>)) -> Effects<Probe> {
    let (mut choices, mut effects) = (Scripted::default(), Effects::new());
    test(Context::new(NOW, NOW, &mut choices, &mut effects));
    effects
}

/// A monitor with only the required method.
struct Quiet;

impl StepMonitor for Quiet {
    fn step_limit(&self) -> Duration {
        Duration::MAX
    }
}

/// A monitor that reports every problem.
struct Troubled(Cell<Option<u64>>);

impl StepMonitor for Troubled {
    fn step_limit(&self) -> Duration {
        Duration::MAX
    }

    fn busy_time(&self) -> Duration {
        Duration::from_millis(5)
    }

    fn backlog_since(&self) -> Option<Time> {
        Some(Time::from_millis(4))
    }

    fn should_yield(&self) -> bool {
        true
    }

    fn is_disk_full(&self) -> bool {
        true
    }

    fn has_rejected_write(&self) -> bool {
        true
    }

    fn has_rewrite_request(&self) -> bool {
        true
    }

    fn take_rewrite_request(&self) -> bool {
        true
    }

    fn applying(&self, index: Option<u64>, _: bool) {
        self.0.set(index);
    }
}

#[test]
fn inner_process_sees_what_monitor_reports() {
    let troubled = Troubled(Cell::new(None));
    let cases: [(&dyn StepMonitor, _, _, _); 2] = [
        (&Quiet, false, Duration::ZERO, NOW),
        (&troubled, true, Duration::from_millis(5), Time::from_millis(4)),
    ];

    for (monitor, has_problems, busy_time, caught_up_to) in cases {
        let (mut choices, mut effects) = (Scripted::default(), Effects::<Probe>::new());
        let mut cx = Context::new(NOW, NOW, &mut choices, &mut effects).with_monitor(monitor);
        cx.nested_sharing(&mut Effects::<Probe>::new(), |cx| {
            let problems = [
                cx.should_yield(),
                cx.is_disk_full(),
                cx.has_rejected_write(),
                cx.has_rewrite_request(),
                cx.take_rewrite_request(),
            ];
            assert_eq!(problems, [has_problems; 5]);
            assert_eq!((cx.busy_time(), cx.caught_up_to()), (busy_time, caught_up_to));
            cx.applying(Some(7), false);
        });
    }
    assert_eq!(troubled.0.get(), Some(7));
}

#[test]
fn driver_reports_full_disk() {
    let mut driver = Driver::new(NodeId(1), Probe, Effects::new(), 1);
    for is_full in [true, false] {
        driver.set_disk_full(is_full);
        driver.request(true, NOW).unwrap();
        let effect = driver.next_effect().unwrap();
        assert!(matches!(effect, Some(Effect::Emit { event, .. }) if event == is_full));
    }
}

#[test]
fn first_name_of_node_reaches_wrapper() {
    in_context(|mut cx| {
        for node in [1, 2].map(NodeId) {
            cx.nested(&mut Effects::<Probe>::new(), |cx| cx.name_node(node));
            assert_eq!(cx.node(), Some(NodeId(1)));
        }
    });
}

/// A reused token would make a new record appear durable.
#[test]
fn tokens_resume_after_recovered_ones() {
    let effects = in_context(|mut cx| {
        cx.resume_after(Token(7));
        assert_eq!(cx.persist(0), Token(8));
        cx.resume_after(Token(7));
        assert_eq!(cx.persist(0), Token(9));
    });
    assert_eq!((effects.len(), effects.is_empty()), (2, false));
}

#[test]
fn record_is_verified_in_form_that_wrapper_stores() {
    let verify = |&record: &usize| if record > 10 { Err(EncodingError::TooDeep) } else { Ok(()) };
    let verifier = Verifier::new(&Limits::new(100).verified_by(verify));

    let mut verdicts = None;
    in_context(|mut cx| {
        let inner = &mut Effects::<Probe>::new();
        cx.nested_wrapping(
            inner,
            verifier,
            |record| record + 1,
            |cx| {
                verdicts = Some([9, 10].map(|record| cx.verify(&Limits::new(100), record)));
            },
        );
    });
    assert_eq!(verdicts, Some([Ok(()), Err(EncodingError::TooDeep)]));
}

/// Each message is its own size, and the wrapper adds two bytes.
#[test]
fn message_must_fit_limits_of_all_wrappers() {
    let limit = |bytes_max: Option<usize>| {
        let mut limit = MessageLimit::NONE;
        // Limits that cannot measure are ignored.
        limit.fit(bytes_max.map_or(Limits::new(0), |it| Limits::new(it).measured_by(|&size| size)));
        limit
    };

    let cases =
        [(Some(10), None, 8), (None, Some(5), 5), (Some(10), Some(5), 5), (Some(5), Some(9), 3)];
    for (outer, inner, largest) in cases {
        in_context(|mut cx| {
            let fits = limit(outer).for_inner(&cx, |message| message + 2);
            let cx = cx.with_size_check(&fits);
            let sizes = [largest, largest + 1];
            assert_eq!(sizes.map(|size| limit(inner).admits(&size, &cx)), [true, false]);
            assert_eq!(sizes.map(limit(inner).for_inner(&cx, |message| message)), [true, false]);
        });
    }
}

#[test]
fn final_events_of_inner_process_keep_their_barrier() {
    let effects = in_context(|mut cx| {
        cx.resume_after(Token(7));
        wrapper::shut_down(&mut Probe, vec![true], |event| !event, &mut cx);
    });
    assert_eq!(effects.as_slice(), [Effect::Emit { event: false, after: Token(7) }]);
}

/// A monitor that counts the discarded records.
struct Discards(Cell<usize>);

impl StepMonitor for Discards {
    fn step_limit(&self) -> Duration {
        Duration::MAX
    }

    fn discard(&self, records: &[Token]) {
        self.0.set(self.0.get() + records.len());
    }
}

#[test]
fn only_wrappers_that_keep_tokens_pass_discards_on() {
    let discards = Discards(Cell::new(0));
    let (mut choices, mut effects) = (Scripted::default(), Effects::<Probe>::new());
    let mut cx = Context::new(NOW, NOW, &mut choices, &mut effects).with_monitor(&discards);
    let discard = |cx: &mut Context<'_, Probe>| {
        cx.nested_sharing(&mut Effects::<Probe>::new(), |cx| cx.discard(&[Token(1)]));
    };

    cx.nested(&mut Effects::<Probe>::new(), discard);
    assert_eq!(discards.0.get(), 0);
    cx.nested_sharing(&mut Effects::<Probe>::new(), discard);
    assert_eq!(discards.0.get(), 1);
}
