//! The file `verdict` as releases wrote it. See `tests/data/README.md`.

use transport::{NodeId, Token};

use crate::lifecycle::files::{File, MemoryFiles, Verdict};

/// The file of the first release with this cause. A new cause needs one too.
fn fixture(verdict: Verdict) -> Vec<u8> {
    let name = match verdict {
        Verdict::RolledBack { .. } => "rolled-back-0.1.1",
        Verdict::SecondCluster { .. } => "second-cluster-0.1.1",
        Verdict::LostDisk { .. } => "lost-disk-0.1.2",
        Verdict::OldCopy { .. } => "old-copy-0.1.3",
        Verdict::Excluded { .. } => "excluded-0.1.3",
        Verdict::OtherSurvivor { .. } => "other-survivor-0.1.4",
    };
    std::fs::read(format!("{}/tests/data/verdicts/{name}.txt", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

#[test]
fn verdicts_of_releases_keep_their_causes() {
    let peer = NodeId(2);
    for verdict in [
        Verdict::RolledBack { peer, lost: Token(4711) },
        Verdict::SecondCluster { peer },
        Verdict::LostDisk { peer },
        Verdict::OldCopy { peer },
        Verdict::Excluded { peer },
        Verdict::OtherSurvivor { peer },
    ] {
        let mut files = MemoryFiles::from([(File::Verdict, fixture(verdict))]);
        assert_eq!(Verdict::read(&mut files).unwrap(), Some(verdict));
    }
}
