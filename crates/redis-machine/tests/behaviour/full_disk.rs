//! Reads at a single node whose disk stores no further record.

use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use transport::driver::Driver;
use transport::{Effect, NodeId, RequestId, Time};

struct Single {
    driver: Driver<Node>,
    now: Time,
    is_full: bool,
}

impl Single {
    /// Sends a command, runs for a second, and returns the reply, if any.
    fn call(&mut self, call: &[&str]) -> Option<String> {
        let request = RequestId(self.now.as_nanos());
        let is_read = call[0] == "GET";
        self.driver.set_disk_full(self.is_full);
        self.driver
            .request(Request { id: request, calls: Calls::new([call]), is_read }, self.now)
            .unwrap();

        let mut reply = None;
        for _ in 0..100 {
            self.now = self.now + Duration::from_millis(10);
            self.driver.wake(self.now);
            while let Some(effect) = self.driver.next_effect().unwrap() {
                match effect {
                    Effect::Persist { token, .. } if !self.is_full => {
                        self.driver.durable(token, self.now).unwrap();
                    }
                    Effect::Emit { event: Event::Done { id, replies }, .. } if id == request => {
                        reply = String::from_utf8(replies.to_vec()).ok();
                    }
                    _ => {}
                }
            }
        }
        reply
    }
}

#[test]
fn expired_key_blocks_only_its_own_reads() {
    let config = NodeConfig::new(raft_core::Config::new(NodeId(1), [NodeId(1)]).unwrap());
    let driver = Driver::recover(NodeId(1), &config, Vec::new(), 1).unwrap();
    let mut node = Single { driver, now: Time::ZERO, is_full: false };
    node.call(&["SET", "order", "1"]).unwrap();
    node.call(&["SET", "session", "1", "EX", "3"]).unwrap();

    node.is_full = true;
    for second in 0..15 {
        assert_eq!(
            node.call(&["GET", "order"]).as_deref(),
            Some("$1\r\n1\r\n"),
            "after {second} s"
        );
    }
    assert_eq!(node.call(&["GET", "session"]), None);
}
