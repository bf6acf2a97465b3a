//! A causal session: a client that has read an answer also sees its question, at any node.

use std::error::Error;

use consistency::crdt::LwwRegister;
use consistency::eventual::typed::{Config, CrdtStore, Event, Request, Session};
use consistency::transport::cluster::Cluster;
use consistency::transport::{FinalEvent, NodeId, RequestId};

type Store = CrdtStore<LwwRegister<String>>;

fn main() -> Result<(), Box<dyn Error>> {
    let nodes @ [a, b] = [0, 1].map(NodeId);
    let config = |id| Config::new(id, nodes).expect("every node is a member");
    let mut cluster = Cluster::<Store>::new(nodes, config).start()?;
    let id = RequestId(1);
    let get = |key: &str| Request::get(id, key);
    let set = |key: &str, text: &str| Request::update(id, key, text.to_owned());

    println!("{a} and {b} are partitioned; Alice writes at both, and carries her token along");
    cluster.partition(&[a]);
    let alice = run(&mut cluster, a, set("question", "Lunch?").in_session(Session::new()))?;
    run(&mut cluster, b, set("answer", "Yes, at noon.").in_session(alice))?;

    println!("without a session, {b} shows the answer and no question");
    run(&mut cluster, b, get("answer"))?;
    run(&mut cluster, b, get("question"))?;

    println!("Bob's token inherits the dependency, so his read waits and then fails");
    let bob = run(&mut cluster, b, get("answer").in_session(Session::new()))?;
    run(&mut cluster, b, get("question").in_session(bob.clone()))?;

    println!("the partition heals, and {b} fetches the missing write");
    cluster.heal();
    run(&mut cluster, b, get("question").in_session(bob))?;
    Ok(())
}

/// Runs a request to completion, prints the result, and returns the token for the next request.
fn run(
    cluster: &mut Cluster<Store>,
    node: NodeId,
    request: Request<String>,
) -> Result<Session, Box<dyn Error>> {
    let key = request.key.escape_ascii().to_string();
    cluster.request(node, request)?;
    cluster.run_until(|cluster| cluster.events(node).iter().any(|event| event.ends().is_some()))?;

    let mut token = None;
    for event in cluster.take_events(node) {
        match event {
            Event::Done { value, session, .. } => {
                println!("  {node}: {key} = {}", value.unwrap_or_default());
                token = session;
            }
            Event::Refused { request, refusal } => {
                println!("  {node}: {key} rejected: {refusal}");
                token = request.session;
            }
            // `Changed` reports an update from another node.
            _ => {}
        }
    }
    Ok(token.unwrap_or_default())
}
