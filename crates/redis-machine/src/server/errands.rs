//! Requests that the server makes for itself: its own address, and its handover.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use runtime::Runtime;
use transport::{Ends, RequestId};

use crate::{Calls, Event, Node, Request};

/// Between the IDs of connections and the fixed IDs at the end of the range.
const IDS: std::ops::Range<u64> = 0xe << 60..0xf << 60;

#[derive(Debug, Default)]
pub(super) struct Errands {
    table: Mutex<Table>,
    ended: Condvar,
}

#[derive(Debug, Default)]
struct Table {
    count: u64,
    /// One for each thread that waits, with the reply once it has come.
    open: Vec<(RequestId, Option<String>)>,
}

impl Errands {
    /// Returns the first line of the reply. `None`: there is none within `timeout`.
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
        let is_taken = runtime.request(Request { id, calls, is_read }).is_ok();
        let waits = |table: &mut Table| is_taken && table.open.contains(&(id, None));
        let waited = self.ended.wait_timeout_while(self.table(), timeout, waits);
        let mut table = waited.unwrap_or_else(PoisonError::into_inner).0;
        let at = table.open.iter().position(|open| open.0 == id)?;
        table.open.swap_remove(at).1.filter(|line| !line.is_empty())
    }

    /// Takes the event if it ends one of these requests.
    pub(super) fn takes(&self, event: &Event) -> bool {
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
