//! Address announcements: find a member whose address has changed.
//!
//! Such a member can dial its peers, but they still dial its old address. So each node announces
//! its addresses every second over its own, authenticated links. When a member announces a new
//! address, the receiver acts according to the state of its link to that member:
//!
//! | the link | action |
//! |---|---|
//! | is up at the announced address | adopt that address |
//! | is up at another address | none: a host may know itself by a name that others cannot use |
//! | is down | try both addresses alternately |

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use runtime::Runtime;
use transport::NodeId;

use super::mailbox::{INSPECTION_MAX, Mailbox};
use super::warning::Warning;
use crate::{Member, Node, Request};

const PAUSE: Duration = Duration::from_secs(1);
/// In this many announcements both addresses get a turn, at the least.
const TURN_MAX: u32 = 32;

#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// When this node said last where it is.
    announced: Option<Instant>,
    /// Members that are out of reach: how often they named another address.
    failed_attempts: BTreeMap<NodeId, u32>,
    /// Members that were found elsewhere: where they were said to be, and where they are.
    moved: BTreeMap<NodeId, (Member, Member)>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Step {
    Wait,
    Adopt,
    Try(SocketAddr),
}

/// The step when a member names another address than the known one. `link`: the address that is dialled, and whether it is reached there.
fn step(known: &Member, told: &Member, link: (SocketAddr, bool), failed_attempts: u32) -> Step {
    match link {
        (address, true) if address == told.peer_address => Step::Adopt,
        (_, true) => Step::Wait,
        // A link that broke is back within a second. Later turns are longer, as they are written to the log.
        _ if failed_attempts == 0
            || !failed_attempts.is_power_of_two() && !failed_attempts.is_multiple_of(TURN_MAX) =>
        {
            Step::Wait
        }
        (address, false) if address == told.peer_address => Step::Try(known.peer_address),
        _ => Step::Try(told.peer_address),
    }
}

impl Addresses {
    /// When to say next where this node is. `None`: there are no others.
    pub(super) fn next_announcement(&self, members: &[Member]) -> Option<Instant> {
        let is_alone = members.len() < 2;
        let last = self.announced.filter(|_| !is_alone)?;
        Some(last + PAUSE)
    }

    pub(super) fn announce(
        &mut self,
        now: Instant,
        id: NodeId,
        members: &[Member],
        runtime: &Runtime<Node>,
    ) {
        if self.announced.is_some_and(|last| last + PAUSE > now) {
            return;
        }
        self.announced = Some(now);
        if !runtime.has_begun() {
            return;
        }
        let own = members.iter().find(|member| member.id == id);
        let is_anywhere = |member: &&Member| member.peer_address.ip().is_unspecified();
        if let Some(own) = own.filter(|own| own.has_address() && !is_anywhere(own))
            && members.len() > 1
        {
            // The next one comes soon.
            let _ = runtime.request(Request::announcement(own));
        }
    }

    /// A member says where it is.
    pub(super) fn hear_address(
        &mut self,
        told: Member,
        members: &mut [Member],
        runtime: &Runtime<Node>,
        mailbox: &Mailbox,
    ) {
        let known = members.iter().position(|member| member.id == told.id);
        let Some(at) = known.filter(|&at| members[at] != told) else {
            self.failed_attempts.remove(&told.id);
            return;
        };
        // The next announcement finds a busy node free again.
        let Ok(status) = runtime.status_within(INSPECTION_MAX) else { return };
        let link = status.links.iter().find(|link| link.peer == told.id);
        let link = link.map(|link| (link.address, link.down.is_none()));
        let known = members[at];
        let failed_attempts = self.failed_attempts.entry(told.id).or_default();
        match step(&known, &told, link.unwrap_or((known.peer_address, false)), *failed_attempts) {
            Step::Wait => {}
            Step::Try(address) => runtime.connect(told.id, address),
            Step::Adopt => {
                members[at] = told;
                self.moved.insert(told.id, (known, told));
                let address = told.client_address;
                mailbox.warn(Warning::Moved { node: told.id, address });
            }
        }
        let is_up = link.is_some_and(|(_, is_up)| is_up);
        *failed_attempts = if is_up { 0 } else { *failed_attempts + 1 };
    }

    /// Where a member is that the log or a list places there.
    pub(super) fn correct(&self, member: Member) -> Member {
        match self.moved.get(&member.id) {
            Some((before, now)) if *before == member => *now,
            _ => member,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_addresses_of_a_member_out_of_reach_are_tried_and_no_link_that_works_is_given_up() {
        let member = |port| {
            let address = SocketAddr::from(([127, 0, 0, 1], port));
            Member { id: NodeId(3), peer_address: address, client_address: address }
        };
        let (known, told) = (member(1), member(2));
        let (old, new) = (known.peer_address, told.peer_address);
        let step = |address, is_up, failed_attempts| {
            step(&known, &told, (address, is_up), failed_attempts)
        };
        assert_eq!(step(old, true, 9), Step::Wait);
        assert_eq!(step(new, true, 0), Step::Adopt);
        assert_eq!(step(old, false, 0), Step::Wait, "a link that broke comes back");
        let mut address = old;
        let mut turns = Vec::new();
        for failed_attempts in 0..100 {
            if let Step::Try(next) = step(address, false, failed_attempts) {
                assert_ne!(next, address);
                address = next;
                turns.push(failed_attempts);
            }
        }
        assert_eq!(turns, [1, 2, 4, 8, 16, 32, 64, 96]);
    }
}
