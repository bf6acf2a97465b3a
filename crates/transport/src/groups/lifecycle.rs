//! The lifecycle of a group on one node: opening, starting and closing.
//!
//! | state | event | next state |
//! |---|---|---|
//! | absent | recovery; the group is listed, or has records and opens on demand | unstarted |
//! | absent | `Open`, or an input for a group that opens on demand; the node has room | running |
//! | unstarted | the node is founded; its batch is due, or an input for it arrives | running |
//! | unstarted, running | `Close` | closed, durably |
//! | absent | `Close` of a group that opens on demand | closed, durably |
//!
//! # Invariants
//!
//! - A group with records is open or closed. So an absent group opens with an empty log, and has
//!   forgotten nothing.
//! - The work after a restart comes in batches, so its effects leave room for requests.

use alloc::string::ToString;
use alloc::vec::Vec;
use core::time::Duration;

use super::log::{Kind, Slot};
use super::{Event, GroupId, Groups, Member, Record, Refusal};
use crate::environment::{Disk, INPUTS_PER_WAKE};
use crate::{Context, Input, Recover, Warning};

/// The pause between two batches, in which the environment executes the effects of the first.
const BATCH_INTERVAL: Duration = Duration::from_millis(1);

impl<P: Recover<Record: Clone>> Groups<P> {
    /// Starts the next recovered groups, and lets compaction catch up.
    pub(super) fn resume_batch(&mut self, cx: &mut Context<'_, Self>) {
        for _ in 0..INPUTS_PER_WAKE {
            let Some(group) = self.unstarted.pop_front() else {
                self.unstarted.shrink_to_fit();
                break;
            };
            self.step_member(group, Input::Start, cx);
        }

        let has_arrears = self.slots.release_arrears();
        let is_unfinished = has_arrears || !self.unstarted.is_empty();
        self.batch_due = is_unfinished.then(|| cx.now() + BATCH_INTERVAL);
    }

    /// Returns whether the group is open, after opening it if the configuration asks for that.
    pub(super) fn open_on_demand(&mut self, group: GroupId, cx: &mut Context<'_, Self>) -> bool {
        if self.members.contains_key(&group) {
            return true;
        }
        let Some(config) = self.config_on_demand(group) else {
            return false;
        };

        let opened = self.open(group, &config, cx);
        if let Err(refusal) = &opened
            && !self.has_warned
        {
            let message = format_args!("cannot open {group}: {refusal}");
            cx.warn(Warning::new("group-not-opened", message));
        }
        self.has_warned = opened.is_err();
        opened.is_ok()
    }

    /// Starts a group, unless it is already open.
    pub(super) fn open(
        &mut self,
        group: GroupId,
        config: &P::Config,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), Refusal> {
        if self.closed.contains(&group) {
            return Err(Refusal::Closed);
        }
        if self.members.contains_key(&group) {
            return Ok(());
        }
        if self.members.len() >= self.groups_max {
            return Err(Refusal::TooManyGroups { groups_max: self.groups_max });
        }

        let mut process = P::recover(config, Vec::new())
            .map_err(|error| Refusal::Config { reason: error.to_string() })?;
        if let Some(limits) = self.limits {
            process.fit(limits).map_err(|error| Refusal::Config { reason: error.to_string() })?;
        }
        if let Some(limits) = self.message_limits {
            process.fit_messages(limits);
        }

        self.members.insert(group, Member::recovered(process, Disk::new()));
        self.step_member(group, Input::Start, cx);
        Ok(())
    }

    pub(super) fn close(&mut self, group: GroupId, cx: &mut Context<'_, Self>) {
        let member = self.members.remove(&group);
        if let Some(member) = &member {
            if let Some(due) = member.due {
                self.due.remove(&due);
            }
            cx.nested_in_group(&mut self.effects, group.0, member.newest, None, |cx| {
                cx.withdraw_keepalives()
            });
        }

        // The tombstone prevents the group from being reopened, by a restart or on demand.
        if member.is_some() || self.config_on_demand(group).is_some() {
            self.closed.insert(group);
            let at = cx.persist(Record::Closed { group });
            let kind = Kind::Closed;
            self.slots.wrote(Slot { at, group, kind, bytes: 0 });
        }
        cx.emit(Event::Closed { group });
    }

    fn config_on_demand(&self, group: GroupId) -> Option<P::Config> {
        let configure = self.on_demand.as_ref().filter(|_| !self.closed.contains(&group))?;
        configure(group)
    }
}
