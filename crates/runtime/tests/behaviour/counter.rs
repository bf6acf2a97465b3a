//! A process whose log, messages and cluster versions a test controls.

use std::convert::Infallible;

use transport::environment::{
    Change, ClusterIdentity, ClusterVersions, Managed, Management, Peers,
};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

/// Persists each number from a client, and sends the count of stored numbers to its peers.
pub(crate) struct Counter {
    peers: Vec<NodeId>,
    pub(crate) stored: Vec<u64>,
    pub(crate) last_received: u64,
    versions: ClusterVersions,
}

impl Process for Counter {
    type Message = (u64, Vec<u8>);
    type Request = u64;
    type Event = ();
    type Record = Record;

    const MANAGEMENT: Option<Management<Self>> = Some(Management::new());

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Message { message, .. } => self.last_received = message.0,
            // The last two digits set the advertised and the active cluster version.
            Input::Request(number @ 1_000..) => {
                let (advertised, active) = ((number / 10 % 10) as u32, (number % 10) as u32);
                self.versions = ClusterVersions { advertised, active };
                cx.emit(());
            }
            Input::Request(number) => {
                self.stored.push(number);
                cx.persist(Record::Number(number));
                let count = self.stored.len() as u64;
                let peers = self.peers.iter();
                peers.for_each(|&peer| cx.send(peer, (count, Vec::new())));
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Managed for Counter {
    const CLUSTER_VERSION: u32 = 1;

    fn cluster_versions(&self) -> ClusterVersions {
        self.versions
    }

    fn cluster_identity(&self) -> Option<ClusterIdentity> {
        None
    }

    fn peers(&self) -> Option<Peers> {
        None
    }

    fn change_request(&self, _: &Change) -> Option<Self::Request> {
        None
    }

    fn change_outcome(_: &Self::Event) -> Option<Result<NodeId, String>> {
        None
    }
}

/// The records of `tests/data/stored-log.bin`.
#[derive(Clone, Debug, PartialEq, serde::Deserialize, serde::Serialize)]
pub(crate) enum Record {
    Number(u64),
}

impl Recover for Counter {
    type Config = Vec<NodeId>;
    type Error = Infallible;

    fn recover(peers: &Vec<NodeId>, records: Vec<Stored<Record>>) -> Result<Self, Infallible> {
        let number = |stored: Stored<Record>| match stored.record {
            Record::Number(number) => number,
        };
        Ok(Self {
            peers: peers.clone(),
            stored: records.into_iter().map(number).collect(),
            last_received: 0,
            versions: ClusterVersions::default(),
        })
    }
}
