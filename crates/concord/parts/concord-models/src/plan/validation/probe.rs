//! A uniform client interface to the simulated state machines: configurations, requests and
//! responses.

use std::time::Duration;

use consistency::Value;
use consistency::strong::{Event, Request};
use consistency::{partial, strong};
use kv::{Ask, Kv, Reply, SessionId};
use quorum::QuorumSystem;
use simulator::Simulated;
use transport::{Bytes, FinalEvent, NodeId, Process, Recover, RequestId};

use crate::error::TestbedError;

/// The timeout of a quorum store, so that clients learn why an operation failed.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(1);

/// The key that all operations use.
const KEY: &str = "x";

/// A system of nodes numbered from zero.
pub(super) trait Probe {
    type Process: Simulated;
    /// The state that a client needs before it can write.
    type Prepared: Clone;

    /// The configuration of each node, in order.
    fn configs(&self) -> &[<Self::Process as Recover>::Config];

    /// The request that a client sends to any node before it can write; `None` if it needs none.
    fn prepare(&self, id: RequestId) -> Option<<Self::Process as Process>::Request>;

    /// A client's only write, or a retry of it. `None` if the client is not prepared.
    fn write(
        &self,
        id: RequestId,
        value: &str,
        prepared: Option<&Self::Prepared>,
    ) -> Option<<Self::Process as Process>::Request>;

    fn read(&self, id: RequestId) -> <Self::Process as Process>::Request;

    /// The request that an event completes, and its result.
    fn decode(
        &self,
        event: &<Self::Process as Process>::Event,
    ) -> Option<(RequestId, Response<Self::Prepared>)>;
}

/// The result of a request.
pub(super) enum Response<T> {
    Prepared(T),
    Written,
    Read(Value),
    /// The request had no effect.
    Refused,
    /// The request may take effect.
    Unknown,
}

/// The strong or the partial store. Both have the same requests and responses.
pub(super) struct Registers<P: Recover>(Vec<P::Config>);

/// The strong store on these quorums.
pub(super) fn strong(
    quorums: &QuorumSystem<NodeId>,
) -> Result<Registers<strong::Store>, TestbedError> {
    let config = |&id| strong::Config::new(id, quorums.clone())?.request_timeout(QUORUM_TIMEOUT);
    let configs = quorums.members().map(config);
    let configs = configs.collect::<Result<_, strong::ConfigError>>();
    configs.map(Registers).map_err(TestbedError::new)
}

/// The partial store, with these quorum sizes.
pub(super) fn partial(
    nodes: u32,
    read: u32,
    write: u32,
) -> Result<Registers<partial::Store>, TestbedError> {
    let members = (0..nodes).map(NodeId);
    let config = |id| partial::Config::new(id, members.clone(), read as usize, write as usize);
    build_partial(members.clone(), config)
}

/// The partial store on these quorums.
pub(super) fn partial_on(
    quorums: &QuorumSystem<NodeId>,
) -> Result<Registers<partial::Store>, TestbedError> {
    let members = quorums.members().copied();
    build_partial(members, |id| partial::Config::on(id, quorums.clone()))
}

fn build_partial(
    members: impl Iterator<Item = NodeId>,
    config: impl Fn(NodeId) -> Result<partial::Config, partial::ConfigError>,
) -> Result<Registers<partial::Store>, TestbedError> {
    let configs = members.map(|id| config(id)?.read_repair(false).request_timeout(QUORUM_TIMEOUT));
    let configs = configs.collect::<Result<_, _>>();
    configs.map(Registers).map_err(TestbedError::new)
}

impl<P> Probe for Registers<P>
where
    P: Simulated + Process<Request = Request, Event = Event>,
{
    type Process = P;
    type Prepared = ();

    fn configs(&self) -> &[P::Config] {
        &self.0
    }

    fn prepare(&self, _: RequestId) -> Option<Request> {
        None
    }

    fn write(&self, id: RequestId, value: &str, _: Option<&()>) -> Option<Request> {
        let (key, value) = (KEY.into(), Some(value.into()));
        Some(Request::Write { id, key, value })
    }

    fn read(&self, id: RequestId) -> Request {
        let key = KEY.into();
        Request::Read { id, key }
    }

    fn decode(&self, event: &Event) -> Option<(RequestId, Response<()>)> {
        let response = match event {
            Event::Read { version, .. } => Response::Read(value(version.value.as_ref())),
            Event::Written { .. } => Response::Written,
            Event::Refused { .. } => Response::Refused,
            Event::Unknown { .. } => Response::Unknown,
            Event::DiskLost { .. } => return None,
        };
        Some((event.ends()?, response))
    }
}

/// The key-value store on Raft, in which only the leader responds.
pub(super) struct Raft(Vec<kv::Config>);

/// Raft with these quorums: read quorums elect, write quorums commit.
pub(super) fn raft(quorums: &QuorumSystem<NodeId>) -> Result<Raft, TestbedError> {
    let config = |&id| {
        let config = raft_core::Config::new(id, quorums.members().copied())?;
        Ok(kv::Config::new(config.quorums(quorums.clone())?))
    };
    let configs = quorums.members().map(config);
    let configs = configs.collect::<Result<_, raft_core::ConfigError>>();
    configs.map(Raft).map_err(TestbedError::new)
}

impl Probe for Raft {
    type Process = Kv;
    type Prepared = SessionId;

    fn configs(&self) -> &[kv::Config] {
        &self.0
    }

    fn prepare(&self, id: RequestId) -> Option<kv::Request> {
        Some(kv::Request { id, ask: Ask::Open })
    }

    fn write(
        &self,
        id: RequestId,
        value: &str,
        prepared: Option<&SessionId>,
    ) -> Option<kv::Request> {
        let ask = Ask::Execute {
            session: *prepared?,
            // Each client writes once, and retries reuse the sequence number.
            sequence: 1,
            operation: kv::Operation::Put { key: KEY.into(), value: value.into() },
        };
        Some(kv::Request { id, ask })
    }

    fn read(&self, id: RequestId) -> kv::Request {
        let ask = Ask::Get { key: KEY.into() };
        kv::Request { id, ask }
    }

    fn decode(&self, event: &kv::Event) -> Option<(RequestId, Response<SessionId>)> {
        let response = match event {
            kv::Event::Leader { .. } | kv::Event::Members { .. } => return None,
            kv::Event::Done { reply, .. } => match reply {
                Reply::Opened { session } => Response::Prepared(*session),
                Reply::Value { value: found } => Response::Read(value(found.as_ref())),
                _ => Response::Written,
            },
            kv::Event::Rejected { .. } | kv::Event::Refused { .. } | kv::Event::Lost { .. } => {
                Response::Refused
            }
            kv::Event::Unknown { .. } => Response::Unknown,
        };
        Some((event.ends()?, response))
    }
}

fn value(bytes: Option<&Bytes>) -> Value {
    bytes.map_or(Value::Nil, |bytes| Value::from_bytes(bytes))
}
