//! Tests of request completion: every request ends exactly once, as committed, lost, unknown,
//! readable or rejected.

use std::time::Duration;

use crate::common::clients::Completion;
use crate::common::messages::vote;
use crate::common::{Net, at};
use raft_core::parts::AppendResult;
use raft_core::{Config, Event, Index, Message, Outcome, Refusal, Request, Role, Term};
use transport::environment::{Choose, Seeded};
use transport::{Input, NodeId, Process, Time};

/// Elects node 1, and isolates it with an uncommitted proposal in its log.
fn isolate_with_proposal(net: &mut Net) -> transport::RequestId {
    net.elect(1);
    net.partition(&[1]);
    let request = net.propose(1);
    net.settle();
    assert_eq!((net.completion(request), net.log(1)), (None, vec![1, 1]));
    request
}

mod proposals {
    use super::*;

    #[test]
    fn proposals_share_one_append_and_record() {
        let mut net = Net::new(3);
        net.elect(1);
        let records = net.disk(1).durable().len();
        let requests: Vec<_> = (0..64).map(|_| net.propose(1)).collect();
        assert_eq!(net.node(1).deadline(), Some(Time::ZERO), "requests an immediate wake-up");
        net.flush();
        assert_ne!(net.node(1).deadline(), Some(Time::ZERO));
        assert_eq!(net.wire.len(), 2, "one append per peer");
        assert_eq!(net.disk(1).durable().len(), records + 1);

        net.settle();
        for (offset, request) in requests.into_iter().enumerate() {
            let index = Index(offset as u64 + 2);
            assert_eq!(net.completion(request), Some(Completion::Committed(index)));
        }
    }

    #[test]
    fn delivery_precedes_response() {
        let mut net = Net::new(1);
        net.elect(1);
        net.propose(1);
        net.settle();
        let tail: Vec<_> = net.events(1).iter().rev().take(2).collect();
        assert!(matches!(
            tail[..],
            [Event::Proposed { outcome: Outcome::Committed { .. }, .. }, Event::Committed(_),]
        ));
    }

    #[test]
    fn non_leader_rejects_with_hint() {
        let mut net = Net::new(3);
        net.elect(2);
        let request = net.propose(3);
        let hint = Some(NodeId(2));
        assert_eq!(net.completion(request), Some(Completion::Refused(Refusal::NotLeader, hint)));
        net.time_out(3);
        let request = net.propose(3);
        assert_eq!(net.completion(request), Some(Completion::Refused(Refusal::NotLeader, None)));
    }

    #[test]
    fn overload_rejects_until_requests_complete() {
        let mut net = Net::with(3, |config| config.requests_max(3).unwrap());
        net.elect(1);
        let first = [net.propose(1), net.propose(1), net.read(1)];
        for request in [net.propose(1), net.read(1)] {
            let leader = Some(NodeId(1));
            assert_eq!(
                net.completion(request),
                Some(Completion::Refused(Refusal::Overloaded, leader))
            );
        }
        net.flush();
        let still_full = net.propose(1);
        assert!(matches!(
            net.completion(still_full),
            Some(Completion::Refused(Refusal::Overloaded, _))
        ));

        net.settle();
        assert!(first.iter().all(|&request| net.completion(request).is_some()));
        let request = net.propose(1);
        net.settle();
        assert!(matches!(net.completion(request), Some(Completion::Committed(_))));
    }

    // openraft#1761, tikv#1315: every pending request must get a response.
    #[test]
    fn overwritten_proposal_reports_lost() {
        let mut net = Net::new(3);
        let request = isolate_with_proposal(&mut net);
        net.time_out(2);
        net.deliver_all();
        assert_eq!(net.role(2), Role::Leader);
        net.propose(2);
        net.settle();
        net.heal();
        net.run_ms(100);
        assert_eq!(net.completion(request), Some(Completion::Lost));
        net.check_end();
    }

    // The new leader's only entry may precede the old proposal's index, and the log may never reach
    // that index.
    #[test]
    fn proposal_beyond_new_log_reports_lost() {
        let mut net = Net::new(3);
        net.elect(1);
        net.partition(&[1]);
        let requests: Vec<_> = (0..5).map(|_| net.propose(1)).collect();
        net.settle();

        net.time_out(2);
        net.deliver_all();
        net.heal();
        net.run_ms(100);
        assert_eq!(net.log(1), [1, 2]);
        for request in requests {
            assert_eq!(net.completion(request), Some(Completion::Lost));
        }
    }

