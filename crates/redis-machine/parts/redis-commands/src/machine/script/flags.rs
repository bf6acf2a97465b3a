//! Script flags, and the shebang line that declares them: `#!lua flags=no-writes`.

use super::super::history::ClusterVersion;

/// All flag names. Those missing from [`Flags`] concern Redis Cluster and stale replicas, and are
/// ignored.
pub(super) const NAMES: [&str; 5] =
    ["allow-cross-slot-keys", "allow-oom", "allow-stale", "no-cluster", "no-writes"];

/// Deduplicates flags and sorts them in the order of [`NAMES`].
pub(super) fn canonical(flags: &[&str]) -> Vec<&'static str> {
    NAMES.into_iter().filter(|name| flags.contains(name)).collect()
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Flags {
    /// Whether the script has a shebang or is a function. If so, it is assumed to write unless it
    /// has `no-writes`.
    pub(super) is_declared: bool,
    pub(super) is_read_only: bool,
    pub(super) allows_oom: bool,
}

impl Flags {
    pub(super) fn declared(names: &[&str]) -> Self {
        let is_read_only = names.contains(&"no-writes");
        Self { is_declared: true, is_read_only, allows_oom: names.contains(&"allow-oom") }
    }

    /// The flags of an `EVAL` script.
    pub(super) fn of_script(text: &[u8], version: ClusterVersion) -> Result<Self, String> {
        let Some(line) = text.strip_prefix(b"#!") else {
            return Ok(Self::default());
        };
        let line = line.split(|&byte| byte == b'\n').next().unwrap_or_default();
        let words = words(line, version).ok_or("ERR Invalid engine in script shebang")?;
        let engine = words.first().map_or("", String::as_str);
        if engine != "lua" {
            return Err(format!("ERR Unexpected engine in script shebang: {engine}"));
        }
        let mut names = Vec::new();
        for word in &words[1..] {
            let Some(list) = word.strip_prefix("flags=") else {
                return Err(format!("ERR Unknown lua shebang option: {word}"));
            };
            if list.is_empty() && version.parses_shebang_like_redis() {
                continue;
            }
            for name in list.split(',') {
                if !NAMES.contains(&name) {
                    return Err(format!("ERR Unexpected flag in script shebang: {name}"));
                }
                names.push(name);
            }
        }
        Ok(Self::declared(&names))
    }
}

/// Splits a shebang line into words, which may end in a quoted part. Returns `None` if the quotes
/// are unbalanced.
pub(super) fn words(line: &[u8], version: ClusterVersion) -> Option<Vec<String>> {
    let line = String::from_utf8_lossy(line);
    let unquoted = |word: &str| match word.find(['"', '\'']) {
        Some(at) if version.parses_shebang_like_redis() => {
            let (before, quoted) = word.split_at(at);
            let (quote, rest) = quoted.split_at(1);
            Some(format!("{before}{}", rest.strip_suffix(quote)?))
        }
        _ => Some(word.to_owned()),
    };
    line.split_whitespace().map(unquoted).collect()
}
