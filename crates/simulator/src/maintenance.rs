//! Offline maintenance: a workload keeps nodes down, and edits their logs.
//!
//! | state of a node | call | next state |
//! |---|---|---|
//! | running or crashed | [`halt`](WorkloadContext::halt) | halted: down, even after the chaos phase |
//! | halted | [`append_offline`](WorkloadContext::append_offline) | halted, with further durable records |
//! | halted | [`release`](WorkloadContext::release) | running, after recovery |

use core::time::Duration;

use transport::{NodeId, Stored};

use crate::state::Event;
use crate::{Simulated, WorkloadContext};

impl<P: Simulated> WorkloadContext<'_, P> {
    /// Crashes a node after the current event, unless it is down already, and keeps it down until
    /// [`release`](Self::release). The end of the chaos phase does not restart it.
    pub fn halt(&mut self, node: NodeId) {
        if let Some(state) = self.sim.nodes.get_mut(node.0 as usize) {
            state.is_halted = true;
            self.restart(node, Duration::ZERO);
        }
    }

    /// Restarts a [halted](Self::halt) node.
    pub fn release(&mut self, node: NodeId) {
        let state = self.sim.nodes.get_mut(node.0 as usize);
        if let Some(state) = state.filter(|state| state.is_halted) {
            state.is_halted = false;
            let engine = &mut self.sim.engine;
            engine.queue.push(
                engine.now_ns,
                Event::Restart { node: node.0, incarnation: state.incarnation },
            );
        }
    }

    /// Appends a durable record to the log of a node that is down, as a repair tool would.
    ///
    /// Returns `false` and changes nothing if the node is up, or if the record's token does not
    /// exceed those in the log.
    #[must_use]
    pub fn append_offline(&mut self, node: NodeId, stored: Stored<P::Record>) -> bool {
        let Stored { token, record } = stored;
        let state = self.sim.nodes.get_mut(node.0 as usize);
        let Some(state) = state.filter(|state| !state.is_up()) else {
            return false;
        };
        if state.disk.append(token, record.clone(), None).is_err() {
            return false;
        }

        let engine = &mut self.sim.engine;
        state.stored_log.append(engine, token, None, &record);
        state.stored_log.sync(engine, node.0, token);
        state.disk.sync_next();
        true
    }

    /// Returns `true` if any message has yet to arrive. O(pending events).
    #[must_use]
    pub fn has_messages_in_flight(&self) -> bool {
        self.sim.engine.queue.iter().any(|event| matches!(event, Event::Deliver { .. }))
    }
}
