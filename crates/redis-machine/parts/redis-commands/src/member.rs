//! Cluster metadata in the log: member addresses, the cluster version and the cluster ID.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use transport::NodeId;

use crate::machine::ClusterVersion;
use crate::{Calls, CallsBuilder, Command, Endpoint};

/// The maximum number of retired IDs stored. Once the list is full, lower IDs count as retired too.
const RETIRED_MAX: usize = 1_024;

/// The ID and the IP addresses of a cluster member. It converts into an [`Endpoint`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Member {
    /// The node ID.
    pub id: NodeId,
    /// The address at which it listens for peers. Port 0 means unknown: the local node then
    /// responds on the connections that this member opens.
    pub peer_address: SocketAddr,
    /// The address at which it listens for clients.
    pub client_address: SocketAddr,
}

/// The cluster metadata that these internal commands record.
///
/// | call | effect |
/// |---|---|
/// | `MEET client peer last` | assigns these addresses a node ID above `last` and above all IDs assigned before |
/// | `MEMBER id client peer` | restores such a node from a snapshot. From cluster version 5 on, a node also logs it to record its own addresses |
/// | `RETIRED id` | only in a snapshot, from cluster version 7 on: this node was removed |
/// | `KNOWS id version` | none here: the node supports this cluster version |
/// | `RULES version random` | activates a cluster version. The first random number becomes the cluster ID |
/// | `CLOCK milliseconds` | none here: the offset of the wall clock from log time |
///
/// From cluster version 5 on, the addresses may have host names.
///
/// An ID is assigned once, and an address that joins again gets a new one: a node that lost its
/// disk has lost its votes, and must not return under its old ID. The ID is reserved until its node
/// is removed, and *retired* from then on.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AddressBook {
    members: BTreeMap<NodeId, Endpoint>,
    retired: BTreeSet<NodeId>,
    /// A hash of all addresses, for cheap change detection. Zero if there are none.
    pub fingerprint: u64,
    /// The cluster version in force.
    pub(crate) version: ClusterVersion,
    /// The cluster ID; zero before the first cluster version.
    pub cluster: u64,
}

impl AddressBook {
    /// The members, in the order of their IDs.
    pub fn members(&self) -> impl Iterator<Item = &Endpoint> {
        self.members.values()
    }

    /// Whether a node ID is retired, which means that its node was removed.
    #[must_use]
    pub fn is_retired(&self, node: NodeId) -> bool {
        let is_full = self.retired.len() == RETIRED_MAX;
        self.retired.contains(&node) || is_full && Some(&node) < self.retired.first()
    }

    pub(crate) fn retire(&mut self, node: NodeId) {
        self.retired.insert(node);
        if self.retired.len() > RETIRED_MAX {
            self.retired.pop_first();
        }
    }

    /// Executes a metadata call, and returns its node ID or cluster version. Returns `None` for an
    /// invalid or unrelated call.
    pub fn apply(&mut self, call: &[&[u8]]) -> Option<u32> {
        let (id, client, peer) = match call {
            [b"MEET", client, peer, last] => {
                let greatest = self.members.keys().next_back().map_or(0, |id| id.0);
                let greatest = greatest.max(self.retired.last().map_or(0, |id| id.0));
                let id = greatest.max(parse(last)?).checked_add(1)?;
                (id, client, peer)
            }
            [b"MEMBER", id, client, peer] => (parse(id)?, client, peer),
            [b"RETIRED", id] if self.version.retires_node_ids() => {
                return parse(id).inspect(|id| self.retire(NodeId(*id)));
            }
            [b"KNOWS", _, version] => return parse(version),
            [b"RULES", version, random] => {
                self.version = self.version.raised_to(parse(version)?);
                if self.cluster == 0 {
                    self.cluster = parse(random)?;
                }
                return Some(self.version.number());
            }
            _ => return None,
        };

        let id = NodeId(id);
        let endpoint = Endpoint::new(id, str::from_utf8(client).ok()?, str::from_utf8(peer).ok()?)?;
        if endpoint.member().is_none() && !self.version.records_host_names() {
            return None;
        }
        self.members.insert(id, endpoint);

        self.fingerprint = 0;
        for endpoint in self.members.values() {
            // One round of FNV-1a.
            let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
            let text = format!("{} {endpoint} ", endpoint.id().0);
            self.fingerprint = text.bytes().fold(self.fingerprint, mix);
        }
        Some(id.0)
    }

    /// Learns addresses from an entry that may not be committed yet, since dialling them is
    /// harmless.
    pub fn hear(&mut self, command: &Command) {
        if Self::is_changed_by(command) {
            for call in command.calls.iter() {
                self.apply(&call);
            }
        }
    }

    /// Whether an entry can change the address book.
    #[must_use]
    pub fn is_changed_by(command: &Command) -> bool {
        matches!(command.calls.first_name(), Some(b"MEET" | b"MEMBER" | b"RULES"))
    }