    #[test]
    fn deposed_leader_reports_late_commit() {
        let mut net = Net::new(3);
        net.elect(1);
        let request = net.propose(1);
        net.flush();

        // The append is delivered, but the responses are lost.
        net.cut_one_way(2, 1);
        net.cut_one_way(3, 1);
        net.deliver_all();
        net.partition(&[1]);
        net.time_out(2);
        net.deliver_all();
        assert_eq!(net.role(2), Role::Leader);
        assert_eq!(net.completion(request), None);

        net.heal();
        net.run_ms(100);
        assert_eq!(net.completion(request), Some(Completion::Committed(Index(2))));
    }

    #[test]
    fn outcome_is_unknown_after_timeout() {
        let mut net = Net::with(3, |config| config.outcome_timeout(Duration::from_secs(1)));
        let request = isolate_with_proposal(&mut net);
        net.run_ms(900);
        assert_ne!(net.role(1), Role::Leader);
        assert_eq!(net.completion(request), None);
        net.run_ms(500);
        assert_eq!(net.completion(request), Some(Completion::Unknown));
        // The entry may still commit, but the request must not complete twice.
        net.heal();
        net.run_ms(1_000);
        net.check_end();
    }

    #[test]
    fn higher_term_rejects_buffered_requests() {
        let mut net = Net::new(3);
        net.elect(1);
        let (write, read) = (net.propose(1), net.read(1));
        let term = Term(9);
        net.inject(1, 2, Message::VoteReply { term, granted: false });
        for request in [write, read] {
            let lost = Completion::Refused(Refusal::LostLeadership, None);
            assert_eq!(net.completion(request), Some(lost));
        }
    }

    #[test]
    fn quorum_loss_rejects_buffered_proposal() {
        let mut net = Net::new(3);
        net.elect(1);
        net.partition(&[1]);
        net.advance(Duration::from_millis(400));
        let request = net.propose(1);
        net.wake(1);
        assert_eq!(net.role(1), Role::Follower);
        let lost = Completion::Refused(Refusal::LostLeadership, None);
        assert_eq!((net.completion(request), net.log(1)), (Some(lost), vec![1]));
    }

    #[test]
    fn requests_complete_without_quorum() {
        let mut net = Net::with(2, |config| config.outcome_timeout(Duration::from_secs(1)));
        net.elect(1);
        net.crash(2, 0);
        let (write, read) = (net.propose(1), net.read(1));
        net.run_ms(2_000);
        assert_eq!(net.completion(write), Some(Completion::Unknown));
        assert!(matches!(net.completion(read), Some(Completion::Refused(..))));
    }
}

mod reads {
    use super::*;

    #[test]
    fn single_node_reads_immediately() {
        let mut net = Net::new(1);
        net.elect(1);
        let write = net.propose(1);
        net.settle();
        let read = net.read(1);
        net.flush();
        assert_eq!(net.completion(write), Some(Completion::Committed(Index(2))));
        assert_eq!(net.completion(read), Some(Completion::Readable(Index(2))));
    }

    #[test]
    fn two_node_read_waits_for_peer() {
        let mut net = Net::new(2);
        net.elect(1);
        let read = net.read(1);
        net.flush();
        assert_eq!(net.completion(read), None);
        net.deliver_all();
        assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
    }

    #[test]
    fn concurrent_reads_share_one_round() {
        let mut net = Net::new(5);
        net.elect(1);
        let reads: Vec<_> = (0..100).map(|_| net.read(1)).collect();
        net.flush();
        assert_eq!(net.wire.len(), 4);
        net.deliver_all();
        assert!(
            reads.iter().all(|&read| matches!(net.completion(read), Some(Completion::Readable(_))))
        );
    }

    #[test]
    fn rejected_append_confirms_read_round() {
        // The follower lags, but has not seen a newer leader, which is all that ReadIndex needs.
        let mut net = Net::new(3);
        net.elect(1);
        let read = net.read(1);
        net.flush();
        net.wire.clear();
        let verdict =
            AppendResult::Conflict { previous: Index(1), hint: raft_core::Position::default() };
        let (term, round) = (Term(1), 1);
        net.inject(1, 2, Message::AppendReply { term, round, verdict });
        assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
    }

