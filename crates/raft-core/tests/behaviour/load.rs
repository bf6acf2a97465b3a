//! Liveness under sustained load: requests must not starve retransmission, compaction or leases.

use std::time::Duration;

use crate::common::Net;

#[test]
fn lost_snapshot_is_resent_during_reads() {
    let mut net = Net::with(3, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.crash(3, 0);

    // The append after the compaction finds the follower's window full, and starts the transfer.
    for _ in 0..100 {
        net.propose(1);
        net.settle();
    }
    net.snapshot(1);
    net.propose(1);
    net.settle();

    net.restart(3);
    for _ in 0..40 {
        net.read(1);
        net.run_ms(10);
    }
    assert_eq!(net.commit(3), net.commit(1));
}

#[test]
fn frequent_snapshots_do_not_postpone_compaction() {
    let mut net = Net::with(3, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.sync_at_once(false);

    for _ in 0..10 {
        // The leader's fsync covers only the records from before its latest snapshot.
        let syncing = net.disk(1).unsynced();
        net.propose(1);
        net.settle();
        net.sync(2);
        net.sync(3);
        net.settle();
        net.snapshot(1);
        net.sync_up_to(1, syncing);
        assert!(net.log(1).len() <= 2, "{:?}", net.log(1));
    }

    net.sync(1);
    assert!(net.log(1).is_empty());
}

#[test]
fn lease_starts_despite_many_open_rounds() {
    let mut net = Net::with(3, |config| config.lease_reads(0).unwrap());
    net.elect(1);
    let began = net.now();
    for _ in 0..200 {
        net.read(1);
        net.flush();
        net.advance(Duration::from_micros(200));
    }

    // Only the second round is acknowledged, which began 200 µs after the first.
    let request = net.take(1, 2).remove(1);
    let response = net.inject(2, 1, request).remove(0);
    net.inject(1, 2, response);
    let read = net.read(1);
    assert!(net.completion(read).is_some(), "the lease is valid");

    net.advance_to(began + Duration::from_micros(150_200));
    let read = net.read(1);
    assert_eq!(net.completion(read), None, "the lease has expired");
}
