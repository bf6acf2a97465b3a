//! Parsing of numeric arguments, and the error for a wrong number of arguments.

pub(super) fn parse<T: std::str::FromStr>(bytes: &[u8]) -> Option<T> {
    std::str::from_utf8(bytes).ok()?.parse().ok()
}

pub(super) fn wrong_number(command: &str) -> String {
    format!("ERR wrong number of arguments for '{}' command", command.to_lowercase())
}