    #[test]
    fn next_heartbeat_confirms_lost_round() {
        let mut net = Net::new(3);
        net.elect(1);
        let read = net.read(1);
        net.flush();
        net.wire.clear();
        net.heartbeat(1);
        assert_eq!(net.completion(read), Some(Completion::Readable(Index(1))));
    }
}

/// Sends requests to all nodes under random partitions. None may be pending after the network
/// heals.
#[test]
fn requests_complete_once_under_leader_churn() {
    let config = |config: Config| {
        config.requests_max(20).unwrap().outcome_timeout(Duration::from_millis(800))
    };
    let mut kinds = [0_u32; 5];
    for seed in 0..60 {
        let mut net = Net::seeded(3, seed, config, |_| Vec::new());
        let mut random = Seeded::new(seed);
        let mut submitted = Vec::new();
        for _ in 0..120 {
            let node = random.choose(3) as u32 + 1;
            match random.choose(8) {
                0 => net.partition(&[node]),
                1 | 2 => net.heal(),
                _ => {}
            }
            for _ in 0..random.choose(12) {
                let to = if random.choose(4) == 0 { node } else { net.leader().unwrap_or(node) };
                submitted.push(if random.choose(3) == 0 { net.read(to) } else { net.propose(to) });
            }
            let millis = random.choose(120);
            net.run_ms(millis);
        }

        net.heal();
        net.run_ms(2_000);
        for request in submitted {
            let kind = match net.completion(request).expect("every request ends") {
                Completion::Committed(_) => 0,
                Completion::Readable(_) => 1,
                Completion::Lost => 2,
                Completion::Refused(..) => 3,
                Completion::Unknown => 4,
                Completion::Crashed | Completion::Done => continue,
            };
            kinds[kind] += 1;
        }
        net.check_end();
    }

    assert!(kinds.iter().all(|&count| count > 0), "every outcome must occur: {kinds:?}");
}

#[test]
fn outcome_timeout_fires_before_any_other_timer() {
    let mut net = Net::with(3, |config| config.outcome_timeout(Duration::from_millis(10)));
    net.elect(1);
    let write = net.propose(1);
    net.settle_without(1);
    net.inject(1, 2, vote(2, at(0, 0)));

    net.run_ms(11);
    assert_eq!(net.completion(write), Some(Completion::Unknown));
}

/// Each command has 8 bytes. One that exceeds the limit by itself must still be accepted.
#[test]
fn open_bytes_max_bounds_buffer_and_uncommitted_log() {
    for (bytes_max, accepted) in [(4, 1), (16, 2), (20, 2)] {
        let limit = |config: Config| config.open_bytes_max(bytes_max)?.command_bytes_max(8);
        let mut net = Net::with(3, |config| limit(config).unwrap());
        net.elect(1);
        let writes = [(); 4].map(|()| net.propose(1));
        let open = writes.iter().filter(|&&write| net.completion(write).is_none());
        assert_eq!(open.count(), accepted, "within {bytes_max} bytes");
        assert!(net.node(1).has_buffered_proposals());

        net.settle_without(1);
        assert!(!net.node(1).has_buffered_proposals());
        for _ in 0..10 {
            net.propose(1);
            net.settle();
        }
        assert_eq!(net.log(1).len(), 1 + bytes_max.div_ceil(8), "within {bytes_max} bytes");
    }
}

#[test]
fn disk_timeout_starts_with_first_write_after_idle_period() {
    let mut net = Net::with(3, |config| config.disk_timeout(Duration::from_secs(1)));
    net.elect(1);
    net.run_ms(2_000);
    net.sync_at_once(false);
    net.propose(1);
    for _ in 0..50 {
        net.run_ms(10);
        net.sync(2);
    }
    assert_eq!((net.role(1), net.term(1)), (Role::Leader, 1));
    assert_eq!(net.node(1).status().unwritten_bytes, 8);
}

/// A later leader may overwrite the entry, but not a snapshot that includes it.
#[test]
fn snapshot_of_uncommitted_entry_is_rejected() {
    let mut net = Net::new(3);
    net.elect(1);
    net.propose(1);
    net.settle_without(1);

    let id = net.monitor.clients.begin(1);
    let request = Request::Snapshot { id, index: Index(2), commands: vec![], is_last: true };
    net.step(NodeId(1), Input::Request(request)).unwrap();
    assert!(matches!(net.completion(id), Some(Completion::Refused(Refusal::BadSnapshot, _))));
}
