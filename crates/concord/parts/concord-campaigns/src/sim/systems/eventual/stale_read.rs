//! A stale read in a run of the eventual store, and the report chapters that explain it.

use simulator::diagram::space_time::{EventId, SpaceTime};
use transport::{NodeId, RequestId};

/// A read that began after a write was acknowledged, at a replica that lacked the write.
#[derive(Debug)]
pub(super) struct StaleRead {
    /// The operations that are not linearizable, as the terminal prints them.
    pub(super) evidence: Vec<String>,
    pub(super) key: u64,
    pub(super) write: Response,
    pub(super) read: Response,
}

/// The response to an operation.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) id: RequestId,
    pub(super) node: NodeId,
    pub(super) at_ns: u64,
    /// The value written or read, as the trace prints it.
    pub(super) value: String,
}

impl Response {
    fn find_in(&self, diagram: &SpaceTime) -> Option<EventId> {
        diagram.find(None, &|event| event.responds_to() == Some(self.id.0))
    }
}

impl StaleRead {
    /// Adds chapters for the write and the read, and opens the report at the read.
    pub(super) fn annotate(&self, diagram: &mut SpaceTime) {
        let Self { evidence, key, write, read } = self;
        diagram.about(format!("Not linearizable, by design: {}.", evidence.join("; ")));

        let (writer, reader) = (write.node, read.node);
        if let Some(event) = write.find_in(diagram) {
            let text = format!(
                "{writer} has stored k{key} = {} and responds to its client. It does not wait for \
                 the other replicas.",
                write.value
            );
            diagram.chapter(event, "The write is acknowledged", text);
        }

        let Some(event) = read.find_in(diagram) else {
            let from_ms = write.at_ns / 1_000_000;
            return diagram.about(format!(
                "The stale read is outside this part of the run. Use --from-ms {} to see it.",
                from_ms.max((read.at_ns / 1_000_000).saturating_sub(100))
            ));
        };

        let text = format!(
            "{:.1} ms after {writer} acknowledged k{key} = {}, a read of k{key} at {reader} returns \
             {}. The write had not reached {reader} when it served the read. \
             A linearizable store would have to wait or reject the read.",
            read.at_ns.saturating_sub(write.at_ns) as f64 / 1e6,
            write.value,
            read.value
        );
        diagram.chapter(event, "The stale read", text);
        diagram.open_at(event);
    }
}
