//! A cluster on this machine, with one process for each node:
//!
//! ```console
//! $ cargo run --example serve -- DATA-DIRECTORY NODE FIRST-PORT NODES
//! ```
//!
//! Node 1 listens for clients on the first port, node 2 on the next, and so on. Each node listens
//! for peers on its client port plus 100.

use std::error::Error;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::time::Duration;

use redis_machine::{Member, NodeConfig, Server, ServerConfig};
use transport::NodeId;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [directory, id, port, count] = &arguments[..] else {
        return Err("usage: DATA-DIRECTORY NODE FIRST-PORT NODES".into());
    };
    let (id, port, count): (u32, u16, u32) = (id.parse()?, port.parse()?, count.parse()?);

    let address =
        |port: u16, id: u32| SocketAddr::from((Ipv4Addr::LOCALHOST, port + id as u16 - 1));
    let member = |id| Member {
        id: NodeId(id),
        peer_address: address(port + 100, id),
        client_address: address(port, id),
    };
    let members: Vec<Member> = (1..=count).map(member).collect();
    let own = member(id);
    let directory = format!("{directory}/{id}");

    // Processes that share a machine and its disk may be paused for a while.
    let raft = raft_core::Config::new(own.id, members.iter().map(|member| member.id))?
        .timeouts(Duration::from_millis(50), Duration::from_millis(500))?
        .outcome_timeout(Duration::from_secs(1));
    let server = Server::start(ServerConfig {
        runtime: runtime::Config::new(
            "example",
            own.id,
            directory,
            TcpListener::bind(own.peer_address)?,
        ),
        node: NodeConfig::new(raft),
        members,
        listener: TcpListener::bind(own.client_address)?,
        password: None,
        clients_max: 10_000,
    })?;

    // `println!` would panic if the output is closed, but the other members need this node.
    _ = writeln!(std::io::stdout(), "redis-cli -p {}", server.address().port());
    Ok(server.wait()?)
}
