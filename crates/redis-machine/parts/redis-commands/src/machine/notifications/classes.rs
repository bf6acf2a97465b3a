//! Classes of keyspace events: the letters of `notify-keyspace-events`.
//!
//! A set of classes is a `u16`. It is a replicated setting, so snapshots depend on these bits.

pub(in crate::machine) const GENERIC: u16 = 1;
pub(in crate::machine) const STRING: u16 = 1 << 1;
pub(in crate::machine) const LIST: u16 = 1 << 2;
pub(in crate::machine) const SET: u16 = 1 << 3;
pub(in crate::machine) const HASH: u16 = 1 << 4;
pub(in crate::machine) const ZSET: u16 = 1 << 5;
pub(super) const EXPIRED: u16 = 1 << 6;
pub(super) const EVICTED: u16 = 1 << 7;
pub(in crate::machine) const STREAM: u16 = 1 << 8;
/// Accepted but never published, because modules are not supported.
const MODULE: u16 = 1 << 9;
pub(super) const NEW: u16 = 1 << 10;
/// Events go to `__keyspace@0__:KEY`.
pub(super) const KEYSPACE: u16 = 1 << 11;
/// Events go to `__keyevent@0__:EVENT`.
pub(super) const KEYEVENT: u16 = 1 << 12;
/// Accepted but never published, because reads bypass the log.
const MISS: u16 = 1 << 13;

/// The classes that `A` stands for.
const ALL: u16 = NEW - 1;

/// The classes in effect until the setting is configured.
pub(super) const DEFAULT: u16 = ALL | KEYSPACE | KEYEVENT;

/// The class letters, in the order in which Redis 7.0 prints them.
const LETTERS: [(u8, u16); 15] = [
    (b'A', ALL),
    (b'g', GENERIC),
    (b'$', STRING),
    (b'l', LIST),
    (b's', SET),
    (b'h', HASH),
    (b'z', ZSET),
    (b'x', EXPIRED),
    (b'e', EVICTED),
    (b't', STREAM),
    (b'd', MODULE),
    (b'n', NEW),
    (b'K', KEYSPACE),
    (b'E', KEYEVENT),
    (b'm', MISS),
];

/// Parses class letters. Returns `None` if a letter is unknown.
pub(crate) fn parse_event_classes(letters: &[u8]) -> Option<u16> {
    letters.iter().try_fold(0, |classes, letter| {
        LETTERS.iter().find(|(known, _)| known == letter).map(|(_, class)| classes | class)
    })
}

/// Formats the classes for `CONFIG GET`. Like Redis 7.0, it omits `n` after `A`.
pub(crate) fn format_event_classes(classes: Option<u16>) -> String {
    let (mut left, mut letters) = (classes.unwrap_or(DEFAULT), String::new());
    for (letter, class) in LETTERS {
        if left & class == class {
            letters.push(letter.into());
            left &= !if class == ALL { ALL | NEW } else { class };
        }
    }
    letters
}

#[cfg(test)]
mod tests {
    use super::*;

    // Each pair was read from `redis-server` 7.0.15.
    #[test]
    fn letters_are_printed_as_in_redis() {
        let pairs = [
            ("", ""),
            ("Ex", "xE"),
            ("KEnmA", "AKEm"),
            ("g$lshzxetdnmKE", "AKEm"),
            ("nmdtexzhsl$", "$lshzxetdnm"),
        ];
        for (letters, printed) in pairs {
            let classes = parse_event_classes(letters.as_bytes()).unwrap();
            assert_eq!(format_event_classes(Some(classes)), printed);
        }
        assert_eq!(format_event_classes(None), "AKE");
        assert_eq!(parse_event_classes(b"KQ"), None);
    }
}
