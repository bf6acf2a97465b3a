//! Tests with high latency: a round trip takes most of the timeout, or more.

use super::*;

const ONE_WAY: Duration = Duration::from_millis(100);

/// Three nodes that have run for five seconds. A request at a follower takes 400 ms.
fn slow_cluster(timeout: Duration) -> Test {
    let mut test = Test::configured(|id| {
        let mut settings = settings::<Old>(id);
        settings.raft = settings.raft.election_timeout(SECOND).unwrap();
        settings.limits.timeout = timeout;
        settings
    });
    test.run_slowly(50);
    test
}

impl Test {
    fn run_slowly(&mut self, delays: u32) {
        for _ in 0..delays {
            while self.cluster.flush().unwrap() {}
            self.cluster.advance(ONE_WAY);
            for _ in 0..self.cluster.wire.len() {
                self.cluster.deliver(0).unwrap();
            }
            for node in IDS {
                let deadline = self.cluster.running(node).unwrap().deadline();
                if deadline.is_some_and(|due| due <= self.cluster.now()) {
                    self.cluster.wake(node).unwrap();
                }
            }
        }
    }

    fn follower(&self) -> NodeId {
        IDS.into_iter().find(|&node| self.status(node).leader != Some(node.0)).unwrap()
    }
}

#[test]
fn late_response_completes_resent_request() {
    let mut test = slow_cluster(ONE_WAY * 11 / 2);
    let follower = test.follower();
    for operation in [increment(false), Operation::Read(count())] {
        let request = test.begin(follower, operation);
        test.run_slowly(4);
        assert_eq!(test.result(request), Some(Ok(1)));
    }
}

#[test]
fn nodes_become_ready_despite_short_timeout() {
    let mut test = slow_cluster(ONE_WAY);
    assert!(IDS.iter().all(|&node| test.status(node).is_ready));

    // An idle cluster appends no further entries.
    let applied = |test: &Test| test.cluster.running(IDS[0]).unwrap().machine().applied_index();
    let before = applied(&test);
    test.run_slowly(50);
    assert_eq!(applied(&test), before);
}

#[test]
fn request_fails_at_its_timeout() {
    let mut test = slow_cluster(ONE_WAY * 2);
    let request = test.begin(test.follower(), Operation::Remove(SPARE));
    test.cluster.wire.clear();
    test.run_slowly(1);
    assert_eq!(test.result(request), None);
    test.run_slowly(2);
    assert_eq!(test.result(request), Some(Err(Error::Unknown(Reason::Timeout))));
}

#[test]
fn rejected_retry_of_change_is_unknown() {
    let mut test = Test::new();
    test.cluster.crash(IDS[2], 0).unwrap();
    let request = test.begin(IDS[1], Operation::Remove(IDS[0]));
    // The first copy could still arrive, when the removal is safe again.
    test.cluster.wire.clear();
    assert!(matches!(test.finish(request), Err(Error::Unknown(Reason::Invalid(_)))));
}

#[test]
fn change_rejected_by_one_of_two_leaders_is_unknown() {
    let mut test = Test::new();
    // The caller's node cannot know what the first leader does with its copy.
    let request = test.begin(IDS[2], Operation::Remove(IDS[1]));
    test.cluster.crash(IDS[0], 0).unwrap();
    assert!(matches!(test.finish(request), Err(Error::Unknown(Reason::Invalid(_)))));
}
