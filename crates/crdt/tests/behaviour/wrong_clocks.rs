//! Last-writer-wins registers after a write from the future (sillsdev/harmony#7), and their writers.

use crdt::{DriftPolicy, Hlc, HlcStamp, LwwRegister, Merge, OrMap};

type Notes = OrMap<&'static str, LwwRegister<&'static str, char>>;

const NOW_MS: u64 = 1_800_000_000_000;
const DAY_MS: u64 = 86_400_000;
const FUTURE_MS: u64 = NOW_MS + 1_095 * DAY_MS;

/// Writes as the README does.
fn write(notes: &mut Notes, actor: char, key: &'static str, text: &'static str, now_ms: u64) {
    notes.update(&actor, key, |it| it.set(text, &mut Hlc::new(DriftPolicy::Off), now_ms)).unwrap();
}

#[test]
fn new_clocks_confine_a_future_timestamp() {
    let (mut tablet, mut phone, mut laptop) = (Notes::new(), Notes::new(), Notes::new());
    write(&mut tablet, 't', "title", "typo", FUTURE_MS);
    phone.merge(&tablet);
    write(&mut phone, 'p', "title", "fixed", NOW_MS);

    write(&mut phone, 'p', "due", "early", NOW_MS + 1);
    write(&mut laptop, 'l', "due", "late", NOW_MS + 30 * DAY_MS);
    tablet.merge(&phone);
    tablet.merge(&laptop);
    assert_eq!(tablet.to_string(), "{due: late, title: fixed}");

    // The later write has the smaller timestamp, because it is to another key.
    let (title, due) = (tablet.get("title").unwrap(), tablet.get("due").unwrap());
    assert!(due.stamp() < title.stamp());
    assert_eq!((title.writer(), due.writer()), (&'p', &'l'));
}

#[test]
fn new_clocks_order_writes_within_a_millisecond() {
    let mut register = LwwRegister::new();
    let mut peer = LwwRegister::new();
    for (value, now_ms) in [(1, NOW_MS), (2, NOW_MS), (3, NOW_MS - DAY_MS)] {
        let clock = &mut Hlc::new(DriftPolicy::Off);
        assert!(peer.merge(&register.set_with_delta(&'a', value, clock, now_ms).unwrap()));
        assert_eq!(peer.get(), Some(&value));
    }
}

#[test]
fn greatest_marker_wins_under_a_constant_timestamp() {
    let (mut here, mut there) = (LwwRegister::new(), LwwRegister::new());
    assert_eq!(here.writer(), None);
    assert!(here.set_at(&(2, 'a'), "new", HlcStamp::MIN));
    assert!(there.set_at(&(1, 'b'), "old", HlcStamp::MIN));

    assert!(!here.merge(&there));
    assert!(there.merge(&here));
    assert_eq!((there.get(), there.writer()), (Some(&"new"), Some(&(2, 'a'))));
}
