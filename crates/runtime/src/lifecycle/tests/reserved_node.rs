//! Tests that a node with a reserved ID finds its cluster after all members have moved.

use super::*;

const CLUSTER_ID: u64 = 6;
const LISTED: &str = "listed:1";
const MOVED: &str = "moved:1";

fn checksum(text: &str) -> u32 {
    crc32fast::hash(text.as_bytes())
}

fn line(text: &str) -> String {
    format!("{text} sum={}\n", checksum(text))
}

fn reserved_node() -> Lifecycle {
    let state = line(&format!(
        "STATE token=5 stage=reserved:2 founders= list={LISTED} peers=1={LISTED} replaced= id={CLUSTER_ID}"
    ));
    let mut files = MemoryFiles::from([(File::Member, state.into_bytes())]);
    let names = Names {
        address: "joiner:1".to_owned(),
        initial_members: vec![LISTED.to_owned()],
        peer_address: str::to_owned,
    };

    let mut node = Lifecycle::new(Settings::new("test"), 1, Time::ZERO);
    node.look_for_cluster(names, None, &mut files).unwrap();
    node
}

/// Whether the node dials a member that has queried it with this cluster ID and list.
fn calls_back(cluster_id: u64, list: &str) -> bool {
    let (cluster, listed) = (checksum("test"), checksum(list));
    let query = line(&format!(
        "QUERY cluster={cluster} address={MOVED} token=1 id={cluster_id} member=true listed={listed}"
    ));

    let mut node = reserved_node();
    send_query(&mut node, query);

    let now = Time::ZERO + Duration::from_secs(1);
    node.tick(now, now);
    let mut actions = std::iter::from_fn(|| node.next_action());
    actions.any(|action| matches!(action, Action::Dial(_, address) if address == MOVED))
}

#[test]
fn caller_with_same_list_or_cluster_id_is_queried() {
    assert!(calls_back(0, LISTED));
    assert!(calls_back(CLUSTER_ID, MOVED));
}

#[test]
fn other_callers_are_not_queried() {
    assert!(!calls_back(0, MOVED));
    assert!(!calls_back(CLUSTER_ID + 1, LISTED));
}
