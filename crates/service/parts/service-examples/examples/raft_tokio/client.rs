//! The client: it finds the leader, and repeats a request until that has a result.
//!
//! Every attempt of an addition has the same session and sequence number, so it counts once. A client
//! has one request at a time; use several for concurrency. A call may be cancelled, and its outcome
//! is then unknown.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use raft_core::transport::NodeId;
use tokio::time::{Instant, sleep, timeout};

use crate::Failure;
use crate::directory::Identity;
use crate::machine::Add;
use crate::membership::{Change, Member};
use crate::protocol::{CallError, Connection, Hello, Request, Response, TIMEOUT, Value, check_key};

const CALL_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_DELAY: Duration = Duration::from_millis(50);

pub(crate) struct Client {
    /// The next attempt goes to the first.
    servers: VecDeque<SocketAddr>,
    connection: Option<Connection>,
    /// The cluster of the first server that responded. A session means nothing in another one.
    cluster: Option<u64>,
    session: Option<u64>,
    sequence: u64,
    /// Whether an attempt of the latest request has an unknown outcome.
    is_in_doubt: bool,
}

impl Client {
    pub(crate) fn new(servers: VecDeque<SocketAddr>) -> Self {
        assert!(!servers.is_empty(), "a client needs a server");
        Self {
            servers,
            connection: None,
            cluster: None,
            session: None,
            sequence: 0,
            is_in_doubt: false,
        }
    }

    /// Adds to a counter exactly once, and returns the new total. After `Unknown` or
    /// `SessionExpired`, another call would be another addition.
    pub(crate) async fn add(&mut self, key: &str, amount: u64) -> Result<u64, CallError> {
        check_key(key)?;
        match self.add_in_session(key, amount).await {
            // The session had expired before the first attempt, so nothing was added.
            Err(CallError::SessionExpired) if !self.is_in_doubt => {
                self.add_in_session(key, amount).await
            }
            result => result,
        }
    }

    /// Reads a counter. The result includes every addition that completed before this call.
    pub(crate) async fn get(&mut self, key: &str) -> Result<u64, CallError> {
        check_key(key)?;
        self.call_for_number(Request::Get(key.to_owned())).await
    }

    /// Obtains an ID that no node has had, and stores its address in the log.
    pub(crate) async fn register(&mut self, address: SocketAddr) -> Result<Identity, Failure> {
        let id = NodeId(self.call_for_number(Request::NewNodeId).await?.try_into()?);
        self.call(Request::SetAddress(id, address)).await?;
        Ok(Identity { cluster: self.cluster.expect("a server has responded"), id, address })
    }

    pub(crate) async fn add_member(&mut self, id: NodeId) -> Result<(), Failure> {
        self.call(Request::Change(Change::AddLearner(id))).await?;
        if let Err(error) = self.call(Request::Change(Change::Promote(id))).await {
            return Err(
                format!("{error}\nCheck that {id} is running, and repeat this command.").into()
            );
        }
        Ok(())
    }

    pub(crate) async fn remove_member(&mut self, id: NodeId) -> Result<(), CallError> {
        self.call(Request::Change(Change::Remove(id))).await.map(drop)
    }

    pub(crate) async fn members(&mut self) -> Result<Vec<Member>, CallError> {
        match self.call(Request::Members).await? {
            Value::Members(members) => Ok(members),
            _ => Err(CallError::Unknown),
        }
    }

    async fn add_in_session(&mut self, key: &str, amount: u64) -> Result<u64, CallError> {
        let session = match self.session {
            Some(session) => session,
            None => match self.call_for_number(Request::OpenSession).await {
                Err(CallError::Unknown) => {
                    let reason = "no response in time: nothing was added".into();
                    return Err(CallError::Rejected { reason, leader: None });
                }
                result => result?,
            },
        };
        self.sequence += 1;

        let add = Add { session, sequence: self.sequence, key: key.to_owned(), amount };
        let result = self.call_for_number(Request::Add(add)).await;
        self.session = (result != Err(CallError::SessionExpired)).then_some(session);
        result
    }

    async fn call_for_number(&mut self, request: Request) -> Result<u64, CallError> {
        match self.call(request).await? {
            Value::Number(number) => Ok(number),
            _ => Err(CallError::Unknown),
        }
    }

    async fn call(&mut self, request: Request) -> Response {
        let deadline = Instant::now() + CALL_TIMEOUT;
        self.is_in_doubt = false;
        loop {
            let response = self.attempt(&request).await;
            match response {
                Err(CallError::Rejected { leader: Some(leader), .. }) => {
                    self.servers.retain(|&server| server != leader);
                    self.servers.push_front(leader);
                }
                Err(CallError::Rejected { .. } | CallError::Unknown) => self.servers.rotate_left(1),
                _ => return response,
            }
            self.connection = None;

            // A later rejection says nothing about an earlier attempt.
            self.is_in_doubt |= response == Err(CallError::Unknown);
            if Instant::now() >= deadline {
                return if self.is_in_doubt { Err(CallError::Unknown) } else { response };
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn attempt(&mut self, request: &Request) -> Response {
        let mut connection = self.connect().await.map_err(|error| CallError::Rejected {
            reason: format!("{}: {error}", self.servers[0]),
            leader: None,
        })?;

        // The connection is kept only after its response, which the next request must not receive.
        connection.send(request).await.map_err(|_| CallError::Unknown)?;
        let Ok(Ok(Some(response))) = timeout(TIMEOUT, connection.receive()).await else {
            return Err(CallError::Unknown);
        };
        self.connection = Some(connection);
        response
    }

    async fn connect(&mut self) -> Result<Connection, Failure> {
        if let Some(connection) = self.connection.take().filter(Connection::is_idle) {
            return Ok(connection);
        }

        let (connection, server) = Connection::dial(self.servers[0], Hello::Client).await?;
        if *self.cluster.get_or_insert(server.cluster) != server.cluster {
            return Err("the server belongs to another cluster".into());
        }
        Ok(connection)
    }
}
