//! Retries of administrative commands, which are idempotent.

use std::io;
use std::time::{Duration, Instant};

use redis_machine::phrases::{
    NO_MAJORITY_IN_REACH, NO_RUNNING_MAJORITY, NOT_EXECUTED, OUT_OF_REACH, TOO_MANY_CLIENTS,
};

use super::client::Client;
use super::error_reply::{Code, ErrorReply};
use crate::program;

/// How long a membership change may take.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
pub(crate) const PAUSE: Duration = Duration::from_millis(200);

/// Sends a command, and retries while it is blocked or its outcome is unknown. Gives up at the
/// second error of a node that reaches no majority, because no election can help it.
pub(crate) fn request_with_retries(client: &mut Client, args: &[&str]) -> io::Result<String> {
    retry(|| client.request_text(args))
}

fn retry(mut attempt: impl FnMut() -> io::Result<String>) -> io::Result<String> {
    let begin = Instant::now();
    let mut without_quorum = 0;
    let mut is_unknown = false;
    loop {
        let error = match attempt() {
            Ok(reply) => return Ok(reply),
            Err(error) => error,
        };
        let text = error.to_string();
        without_quorum += u32::from(text.contains(NO_MAJORITY_IN_REACH));
        if is_retryable(&error) && without_quorum < 2 && begin.elapsed() < TIMEOUT {
            is_unknown |= Code::of(&error) == Some(Code::Unknown);
            std::thread::sleep(PAUSE);
            continue;
        }

        let error = if is_unknown { still_unknown(&error) } else { error };
        if without_quorum < 2 {
            return Err(error);
        }
        let hint = program::fill("If they are lost for good: {program} ctl rescue");
        return Err(io::Error::other(format!("{error}. {hint}")));
    }
}

/// The error after an attempt whose outcome is unknown. The command may have been executed even if
/// later attempts were rejected.
fn still_unknown(error: &io::Error) -> io::Error {
    let last = error.to_string();
    let mut text = "UNKNOWN The command may have been executed, or may be yet".to_owned();
    if let Some(start) = last.find(OUT_OF_REACH) {
        text = format!("{text}. {}", &last[start..]);
    } else if !last.contains(NOT_EXECUTED) && Code::of(error) != Some(Code::Unknown) {
        text = format!("{text}. A later attempt has failed: {last}");
    }
    io::Error::new(error.kind(), ErrorReply(text))
}

/// Whether the command should be retried.
pub(crate) fn is_retryable(error: &io::Error) -> bool {
    matches!(Code::of(error), Some(Code::TryAgain | Code::ClusterDown | Code::Unknown))
}

/// Whether a later connection may succeed with the same options, unlike after a wrong password,
/// certificate or cluster ID.
pub(crate) fn is_transient(error: &io::Error) -> bool {
    let text = error.to_string();
    let states = [TOO_MANY_CLIENTS, NO_RUNNING_MAJORITY];
    match error.kind() {
        // Error replies have this kind, and network errors never do.
        io::ErrorKind::Other => {
            is_retryable(error)
                || Code::of(error) == Some(Code::DiskFull)
                || states.iter().any(|state| text.contains(state))
        }
        io::ErrorKind::InvalidInput | io::ErrorKind::InvalidData | io::ErrorKind::Unsupported => {
            false
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(errors: &[&str]) -> String {
        let mut errors = errors.iter().map(|text| Err(ErrorReply(text.to_string()).into()));
        retry(|| errors.next().unwrap_or(Ok("OK".into()))).unwrap_or_else(|it| it.to_string())
    }

    #[test]
    fn slow_election_is_awaited_while_a_majority_is_in_reach() {
        let down = "CLUSTERDOWN No leader, and it was not executed. Out of reach: 3";
        assert_eq!(outcome(&[down; 3]), "OK");
    }

    #[test]
    fn unknown_outcome_persists_across_retries() {
        let down = "CLUSTERDOWN No leader, and it was not executed. This node reaches no majority. Out of reach: 3";
        assert!(outcome(&[down, down]).starts_with(down));
        assert_eq!(outcome(&["UNKNOWN lost", down]), "OK");
        assert_eq!(outcome(&["REJECTED TRYAGAIN Too many commands wait"]), "OK");

        for later in [&[down, down][..], &["ERR node 2 is the last voter"]] {
            let text = outcome(&[&["UNKNOWN lost"], later].concat());
            assert!(text.starts_with("UNKNOWN") && !text.contains("not executed"), "{text}");
            assert!(text.contains("Out of reach: 3") || text.ends_with("last voter"), "{text}");
        }
    }
}
