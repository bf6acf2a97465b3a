//! Logs on which a node must not start, because it would serve a wrong state.

use std::convert::Infallible;
use std::fs;
use std::marker::PhantomData;
use std::path::Path;
use std::sync::mpsc;

use runtime::{Config, Error, Runtime, StoppedLog};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use testkit::sockets::{WAIT_MAX, listen};
use transport::environment::{
    Change, ClusterIdentity, ClusterVersions, Managed, Management, Peers,
};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

/// Stores each request, and then acknowledges it.
struct SoleVoter<R>(PhantomData<R>);

impl<R> Process for SoleVoter<R> {
    type Message = ();
    type Request = R;
    type Event = ();
    type Record = R;

    const MANAGEMENT: Option<Management<Self>> = Some(Management::new());

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Request(record) = input {
            cx.persist(record);
            cx.emit(());
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl<R> Managed for SoleVoter<R> {
    const CLUSTER_VERSION: u32 = 0;

    fn cluster_versions(&self) -> ClusterVersions {
        ClusterVersions::default()
    }

    fn cluster_identity(&self) -> Option<ClusterIdentity> {
        Some(ClusterIdentity { members: vec![NodeId(1)], ..ClusterIdentity::default() })
    }

    fn peers(&self) -> Option<Peers> {
        None
    }

    fn change_request(&self, _: &Change) -> Option<R> {
        None
    }

    fn change_outcome((): &()) -> Option<Result<NodeId, String>> {
        None
    }
}

impl<R> Recover for SoleVoter<R> {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<R>>) -> Result<Self, Infallible> {
        Ok(Self(PhantomData))
    }
}

/// Starts the node, and stores the records.
fn run<R>(directory: &Path, records: impl IntoIterator<Item = R>) -> Result<(), Error>
where
    R: DeserializeOwned + Send + Serialize + 'static,
{
    let config = Config::new("test", NodeId(1), directory, listen()).segment_bytes(4_096);
    let (sender, events) = mpsc::channel();
    let node = Runtime::<SoleVoter<R>>::start(config, &(), move |()| _ = sender.send(()))?;
    for record in records {
        assert!(node.request(record).is_ok());
        // A node that exits drops the sender.
        assert_ne!(events.recv_timeout(WAIT_MAX), Err(mpsc::RecvTimeoutError::Timeout));
    }
    node.stop()
}

#[test]
fn sole_voter_without_newest_segment_needs_forced_recovery() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let large = || "x".repeat(3_000);
    run(path, [large()]).unwrap();

    // After a crash, `identity` knows nothing of the last run.
    let identity = fs::read(path.join("identity")).unwrap();
    run(path, [large(), large()]).unwrap();
    fs::write(path.join("identity"), identity).unwrap();

    let newest = path.join("00000000000000000003.log");
    let bytes = fs::read(&newest).unwrap();
    fs::remove_file(&newest).unwrap();
    for _ in 0..2 {
        assert!(matches!(run::<String>(path, []), Err(Error::Truncated { .. })));
    }

    let stopped = || StoppedLog::open::<String>(path).unwrap().0;
    fs::write(&newest, bytes).unwrap();
    assert_eq!(stopped().loss(), None);
    fs::remove_file(&newest).unwrap();
    assert!(stopped().loss().is_some());

    stopped().exclude_peers(&[]).unwrap();
    assert_eq!(run(path, [large()]), Ok(()));
}

#[derive(Deserialize, Serialize)]
enum Old {
    Deposit,
    Withdraw,
}

#[derive(Deserialize, Serialize)]
enum Inserted {
    Deposit,
    Refund,
    Withdraw,
}

#[test]
fn build_with_inserted_variant_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    run(path, [Old::Deposit, Old::Withdraw]).unwrap();

    for _ in 0..2 {
        let error = run::<Inserted>(path, []).unwrap_err().to_string();
        assert!(error.contains("`Inserted::Withdraw` as variant 1"), "{error}");
    }
    assert!(matches!(StoppedLog::open::<Inserted>(path), Err(Error::VariantMoved { .. })));
    assert_eq!(run(path, [Old::Deposit]), Ok(()));
}

#[derive(Deserialize, Serialize)]
struct Payment {
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<u8>,
}

#[test]
fn undecodable_record_is_not_stored() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let result = run(path, [Payment { note: Some(1) }, Payment { note: None }]);
    assert!(matches!(result, Err(Error::Record { .. })), "{result:?}");

    assert_eq!(run(path, [Payment { note: Some(2) }]), Ok(()));
    assert_eq!(StoppedLog::open::<Payment>(path).unwrap().1.len(), 2);
}
