//! Rules of the log: when a build may apply commands in a new way.
//!
//! Every node applies every command. So a build that adds a command, or corrects the result of one, gives the change a number,
//! and applies it from the entry on with which the number begins:
//!
//! | step | who | when |
//! |---|---|---|
//! | 1 | every node says in the log which rules it knows | after each change of leader, until all its rules have begun |
//! | 2 | the leader writes the entry with which the next rules begin | all members have said in its term that they know them |
//! | 3 | every node applies by these rules | from this entry on; snapshots contain their number |
//!
//! Builds that know no rules apply the statements of step 1 without an effect, and their snapshots drop them: so only the
//! entry of step 2 counts. A statement of an earlier term may be that of a node that runs an older build by now.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raft_core::{Batch, Members, Term};
use transport::{Context, NodeId, Rules};

use crate::message::{Origin, Wire};
use crate::replica::Around;
use crate::{Machine, Replica};

/// What a command says about the rules of the log.
///
/// A machine that has them gives both commands from [`Machine::rule`], and recognises the first in [`Machine::said`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Rule {
    /// A node knows all rules up to this number. The command changes no state.
    Known {
        /// The node.
        node: NodeId,
        /// The number.
        rules: u32,
    },
    /// All members know these rules, and they begin.
    Begins {
        /// The number.
        rules: u32,
        /// A random number. That of the first rules can name the cluster.
        random: u64,
    },
}

/// What this node knows about the others, and what it has said itself.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Agreement {
    /// Which rules each node said that it knows, and the term of the entry.
    known: BTreeMap<NodeId, (Term, u32)>,
    /// The term in which this node said which rules it knows.
    stated: Option<Term>,
    /// The term in which it wrote the entry that begins the next ones, and their number.
    begun: Option<(Term, u32)>,
}

impl Agreement {
    /// One of the node's own requests has failed: it comes again.
    pub(crate) fn forget(&mut self) {
        (self.stated, self.begun) = (None, None);
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether this build knows rules that have not begun.
    pub(crate) fn has_new_rules(&self) -> bool {
        self.machine().rules() < self.machine().known_rules()
    }

    pub(crate) fn hear_rules(&mut self, batch: &Batch<M::Command>) {
        for rule in batch.entries().iter().filter_map(M::said) {
            if let Rule::Known { node, rules } = rule {
                self.agreement.known.insert(node, (batch.term(), rules));
            }
        }
    }

    /// Takes the next step towards rules that have not begun.
    pub(crate) fn agree_on_rules<P: Around<M>>(&mut self, cx: &mut Context<'_, P>)
    where
        W: Wire<M>,
    {
        if !P::Message::IS_ROUTED || self.raft.leader().is_none() {
            return;
        }
        let (term, next) = (self.raft.term(), self.machine().rules() + 1);
        let rule = if self.agreement.stated != Some(term) {
            self.agreement.stated = Some(term);
            Rule::Known { node: self.raft.config().id(), rules: self.machine().known_rules() }
        } else if self.agreement.begun != Some((term, next))
            && self.leads()
            && self.holding_back(next).is_empty()
        {
            self.agreement.begun = Some((term, next));
            Rule::Begins { rules: next, random: cx.choose(u64::MAX) }
        } else {
            return;
        };
        if let Some(ask) = M::rule(rule) {
            self.admit(None, Origin::Own, ask, cx);
        }
    }

    /// The members that have not said in the present term that they know these rules.
    #[must_use]
    pub fn holding_back(&self, rules: u32) -> Vec<NodeId> {
        let mut ids = self.raft.members().map_or(Vec::new(), Members::ids);
        ids.retain(|id| {
            let known = self.agreement.known.get(id);
            known.is_none_or(|&(term, known)| term != self.raft.term() || known < rules)
        });
        ids
    }

    /// The numbers that bind the others.
    pub(crate) fn stated_rules(&self) -> Rules {
        let stated = if self.agreement.stated.is_some() { self.machine().known_rules() } else { 0 };
        Rules { stated, begun: self.machine().rules() }
    }
}
