//! Internal requests of the server: recording its own address, and transferring leadership.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use runtime::Runtime;
use transport::{FinalEvent, RequestId};

use crate::{Calls, Event, Node, Request};

/// The IDs of internal requests: above the connection IDs, and below the fixed IDs near `u64::MAX`.
const IDS: std::ops::Range<u64> = 0xe << 60..0xf << 60;

#[derive(Debug, Default)]
pub(super) struct InternalRequests {
    table: Mutex<Table>,
    ended: Condvar,
}

#[derive(Debug, Default)]
struct Table {
    count: u64,
    /// One entry per waiting thread, with the reply once it has arrived.
    open: Vec<(RequestId, Option<String>)>,
}

impl InternalRequests {
    /// Submits a request, and returns the first line of its reply, or `None` if there is no reply
    /// within `timeout`.
    pub(super) fn run(
        &self,
        runtime: &Runtime<Node>,
        (calls, is_read): (Calls, bool),
        timeout: Duration,
    ) -> Option<String> {
        let mut table = self.table();
        let id = RequestId(IDS.start + table.count);
        table.count += 1;
        table.open.push((id, None));
        drop(table);

        let is_accepted = runtime.request(Request { id, calls, is_read }).is_ok();
        let waits = |table: &mut Table| is_accepted && table.open.contains(&(id, None));
        let waited = self.ended.wait_timeout_while(self.table(), timeout, waits);
        let mut table = waited.unwrap_or_else(PoisonError::into_inner).0;
        let at = table.open.iter().position(|open| open.0 == id)?;
        table.open.swap_remove(at).1.filter(|line| !line.is_empty())
    }

    /// Consumes the event and returns `true` if it completes an internal request.
    pub(super) fn try_complete(&self, event: &Event) -> bool {
        let Some(id) = event.ends().filter(|id| IDS.contains(&id.0)) else {
            return false;
        };
        if let Some(open) = self.table().open.iter_mut().find(|open| open.0 == id) {
            let reply = if let Event::Done { replies, .. } = event { &replies[..] } else { &[] };
            open.1 = Some(String::from_utf8_lossy(reply).lines().next().unwrap_or("").to_owned());
        }
        self.ended.notify_all();
        true
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
