//! The text of `--version`: the package version and, in a release build, the commit.
//!
//! Only a `main.rs` expands [`version!`](crate::version!) and passes the text to its library, so a
//! commit recompiles nothing else. `build.rs` explains the mechanism.

include!(concat!(env!("OUT_DIR"), "/reflog.rs"));

/// The length of an abbreviated commit hash.
const DIGITS: usize = 10;

/// Expands to the text of `--version`, as a `&'static str`.
#[macro_export]
macro_rules! version {
    // A constant, so that the rest of the reflog stays out of the binary.
    () => {
        $crate::version::text(const { $crate::version::commit($crate::reflog!()) })
    };
}

/// The commit in the last entry of a reflog. An entry is a line that begins with `OLD NEW`.
pub const fn commit(reflog: &[u8]) -> Option<[u8; DIGITS]> {
    let mut at = reflog.len().saturating_sub(1);
    while at > 0 && reflog[at - 1] != b'\n' {
        at -= 1;
    }
    while at < reflog.len() && reflog[at] != b' ' {
        at += 1;
    }
    match reflog.split_at(at).1 {
        [b' ', new @ ..] => new.first_chunk().copied(),
        _ => None,
    }
}

/// The package version, followed by the commit if it is known.
pub fn text(commit: Option<[u8; DIGITS]>) -> &'static str {
    let version = env!("CARGO_PKG_VERSION");
    match commit {
        Some(commit) => format!("{version} ({})", commit.escape_ascii()).leak(),
        None => version,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_uses_last_reflog_entry() {
        let first = "000000000000 0123456789ab A <a> 1 +0000\tclone\n";
        let second = "0123456789ab fedcba987654 A <a> 2 +0000\tcommit: a b\n";
        let version = |reflog: &str| text(commit(reflog.as_bytes()));
        assert!(version(first).ends_with(" (0123456789)"));
        assert!(version(&format!("{first}{second}")).ends_with(" (fedcba9876)"));
        for unusable in ["", "\n", "0123456789ab", "0123456789ab fed"] {
            assert_eq!(version(unusable), env!("CARGO_PKG_VERSION"));
        }
    }
}