    /// The snapshot calls that rebuild the address book.
    pub fn calls(&self, wall_ahead_ms: i64) -> Option<Calls> {
        let push_member = |builder: &mut CallsBuilder, endpoint: &Endpoint| {
            let id = endpoint.id().0.to_string();
            builder.push(["MEMBER", &id, endpoint.client(), endpoint.peer()].map(str::as_bytes));
        };
        let (numeric, named): (Vec<_>, Vec<_>) =
            self.members().partition(|endpoint| endpoint.member().is_some());

        let mut builder = CallsBuilder::default();
        for endpoint in numeric {
            push_member(&mut builder, endpoint);
        }
        if self.version.has_cluster_id() {
            let version = self.version.number().to_string();
            let cluster = self.cluster.to_string();
            builder.push([&b"RULES"[..], version.as_bytes(), cluster.as_bytes()]);
        }
        // Host names must follow the `RULES` call that enables them.
        for endpoint in named {
            push_member(&mut builder, endpoint);
        }
        for node in &self.retired {
            builder.push(["RETIRED", &node.0.to_string()].map(str::as_bytes));
        }
        if wall_ahead_ms != 0 {
            builder.push([&b"CLOCK"[..], wall_ahead_ms.to_string().as_bytes()]);
        }
        (!builder.is_empty()).then(|| builder.finish(2))
    }
}

fn parse<T: std::str::FromStr>(bytes: &[u8]) -> Option<T> {
    std::str::from_utf8(bytes).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_ids_are_never_reused() {
        let mut book = AddressBook::default();
        let mut meet = |port: &str, last: &str| {
            let client = format!("10.0.0.1:{port}");
            let calls = Calls::new([&["MEET", &client, "10.0.0.1:9", last][..]]);
            calls.iter().next().and_then(|call| book.apply(&call))
        };
        assert_eq!(meet("1", "3"), Some(4));
        assert_eq!(meet("2", "3"), Some(5));
        assert_eq!(meet("1", "3"), Some(6), "a rejoining address gets a new ID");
        assert_eq!(meet("3", "9"), Some(10));
        assert_eq!(meet("4", "4294967295"), None);
        assert_eq!(meet("x", "9"), None);

        let mut copy = AddressBook::default();
        let calls = book.calls(0).unwrap();
        copy.hear(&Command { time_ms: 0, calls });
        assert_eq!(copy, book);
    }

    #[test]
    fn retired_ids_are_bounded_and_stay_retired() {
        let mut book = AddressBook::default();
        (1..=2_000).for_each(|id| book.retire(NodeId(id)));
        assert_eq!(book.retired.len(), RETIRED_MAX);
        assert!((1..=2_000).all(|id| book.is_retired(NodeId(id))));
        assert!(!book.is_retired(NodeId(2_001)));
    }

    /// Snapshots are stored and compared, so the order of the calls is fixed.
    #[test]
    fn snapshot_lists_host_names_after_cluster_version() {
        let mut book =
            AddressBook { version: ClusterVersion::new(5), cluster: 9, ..AddressBook::default() };
        book.apply(&[b"MEMBER", b"1", b"store:1", b"store:2"]);
        book.apply(&[b"MEMBER", b"2", b"10.0.0.2:1", b"10.0.0.2:2"]);

        let expected = Calls::new([
            &["MEMBER", "2", "10.0.0.2:1", "10.0.0.2:2"][..],
            &["RULES", "5", "9"],
            &["MEMBER", "1", "store:1", "store:2"],
        ]);
        assert_eq!(book.calls(0), Some(expected));
    }

    #[test]
    fn host_names_require_cluster_version_5() {
        let mut book =
            AddressBook { version: ClusterVersion::new(4), cluster: 9, ..AddressBook::default() };
        let meet: [&[u8]; 4] = [b"MEET", b"Store-3:1", b"store-3:2", b"3"];
        assert_eq!(book.apply(&meet), None);
        book.version = ClusterVersion::new(5);
        assert_eq!([book.apply(&meet), book.apply(&meet)], [Some(4), Some(5)]);
        assert_eq!(book.apply(&[b"MEMBER", b"1", b"a b:1", b"a:2"]), None);
        let before = book.fingerprint;
        assert_eq!(book.apply(&[b"MEMBER", b"4", b"10.0.0.1:1", b"10.0.0.1:2"]), Some(4));
        assert_ne!(book.fingerprint, before);
        let texts: Vec<String> = book.members().map(Endpoint::to_string).collect();
        assert_eq!(texts, ["10.0.0.1:1@2", "store-3:1@2"]);

        let mut copy = AddressBook::default();
        copy.hear(&Command { time_ms: 0, calls: book.calls(0).unwrap() });
        assert_eq!(copy, book);
    }
}
