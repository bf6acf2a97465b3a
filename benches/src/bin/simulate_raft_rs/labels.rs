//! The labels of traces and diagrams. The `Debug` forms of raft-rs would fill several lines each.

use std::fmt;

use raft::StateRole;
use raft::eraftpb::{Entry, HardState};
use simulator::transport::{Describe, Summary};

use crate::counter::{Request, Response};
use crate::node::Node;
use crate::storage::Record;

impl Describe for Node {
    fn message(message: &Self::Message) -> String {
        let mut text = format!("{:?}", message.msg_type);
        let fields = [
            ("term", message.term),
            ("index", message.index),
            ("entries", message.entries.len() as u64),
            ("commit", message.commit),
            ("snapshot", message.get_snapshot().get_metadata().index),
            ("reject", message.reject.into()),
        ];
        for (name, value) in fields.into_iter().filter(|(_, value)| *value > 0) {
            text += &format!(" {name}={value}");
        }
        text
    }

    fn request(Request(id, operation): &Request) -> String {
        format!("{id}: {operation:?}")
    }

    fn event(Response { id, outcome }: &Response) -> Option<String> {
        Some(format!("response {id}: {outcome:?}"))
    }

    fn summary(&self) -> Summary {
        let raft = &self.raw.raft;
        let leads = raft.state == StateRole::Leader;
        let log = &raft.raft_log;

        let mut rest = format!("last {}, commit {}", log.last_index(), log.committed);
        for (id, peer) in raft.prs().iter().filter(|(id, _)| leads && **id != raft.id) {
            rest += &format!(", n{} {:?} at {}", id - 1, peer.state, peer.matched);
        }
        Summary {
            role: format!("{:?}", raft.state),
            rank: if leads { Summary::LEADS } else { 0 },
            round: format!("term {}", raft.term),
            rest,
            ..Summary::default()
        }
    }
}

impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ready { snapshot, entries, state } => {
                let snapshot =
                    snapshot.iter().map(|it| format!("snapshot {}", it.get_metadata().index));
                let entries = entries
                    .iter()
                    .map(|Entry { index, term, .. }| format!("entry {index} of term {term}"));
                let state = state.iter().map(|HardState { term, vote, commit, .. }| {
                    format!("term={term} vote={vote} commit={commit}")
                });
                f.write_str(&Vec::from_iter(snapshot.chain(entries).chain(state)).join(", "))
            }
            Self::Compact(snapshot) => write!(f, "compaction to {}", snapshot.get_metadata().index),
        }
    }
}
