//! Retries of administrative commands, which are idempotent.

use std::io;
use std::time::{Duration, Instant};

use super::client::Client;
use crate::program;

/// How long a membership change may take.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);
pub(super) const PAUSE: Duration = Duration::from_millis(200);

/// Sends a command, and retries while it is blocked or its outcome is unknown. Gives up at the
/// second error that names unreachable members, because an election would have finished by then.
pub(crate) fn order(client: &mut Client, words: &[&str]) -> io::Result<String> {
    let begin = Instant::now();
    let mut refusals = 0;
    loop {
        match client.ask_text(words) {
            Err(error) if error.to_string().contains("Out of reach: ") && refusals == 1 => {
                let hint = program::fill("If they are lost for good: {program} ctl rescue");
                return Err(io::Error::other(format!("{error}. {hint}")));
            }
            Err(error) if is_open(&error) && begin.elapsed() < PATIENCE => {
                refusals += u32::from(error.to_string().contains("Out of reach: "));
                std::thread::sleep(PAUSE);
            }
            outcome => return outcome,
        }
    }
}

/// Whether the command should be retried.
pub(crate) fn is_open(error: &io::Error) -> bool {
    let text = error.to_string();
    let codes = ["TRYAGAIN", "CLUSTERDOWN", "UNKNOWN"];
    codes.iter().any(|code| text.starts_with(code))
}
