//! Tests of the entry version: agreement in a cluster with mixed releases, and admission of
//! idempotency keys.

use super::*;
use crate::entry::ENTRY_VERSION;

/// The counter [`Old`], whose reply takes 40 bytes more in its encoding.
#[derive(Default, Deserialize, Serialize)]
struct Verbose(u64);

impl Service for Verbose {
    type Command = OldCommand;
    type Reply = String;

    fn apply(&mut self, _: OldCommand, _: crate::Context) -> String {
        self.0 += 1;
        format!("{:039}", self.0)
    }
}

/// Room for eight keys of [`Old`], or six of [`Verbose`].
fn small_table<S: Service>(id: NodeId) -> Settings {
    let mut settings = settings::<S>(id);
    settings.limits.key_bytes_max = 1_000;
    settings
}

/// A node of the release that supports only entry version 1.
fn earlier_release(id: NodeId) -> Settings {
    let mut settings = small_table::<Old>(id);
    settings.build.entry_versions.supported = 1;
    settings
}

fn keyed(number: u8) -> Operation {
    Operation::write::<Old>(Some(&[number]), &OldCommand {}).unwrap()
}

impl Test {
    fn entry_versions(&self) -> [u32; 3] {
        IDS.map(|node| self.status(node).entry_version)
    }

    /// The number of writes that each node has applied.
    fn counts(&mut self) -> [u64; 3] {
        self.run(SECOND);
        IDS.map(|node| {
            let state = self.cluster.running(node).unwrap().machine().state();
            let old = state.downcast_ref::<Old>().map(|old| old.0);
            old.or(state.downcast_ref::<Verbose>().map(|verbose| verbose.0)).unwrap()
        })
    }

    /// Writes with ten keys, one after the other. Returns how many are acknowledged.
    fn fill_table(&mut self, node: NodeId) -> u64 {
        let mut acknowledged = 0;
        for number in 0..10 {
            match self.call(node, keyed(number)) {
                Ok(_) => acknowledged += 1,
                Err(error) => assert_eq!(error, Error::NotExecuted(Reason::KeyTableFull)),
            }
        }
        acknowledged
    }
}

#[test]
fn replicas_agree_despite_different_reply_sizes() {
    for (verbose, admitted) in [(IDS[0], 6), (IDS[2], 8)] {
        let mut test = Test::led_by_first(|id| {
            if id == verbose { small_table::<Verbose>(id) } else { small_table::<Old>(id) }
        });
        assert_eq!(test.fill_table(IDS[1]), admitted);
        assert_eq!(test.counts(), [admitted; 3]);
    }
}

#[test]
fn replay_with_longer_replies_keeps_all_writes() {
    let mut test = Test::led_by_first(small_table::<Old>);
    assert_eq!(test.fill_table(IDS[0]), 8);
    IDS.into_iter().for_each(|node| test.restart_with(small_table::<Verbose>(node)));
    assert_eq!(test.counts(), [8; 3]);
}

#[test]
fn full_table_frees_keys_while_idle() {
    let mut test = Test::led_by_first(|id| {
        let mut settings = small_table::<Old>(id);
        settings.limits.key_window = 3 * SECOND;
        settings
    });
    assert_eq!(test.fill_table(IDS[1]), 8);
    assert_eq!(test.call(IDS[2], keyed(2)), Ok(3));
    test.run(3 * SECOND);
    assert_eq!(test.call(IDS[2], keyed(9)), Ok(9));
}

#[test]
fn keyed_write_waits_for_newest_entry_version() {
    let mut test = Test::starting::<Old>();
    test.cluster.crash(IDS[2], 0).unwrap();
    let write = test.begin(IDS[0], keyed(0));
    test.run(SECOND);
    assert!(test.status(IDS[0]).is_ready && test.result(write).is_none());
    test.cluster.restart(IDS[2]).unwrap();
    assert_eq!((test.finish(write), test.status(IDS[0]).entry_version), (Ok(1), ENTRY_VERSION));
}

#[test]
fn mixed_releases_log_only_version_1_entries() {
    for last in IDS {
        let mut test = Test::led_by_first(earlier_release);
        for node in IDS.into_iter().filter(|&node| node != last) {
            test.restart_with(small_table::<Old>(node));
        }
        assert_eq!((test.fill_table(IDS[1]), test.counts()), (8, [8; 3]));
        let log = test.cluster.running(last).unwrap().replica.raft().log();
        for entry in log.batches().iter().flat_map(raft_core::Batch::entries) {
            let Entry::Stamped(_, action) = entry else { panic!("{entry:?}") };
            assert!(matches!(action, Action::Open(_) | Action::Write(_)), "{action:?}");
        }

        test.restart_with(small_table::<Old>(last));
        assert_eq!((test.entry_versions(), test.counts()), ([ENTRY_VERSION; 3], [8; 3]));
        assert_eq!(test.fill_table(last), 8, "the keys of version 1 are still known");
    }
}

/// Nodes 1 and 2 are upgraded, and node 3 is not. Node 1 is the leader.
fn half_upgraded() -> Test {
    let mut test =
        Test::led_by_first(
            |id| {
                if id == IDS[2] { earlier_release(id) } else { small_table::<Old>(id) }
            },
        );
    test.run(SECOND);
    assert_eq!(test.entry_versions(), [1; 3]);
    test
}

#[test]
fn rolled_back_node_blocks_entry_version() {
    let mut test = half_upgraded();
    // Node 2's last note is still recent when the last node is upgraded.
    test.reboot(earlier_release(IDS[1]));
    test.run(SECOND / 5);
    assert!(test.status(IDS[1]).is_ready);
    test.restart_with(small_table::<Old>(IDS[2]));
    assert_eq!(test.entry_versions(), [1; 3]);
}

#[test]
fn stopped_node_blocks_entry_version() {
    let mut test = half_upgraded();
    test.cluster.crash(IDS[1], usize::MAX).unwrap();
    test.run(2 * SECOND);
    test.restart_with(small_table::<Old>(IDS[2]));
    assert_eq!(test.status(IDS[0]).entry_version, 1);
    test.restart_with(small_table::<Old>(IDS[1]));
    assert_eq!(test.entry_versions(), [ENTRY_VERSION; 3]);
}

#[test]
fn learner_blocks_entry_version_until_removed() {
    let mut test = half_upgraded();
    test.cluster.crash(SPARE, 0).unwrap();
    test.call(IDS[0], Operation::Add(SPARE, "n4:1".into())).unwrap_err();
    test.restart_with(small_table::<Old>(IDS[2]));
    assert_eq!(test.entry_versions(), [1; 3]);
    test.call(IDS[0], Operation::Remove(SPARE)).unwrap();
    test.run(SECOND);
    assert_eq!(test.entry_versions(), [ENTRY_VERSION; 3]);
}
