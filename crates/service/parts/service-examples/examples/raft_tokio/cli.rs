//! The command line.

use std::future::pending;
use std::net::SocketAddr;
use std::path::Path;

use raft_core::transport::NodeId;
use tokio::net::TcpListener;

use crate::client::Client;
use crate::node::Node;
use crate::{Failure, demo, directory};

const SNAPSHOT_ENTRIES: u64 = if cfg!(test) { 200 } else { 10_000 };

const USAGE: &str = "\
usage: raft_tokio [COMMAND]

  found DIRECTORY ADDRESS          create the first node of a new cluster
  join DIRECTORY ADDRESS SERVERS   create a further node, and print its new ID
  start DIRECTORY                  run a node that was created before
  add-member SERVERS ID            let a started node catch up, and make it a voter
  remove-member SERVERS ID         remove a node; stop it afterwards
  members SERVERS                  list the members
  add SERVERS KEY AMOUNT           add to a counter, and print its total
  get SERVERS KEY                  print a counter

ADDRESS is the IP:PORT at which peers and clients reach the node. SERVERS is one or more such
addresses, separated by commas. Without a command, a demonstration runs.";

pub(crate) async fn run(arguments: &[&str]) -> Result<(), Failure> {
    match *arguments {
        [] => demo::run().await?,
        ["--help" | "-h" | "help"] => println!("{USAGE}"),
        ["found", path, own] => {
            let identity = directory::found(path.as_ref(), address(own)?)?;
            println!("created {identity}; now run `start`");
        }
        ["join", path, own, servers] => {
            let identity =
                directory::join(path.as_ref(), address(own)?, &mut client(servers)?).await?;
            println!(
                "created {identity}; now run `start`, and `add-member {servers} {}`",
                identity.id.0
            );
        }
        ["start", path] => start(path.as_ref()).await?,
        ["add-member", servers, id] => client(servers)?.add_member(node_id(id)?).await?,
        ["remove-member", servers, id] => client(servers)?.remove_member(node_id(id)?).await?,
        ["members", servers] => {
            for member in client(servers)?.members().await? {
                println!("{member}");
            }
        }
        ["add", servers, key, amount] => {
            let amount = amount.parse().map_err(|error| format!("AMOUNT {amount:?}: {error}"))?;
            println!("{}", client(servers)?.add(key, amount).await?);
        }
        ["get", servers, key] => println!("{}", client(servers)?.get(key).await?),
        _ => return Err(format!("unknown command, or wrong number of arguments\n{USAGE}").into()),
    }
    Ok(())
}

async fn start(path: &Path) -> Result<(), Failure> {
    let (identity, database) = directory::open(path)?;
    let address = identity.address;
    let listener = TcpListener::bind(address).await;
    let listener = listener.map_err(|error| format!("cannot listen on {address}: {error}"))?;

    let node = Node::recover(identity, identity.config()?, database, SNAPSHOT_ENTRIES)?;
    report!("{identity} listens on {address}");
    node.run(listener, pending(), |_| {}).await
}

fn client(servers: &str) -> Result<Client, Failure> {
    Ok(Client::new(servers.split(',').map(address).collect::<Result<_, _>>()?))
}

fn address(text: &str) -> Result<SocketAddr, Failure> {
    let is_reachable = |it: &SocketAddr| !it.ip().is_unspecified() && it.port() != 0;
    let address = text.parse().ok().filter(is_reachable);
    address.ok_or_else(|| format!("{text:?} is not an IP:PORT that others can connect to").into())
}

/// Accepts `2`, and `n2` as the messages print it.
fn node_id(text: &str) -> Result<NodeId, Failure> {
    let number = text.strip_prefix('n').unwrap_or(text).parse();
    Ok(NodeId(number.map_err(|error| format!("ID {text:?}: {error}"))?))
}
