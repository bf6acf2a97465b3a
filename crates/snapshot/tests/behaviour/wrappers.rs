//! The wrappers forward the environment's calls to the inner process, and return its results.

use snapshot::fifo::{FRAME_BYTES, FifoEvent, SessionEnd};
use snapshot::restore::{CheckedConfig, CheckedRestore, RestoreId};
use snapshot::{
    Fifo, FifoConfig, Journaled, Restored, RestoredConfig, SnapshotConfig, SnapshotId,
    Snapshotting, Traced, TracedConfig,
};
use transport::{
    Context, Driver, Effects, Input, LimitError, Limits, NodeId, Process, Recover, Rules, Stored,
    Time,
};

/// Allows messages of 1,000 bytes, and says with its rules how many it was told of.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Careful(usize);

impl Process for Careful {
    type Message = u8;
    type Request = u8;
    type Event = u8;
    type Record = u8;
    const RULES: u32 = 7;

    fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn fit(&mut self, limits: Limits<u8>) -> Result<(), LimitError> {
        let bytes_max = limits.bytes_max();
        self.0 = bytes_max;
        let error = LimitError { limit: "message", bytes: 1_000, bytes_max };
        if bytes_max < 1_000 { Err(error) } else { Ok(()) }
    }

    fn shut_down(&mut self, queued: Vec<u8>, cx: &mut Context<'_, Self>) {
        cx.emit_early(queued.len() as u8);
    }

    fn rules(&self) -> Rules {
        Rules { stated: self.0 as u32, begun: 6 }
    }
}

impl Recover for Careful {
    type Config = ();
    type Error = std::convert::Infallible;

    fn recover(_: &(), _: Vec<Stored<u8>>) -> Result<Self, Self::Error> {
        Ok(Self::default())
    }
}

fn passes_on<P: Process>(mut process: P) {
    assert_eq!(P::RULES, 7);
    process.fit(Limits::new(2_000)).unwrap();
    let Rules { stated, begun } = process.rules();
    assert_eq!(begun, 6);
    assert!((1_800..=2_000).contains(&stated), "{stated} bytes are left for the process inside");
    assert_eq!(process.fit(Limits::new(999)).unwrap_err().limit, "message");
    let driver = Driver::new(NodeId(1), process, Effects::new(), 1);
    assert_eq!(driver.shut_down(vec![], Time::ZERO).events.len(), 1);
}

#[test]
fn every_wrapper_passes_limits_and_rules_on() {
    let members = [NodeId(1), NodeId(2)];
    let traced = TracedConfig::new(NodeId(1), members, ());
    passes_on(Traced::<Careful>::recover(&traced, vec![]).unwrap());
    passes_on(Journaled::<Careful>::recover(&(), vec![]).unwrap());
    let snapshots = SnapshotConfig::new(NodeId(1), members, ());
    passes_on(Snapshotting::<Careful>::recover(&snapshots, vec![]).unwrap());
    let fifo = FifoConfig::new(NodeId(1), members, ());
    passes_on(Fifo::<Careful>::recover(&fifo, vec![]).unwrap());
    let restored = RestoredConfig { process: (), records: vec![], messages: vec![] };
    passes_on(Restored::<Careful>::recover(&restored, vec![]).unwrap());
    let snapshot = SnapshotId { initiator: NodeId(1), incarnation: 1, number: 1 };
    let checked = CheckedConfig { id: RestoreId { snapshot, generation: 1 }, part: restored };
    passes_on(CheckedRestore::<Careful>::recover(&checked, vec![]).unwrap());
}

#[test]
fn a_fifo_link_rejects_a_message_beyond_the_limit_of_the_environment() {
    /// Sends 2,000 bytes when it starts.
    struct Sender;

    impl Process for Sender {
        type Message = [u8; 2_000];
        type Request = ();
        type Event = ();
        type Record = ();

        fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
            if let Input::Start = input {
                cx.send(NodeId(2), [0; 2_000]);
            }
        }

        fn deadline(&self) -> Option<Time> {
            None
        }
    }

    let events = |bytes_max| {
        let config = FifoConfig::new(NodeId(1), [NodeId(1), NodeId(2)], ());
        let fifo = Fifo::new(Sender, &config).unwrap();
        let mut driver = Driver::new(NodeId(1), fifo, Effects::new(), 1);
        driver.fit(Limits::new(bytes_max)).unwrap();
        driver.wake(Time::ZERO);
        driver.shut_down(vec![], Time::ZERO).events
    };
    assert_eq!(events(2_000 + FRAME_BYTES), []);
    let end = SessionEnd::TooLarge;
    let rejected = FifoEvent::SessionEnded { peer: NodeId(2), end, messages_dropped: 1 };
    assert_eq!(events(1_999 + FRAME_BYTES), [rejected]);
}
