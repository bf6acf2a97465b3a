//! Format compatibility: messages and records of the first release, byte for byte.
#![cfg(feature = "serde")]

use stores::{eventual, strong};
use testkit::fixture::assert_unchanged;

#[test]
fn first_release_formats_are_unchanged() {
    let stored = include_str!("../data/stored-strong.txt");
    assert_unchanged::<strong::Message>("message", stored);
    assert_unchanged::<strong::Record>("record", stored);
    let stored = include_str!("../data/stored-eventual.txt");
    assert_unchanged::<eventual::Message>("message", stored);
    assert_unchanged::<eventual::Record>("record", stored);
}
