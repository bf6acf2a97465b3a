//! Retries and sessions, across snapshots and restarts.

use raft_core::Record;

use super::file::Crash;
use super::host::{Host, client};
use crate::machine::Add;
use crate::protocol::{CallError, Request, Response, Value};
use crate::sessions::SESSIONS_MAX;

async fn open_session(host: &Host) -> u64 {
    let Ok(Value::Number(session)) = host.call(Request::OpenSession).await else { panic!() };
    session
}

async fn add(host: &Host, session: u64, sequence: u64) -> Response {
    host.call(Request::Add(Add { session, sequence, key: "x".into(), amount: 1 })).await
}

#[tokio::test]
async fn retry_gets_first_result_after_snapshot_transfer() {
    let hosts = Host::cluster(3, 4).await;
    let mut client = client(&hosts[..2]);
    for host in &hosts[1..] {
        client.remove_member(host.identity.id).await.unwrap();
    }

    let session = open_session(&hosts[0]).await;
    assert_eq!(add(&hosts[0], session, 1).await, Ok(Value::Number(1)));
    for total in 2..=20 {
        assert_eq!(client.add("x", 1).await, Ok(total));
    }

    // The second node learns of the session, and of the IDs in use, only from a snapshot.
    client.add_member(hosts[1].identity.id).await.unwrap();
    client.remove_member(hosts[0].identity.id).await.unwrap();
    assert_eq!(add(&hosts[1], session, 1).await, Ok(Value::Number(1)));
    assert_eq!(add(&hosts[1], session, 2).await, Ok(Value::Number(21)));
    assert!(matches!(add(&hosts[1], session, 1).await, Err(CallError::Invalid(_))));
    assert!(client.register(hosts[2].identity.address).await.unwrap().id > hosts[2].identity.id);
}

#[tokio::test]
async fn least_recently_used_session_expires() {
    let hosts = Host::cluster(1, 16).await;
    let mut client = client(&hosts);
    assert_eq!(client.add("x", 1).await, Ok(1));

    let active = open_session(&hosts[0]).await;
    let idle = open_session(&hosts[0]).await;
    assert_eq!(add(&hosts[0], idle, 1).await, Ok(Value::Number(2)));
    assert_eq!(add(&hosts[0], active, 1).await, Ok(Value::Number(3)));
    for _ in 1..SESSIONS_MAX {
        open_session(&hosts[0]).await;
    }

    assert_eq!(add(&hosts[0], idle, 1).await, Err(CallError::SessionExpired));
    assert_eq!(add(&hosts[0], active, 1).await, Ok(Value::Number(3)));
    assert_eq!(client.add("x", 1).await, Ok(4), "a first attempt opens another session");
}

#[tokio::test]
async fn restarts_do_not_prevent_compaction() {
    let mut hosts = Host::cluster(1, 20).await;
    for _ in 0..3 {
        let mut client = client(&hosts);
        for _ in 0..8 {
            client.add("x", 1).await.unwrap();
        }
        hosts[0].stop(Crash::Kill).await;
        hosts[0].start(20);
    }

    assert_eq!(client(&hosts).get("x").await, Ok(24));
    assert!(matches!(hosts[0].model.lock().unwrap().durable()[0].record, Record::Checkpoint(_)));
}
