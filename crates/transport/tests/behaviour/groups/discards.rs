//! Records that a group discards before a checkpoint, such as the chunks of an abandoned snapshot.

use transport::Token;

use super::{A, Action, B, NODE, TestCluster, start_cluster, submit};

/// Lets group `A` write a record, and returns its token.
fn write(cluster: &mut TestCluster, action: Action) -> Token {
    submit(cluster, A, action);
    cluster.process(NODE).unwrap().get(A).unwrap().written.last().unwrap().0
}

/// Compacts the log many times, restarts the node, and returns the records of group `A`.
fn recover_after_compaction(cluster: &mut TestCluster) -> Vec<u64> {
    for value in 0..200 {
        submit(cluster, B, Action::Checkpoint(value, 0));
        cluster.sync_first(NODE, usize::MAX).unwrap();
    }
    cluster.crash(NODE, 0).unwrap();
    cluster.restart(NODE).unwrap();

    let recovered = &cluster.process(NODE).unwrap().get(A).unwrap().recovered;
    recovered.iter().map(|stored| stored.record).collect()
}

#[test]
fn discarded_records_do_not_accumulate() {
    for is_durable in [true, false] {
        let mut cluster = start_cluster(&[A, B]);
        cluster.sync_at_once(is_durable);
        write(&mut cluster, Action::Write(7));

        for _ in 0..1_000 {
            let chunk = write(&mut cluster, Action::Write(0));
            submit(&mut cluster, A, Action::Discard(chunk));
            cluster.sync_first(NODE, usize::MAX).unwrap();

            assert!(cluster.process(NODE).unwrap().get(A).unwrap().durable >= chunk);
            assert!(cluster.nodes()[&NODE].disk().durable().len() < 60);
        }
        assert_eq!(recover_after_compaction(&mut cluster), [7]);
    }
}

#[test]
fn discard_spares_checkpoint_and_other_groups() {
    let mut cluster = start_cluster(&[A, B]);
    let first = write(&mut cluster, Action::Write(1));
    let second = write(&mut cluster, Action::Write(2));
    let checkpoint = write(&mut cluster, Action::Checkpoint(3, 2));

    submit(&mut cluster, A, Action::Discard(first));
    submit(&mut cluster, B, Action::Discard(second));
    submit(&mut cluster, A, Action::Discard(checkpoint));
    assert_eq!(recover_after_compaction(&mut cluster), [3, 2]);
}
