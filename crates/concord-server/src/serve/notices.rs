//! Logging of the runtime's notices.
//!
//! A dedicated thread logs them, because the main thread blocks on the node during a long step, and
//! the notice about that step must not be delayed.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use runtime::Notice;

use super::advice::{self, ID_UNSTATED};
use crate::exit::BadInput;
use crate::journal::Journal;

/// Limits the log to one line a minute if a peer keeps sending an invalid message.
const LINK_NOTICE_PAUSE: Duration = Duration::from_secs(60);

/// Logs notices until the node has exited. The caller reports the exit itself, with recovery
/// advice. If a log entry could not be applied, the thread returns the notice about it.
pub(super) fn log(
    notices: Receiver<Notice>,
    journal: Arc<Journal>,
    data: PathBuf,
    is_local: bool,
) -> Result<JoinHandle<Option<String>>, BadInput> {
    let log = move || {
        let mut link_notice: Option<Instant> = None;
        for notice in notices {
            match notice {
                Notice::Exited(_) => {}
                Notice::Warning(warning) if warning.kind == "entry-failed" => {
                    return Some(warning.message);
                }
                // The nodes of `--local` share one directory, and are meant for trials.
                Notice::Warning(warning) if warning.kind == ID_UNSTATED && is_local => {}
                Notice::Warning(warning) if warning.kind == "segment-missing" => {
                    journal.error(advice::with_steps(&warning, &data));
                }
                Notice::Warning(warning) => journal.warn(advice::with_steps(&warning, &data)),
                _ if link_notice.is_some_and(|at| at.elapsed() < LINK_NOTICE_PAUSE) => {}
                _ => {
                    link_notice = Some(Instant::now());
                    journal.warn(notice);
                }
            }
        }
        None
    };
    thread::Builder::new().name("notices".into()).spawn(log).map_err(BadInput::new)
}
