//! Election conditions under a partition: which nodes can be elected, and how many votes each can
//! lose and still win.

use quorum::{Expression, Side as Kind};
use transport::NodeId;

use super::links::{Links, bit, indices};
use super::rules::Responders;
use super::{LeaderChange, Leadership, Outage, PartitionError, Protocol, Succession};

/// The failover time, if the leader changes and the timing is known.
pub(super) fn outage(
    protocol: &Protocol,
    links: &Links,
    responders: &Responders,
) -> Result<Option<Outage>, PartitionError> {
    let leadership = protocol.leadership();
    let timed = leadership.and_then(|leadership| Some((leadership, leadership.timing()?)));
    let Some((leadership, timing)) =
        timed.filter(|_| responders.is_changed && responders.leaders != 0)
    else {
        return Ok(None);
    };

    // If a node can win without the old leader's followers, the election need not wait for that
    // leader to step down.
    let followers = links.out(leadership.leader().0 as usize);
    let (rivals, excluded) = match responders.electable_now {
        0 => (responders.leaders, 0),
        electable_now => (electable_now, followers),
    };
    let reported = responders.writes & rivals;
    let candidate = indices(if reported == 0 { rivals } else { reported }).next();
    let candidate = candidate.unwrap_or_default();
    let voting = links.mutual(candidate) & !excluded;

    let change = Succession {
        candidates: rivals.count_ones(),
        spare_votes: spare_votes(leadership, candidate, voting, rivals),
        waits_for_step_down: responders.electable_now == 0,
        lease_ms: match protocol {
            Protocol::Lease { lease_ms, .. } => *lease_ms,
            _ => 0.0,
        },
    };
    LeaderChange::new(timing, &change)?.outage().map(Some)
}

/// The number of arbitrary rivals whose votes the candidate can lose and still win: the size of the
/// smallest blocking set of rivals, minus one. Zero if that is too expensive to compute.
fn spare_votes(leadership: &Leadership, candidate: usize, voting: u64, rivals: u64) -> u32 {
    // Unreachable nodes never vote, so they block at no cost. Of the others, only rivals can block.
    let smallest_blocking_set = |elect: Expression<NodeId>| {
        let price_of = |node: &NodeId| {
            let is_in = |set: u64| node.0 < 64 && set & bit(node.0 as usize) != 0;
            match (is_in(voting), is_in(rivals & !bit(candidate))) {
                (false, _) => Some(0_u64),
                (true, true) => Some(1),
                (true, false) => None,
            }
        };
        elect.dual().cheapest(price_of).ok()
    };

    let elect = leadership.quorums().expression(Kind::Read);
    match elect.ok().and_then(smallest_blocking_set) {
        Some(Some(blocking)) => u32::try_from(blocking.price.saturating_sub(1)).unwrap_or(0),
        Some(None) => rivals.count_ones(),
        None => 0,
    }
}
