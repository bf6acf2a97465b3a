//! Output at the end of a loop iteration: subscriber counts for the node, and `MONITOR` lines.

use super::EventLoop;
use crate::server::connection::Stage;
use crate::server::monitor;
use crate::server::subscribers::REPORT;
use crate::{Request, SubscriberCount};

impl EventLoop {
    /// Submits the changed counts to the node. If its queue is full, the next iteration retries.
    pub(super) fn report_subscribers(&mut self) {
        let channels = &mut self.shared.channels;
        if !channels.reports.is_due() {
            return;
        }

        let counts = channels.reports.next.names.iter().map(|(kind, name)| {
            let count = channels.local_count(*kind, name) as u32;
            SubscriberCount { kind: *kind, name: name.clone(), count }
        });
        let request = Request::subscribers(REPORT, &counts.collect::<Vec<_>>());
        if self.shared.runtime.request(request).is_ok() {
            channels.reports.open = Some(std::mem::take(&mut channels.reports.next).connections);
        }
    }

    /// Resumes the connections that waited for the in-flight subscriber count report. Only one
    /// report is in flight at a time, so the node rejects it only when exiting.
    pub(super) fn end_report(&mut self) {
        for id in self.shared.channels.reports.open.take().unwrap_or_default() {
            if let Some(slot) = self.slot_of(id)
                && let Some(connection) = &mut self.connections[slot]
            {
                connection.awaits_report = false;
                self.woken.push(slot);
            }
        }
    }

    /// Sends the commands of this iteration to the `MONITOR` clients.
    pub(super) fn report_commands(&mut self) {
        self.shared.monitor.trace_scripts(&self.shared.runtime);
        if self.shared.monitor.text.is_empty() {
            return;
        }

        let text = std::mem::take(&mut self.shared.monitor.text);
        for id in self.shared.monitor.clients.clone() {
            let Some(slot) = self.slot_of(id) else { continue };
            if let Some(connection) = &mut self.connections[slot] {
                connection.output.extend_from_slice(text.as_bytes());
                if connection.unread_len() > 8 * monitor::BYTES_MAX {
                    connection.stage = Stage::Lost;
                }
                self.woken.push(slot);
            }
        }
    }
}
