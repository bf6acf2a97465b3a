//! Benchmark client for any of the servers.

use std::io;

use ::service::Node;

use super::{Kind, Servers, etcd, redis, service};
use crate::Error;

pub(super) enum Client {
    Redis(redis::Client),
    Etcd(etcd::Client),
    Service(Node<service::Store>),
}

impl Client {
    pub(super) async fn connect(servers: &Servers, node: usize) -> Result<Self, Error> {
        let kind = servers.kind();
        let connected = match kind {
            Kind::Etcd => etcd::Client::connect(servers.clients[node]).await.map(Self::Etcd),
            Kind::Concord | Kind::Redis => {
                redis::Client::connect(servers.clients[node]).await.map(Self::Redis)
            }
            Kind::Service => Ok(Self::Service(servers.nodes[node].clone())),
        };
        connected.map_err(|error| kind.failure(&error))
    }

    pub(super) async fn put(&mut self, key: u64) -> io::Result<()> {
        match self {
            Self::Redis(client) => client.put(key).await,
            Self::Etcd(client) => client.put(key).await,
            Self::Service(node) => service::put(node, key).await,
        }
    }

    pub(super) async fn get(&mut self, key: u64) -> io::Result<()> {
        match self {
            Self::Redis(client) => client.get(key).await,
            Self::Etcd(client) => client.get(key).await,
            Self::Service(node) => service::get(node, key).await,
        }
    }
}
