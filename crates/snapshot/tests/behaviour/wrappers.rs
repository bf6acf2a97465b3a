//! The wrappers enforce the size limits of the environment.

use snapshot::fifo::{FRAME_BYTES, Fifo, FifoConfig, FifoEvent, SessionEnd};
use transport::{Context, Driver, Effects, Input, Limits, NodeId, Process, Time};

#[test]
fn fifo_rejects_message_above_environment_limit() {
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
