//! Duplicate nodes: detect a second process with the node ID of a peer that is still running.
//!
//! It runs on a copy of that peer's data directory, or has reached this cluster by a wrong address. Accepted, it would vote in the
//! name of the peer. Rejected as a lost disk, it would advise the removal of a healthy member. So it is made to wait.
//!
//! Each process draws a random *run ID*. The *incumbent* of a node ID is the process whose pulse arrived last.
//!
//! | a handshake has another run ID, and the incumbent | verdict |
//! |---|---|
//! | has closed its connection, or has been silent for [`SILENCE_MAX`] | [`Verdict::Sole`]: the peer has restarted |
//! | has sent a pulse at least [`IN_FLIGHT_MAX`] after the first such handshake | [`Verdict::Duplicate`] |
//! | otherwise | [`Verdict::Undecided`]: the newcomer dials again |

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use transport::NodeId;

/// Three pulses.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// How long after the exit of a process its last pulse may be read.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(1);

/// The process at the other end of a connection. The connection owns it.
#[derive(Clone, Debug, Default)]
pub(super) struct Run(pub(super) Option<Arc<u64>>);

/// The incumbents, at most one for each open connection.
#[derive(Debug, Default)]
pub(super) struct Incumbents(Vec<Incumbent>);

#[derive(Debug)]
struct Incumbent {
    peer: NodeId,
    run: Weak<u64>,
    heard: Instant,
    /// The run ID of a newcomer, and the time of its first handshake.
    challenge: Option<(u64, Instant)>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Verdict {
    Sole,
    Undecided,
    Duplicate,
}

impl Incumbents {
    /// A pulse has arrived.
    pub(super) fn hear(&mut self, peer: NodeId, run: &Run, now: Instant) {
        let Some(run) = run.0.as_ref().map(Arc::downgrade) else { return };
        self.0.retain(|incumbent| incumbent.run.strong_count() > 0);
        match self.0.iter_mut().find(|incumbent| incumbent.peer == peer) {
            Some(incumbent) => (incumbent.run, incumbent.heard) = (run, now),
            None => self.0.push(Incumbent { peer, run, heard: now, challenge: None }),
        }
    }

    /// Compares the process of a handshake with the incumbent.
    pub(super) fn check(&mut self, peer: NodeId, run: &Run, now: Instant) -> Verdict {
        let incumbent = self.0.iter_mut().find(|incumbent| incumbent.peer == peer);
        let Some((incumbent, run)) = incumbent.zip(run.0.as_deref()) else {
            return Verdict::Sole;
        };
        let is_other = incumbent.run.upgrade().is_some_and(|known| *known != *run);
        if !is_other || now >= incumbent.heard + SILENCE_MAX {
            return Verdict::Sole;
        }
        incumbent.challenge.take_if(|(challenger, _)| challenger != run);
        let (_, since) = *incumbent.challenge.get_or_insert((*run, now));
        if incumbent.heard >= since + IN_FLIGHT_MAX {
            Verdict::Duplicate
        } else {
            Verdict::Undecided
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    #[test]
    fn a_process_is_a_duplicate_only_while_the_incumbent_is_heard() {
        let (mut incumbents, begin) = (Incumbents::default(), Instant::now());
        let at = |ms| begin + Duration::from_millis(ms);
        let [first, again, second] = [7, 7, 8].map(|id| Run(Some(Arc::new(id))));
        incumbents.hear(PEER, &first, at(0));
        assert_eq!(incumbents.check(PEER, &again, at(1)), Verdict::Sole, "a second connection");
        assert_eq!(incumbents.check(NodeId(3), &second, at(1)), Verdict::Sole);
        assert_eq!(incumbents.check(PEER, &second, at(10)), Verdict::Undecided);
        incumbents.hear(PEER, &first, at(20));
        assert_eq!(incumbents.check(PEER, &second, at(30)), Verdict::Undecided, "in flight");
        incumbents.hear(PEER, &first, at(1_020));
        assert_eq!(incumbents.check(PEER, &second, at(1_030)), Verdict::Duplicate);
        assert_eq!(incumbents.check(PEER, &second, at(4_020)), Verdict::Sole, "a power failure");
        incumbents.hear(PEER, &first, at(5_000));
        drop(first);
        assert_eq!(incumbents.check(PEER, &second, at(5_001)), Verdict::Sole, "a restart");
    }
}
