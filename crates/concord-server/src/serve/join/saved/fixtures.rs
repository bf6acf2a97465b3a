//! Tests of `node.toml` as releases wrote it. See `tests/data/README.md`.

use std::num::NonZeroU64;
use std::path::Path;

use super::{Saved, file};
use crate::serve::{self, Serve, member};

fn read(fixture: &str) -> (Serve, Saved) {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(fixture);
    let options = serve::file::read(&file(&data), None).unwrap();
    (options, Saved::read(&data).unwrap())
}

fn member_ids(options: &Serve) -> Vec<u32> {
    options.member.iter().map(|text| member::parse(text).unwrap().id().0).collect()
}

#[test]
fn finished_joins_of_releases_open() {
    let releases = ["b2d9a5f", "91fbe0d5", "0.1.1", "0.1.2", "0.1.4", "0.1.7", "0.2.0"];
    let clusters = releases.map(|release| (release, "l'été"));
    for (release, cluster) in [("55605d8", "concord")].into_iter().chain(clusters) {
        let (options, saved) = read(&format!("serve-{release}"));
        assert_eq!((&*options.cluster, options.node), (cluster, Some(2)), "{release}");
        assert_eq!(member_ids(&options), [2, 1], "{release}");
        assert!(options.joined && saved.has_joined, "{release}");
    }
}

#[test]
fn unfinished_join_of_release_opens() {
    let (options, saved) = read("joining-0.1.7");
    assert!(options.is_joining() && !saved.has_joined);
    assert_eq!(member_ids(&options), [2, 1]);
    assert_eq!(saved.contact.as_deref(), Some("127.0.0.1:26711"));
    assert_eq!(saved.cluster_id, NonZeroU64::new(0x8375_1061_82d9_0c5d));
}
