//! A recovery may lack the records that the process has discarded, and no others.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use simulator::{Settings, Tape, Workload, WorkloadContext, run};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

const NODE: NodeId = NodeId(0);

/// Stores 1, 2 and 3 at its first start, and discards 2.
struct Hoarder {
    recovered: Vec<u8>,
}

impl Process for Hoarder {
    type Message = ();
    type Request = ();
    type Event = ();
    type Record = u8;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if matches!(input, Input::Start) && self.recovered.is_empty() {
            let [_, second, _] = [1, 2, 3].map(|record| cx.persist(record));
            cx.discard(&[second]);
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Hoarder {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), records: Vec<Stored<u8>>) -> Result<Self, Infallible> {
        Ok(Self { recovered: records.into_iter().map(|stored| stored.record).collect() })
    }
}

/// Restarts the node twice, and notes what it has recovered before the next second.
#[derive(Default)]
struct Restarts(Vec<Vec<u8>>);

impl Workload<Hoarder> for Restarts {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Hoarder>) {
        cx.set_timer(Duration::from_secs(1), 0);
    }

    fn on_event(&mut self, _: NodeId, (): (), _: &mut WorkloadContext<'_, Hoarder>) {}

    fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, Hoarder>) {
        self.0.push(cx.process(NODE).unwrap().recovered.clone());
        if !self.is_done() {
            cx.restart(NODE, Duration::from_millis(1));
            cx.set_timer(Duration::from_secs(1), 0);
        }
    }

    fn is_done(&self) -> bool {
        self.0.len() == 3
    }
}

#[test]
fn only_discarded_records_may_be_missing_and_stay_so() {
    let recoveries = |seed| {
        let settings = Settings { chaos_ns: 3_000_000_000, ..Settings::new(1) };
        let mut restarts = Restarts::default();
        let outcome = run(&settings, &[()], &mut restarts, &mut (), Tape::seeded(seed)).unwrap();
        assert_eq!(outcome.violation, None);
        assert_eq!(restarts.0[1], restarts.0[2]);
        restarts.0.swap_remove(1)
    };
    let seen: BTreeSet<Vec<u8>> = (0..20).map(recoveries).collect();
    assert_eq!(seen, BTreeSet::from([vec![1, 2, 3], vec![1, 3]]));
}
