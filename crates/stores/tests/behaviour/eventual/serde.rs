//! Codec round trips of messages, records and events.

use std::fmt::Debug;

use clocks::Dot;
use stores::eventual::{
    CausalContext, Content, Event, KeyVersions, Message, Part, Purges, Record, Refusal, Reply,
    Request, Span, Versions,
};
use transport::RequestId;
use transport::codec::{Bincode, Codec};

use super::harness::{checkpoint, context, context_for, empty};

fn round_trips<T>(value: &T)
where
    T: ::serde::Serialize + ::serde::de::DeserializeOwned + PartialEq + Debug,
{
    let mut bytes = vec![];
    Bincode.encode(value, &mut bytes, 1 << 20).unwrap();
    assert_eq!(&Bincode.decode::<T>(&bytes).unwrap(), value);
    // A truncated encoding must fail to decode.
    for end in 0..bytes.len() {
        assert!(Bincode.decode::<T>(&bytes[..end]).is_err());
    }
}

fn versions() -> Versions {
    let mut versions = Versions::new(3).unwrap();
    versions.put(0, &empty(), "apple".into()).unwrap();
    versions.put(2, &empty(), "".into()).unwrap();
    versions
}

#[test]
fn messages_and_records_round_trip() {
    let item = || KeyVersions { key: "fruit".into(), versions: versions() };
    round_trips(&Record::Changed(vec![item()]));
    round_trips(&Record::Written(item()));
    round_trips(&checkpoint(2, vec![item(), item()]));
    round_trips(&Message::Versions { items: vec![item()], is_answer_wanted: true });

    let (purge, places) = (7, vec![0, 3]);
    let items = vec![item()];
    let is_answer_wanted = false;
    round_trips(&Message::VersionsSince { purge, items: items.clone(), is_answer_wanted });
    round_trips(&Message::Purge { purge, items });
    let held = places.clone();
    round_trips(&Message::PurgeHeld { purge, places: held });
    round_trips(&Message::PurgeEnd { purge, places });

    let purges = Purges { entered: 9, dropped: 7, floor: 3 };
    let keys = vec!["fruit".into()];
    round_trips(&Record::Purged { purges, keys });
    round_trips(&Record::Page { written: vec![item()], learned: vec![] });
    round_trips(&Record::Closing {
        members: vec![transport::NodeId(1)],
        purges,
        is_disk_lost: true,
    });
    round_trips(&Record::DiskLost);

    let span = Span { from: "a".into(), to: Some("b".into()) };
    let keys = Content::Keys(vec![("a".into(), u64::MAX)]);
    round_trips(&Message::Compare {
        parts: vec![
            Part { span, content: keys },
            Part { span: Span::all(), content: Content::Sum(7) },
        ],
    });
}

#[test]
fn requests_and_events_round_trip() {
    let (id, key) = (RequestId(7), || "fruit".into());
    let requests = [
        Request::Get { id, key: key() },
        Request::Put { id, key: key(), value: "apple".into(), context: CausalContext::default() },
        Request::Delete {
            id,
            key: key(),
            context: context_for("fruit", &context(&[1, 0, u64::MAX])),
        },
    ];
    for request in requests {
        round_trips(&request);
        for refusal in
            [Refusal::RepeatedId, Refusal::CounterExhausted, Refusal::TooManyKeys { keys_max: 3 }]
        {
            let request = request.clone();
            round_trips(&Event::Refused { request, refusal });
        }
    }

    let item = || KeyVersions { key: key(), versions: versions() };
    let dot = Dot::new(2, 9).unwrap();
    for reply in [
        Reply::Found { item: item() },
        Reply::Written { dot, item: item() },
        Reply::Deleted { item: item() },
    ] {
        round_trips(&Event::Done { id, reply });
    }
}

// Malformed versions decode successfully, so the replica must reject them.
#[test]
fn malformed_versions_are_rejected_on_receipt() {
    use transport::{Input, NodeId};
    let mut bytes = vec![];
    let mut item = KeyVersions { key: "fruit".into(), versions: versions() };
    item.versions.put(0, &empty(), "pear".into()).unwrap();
    let message = Message::Versions { items: vec![item], is_answer_wanted: false };
    Bincode.encode(&message, &mut bytes, 1 << 20).unwrap();

    let apple = bytes.windows(5).position(|window| window == b"apple").unwrap();
    // The sibling's counter precedes its length. Change it to 9, which the clock does not cover.
    assert_eq!((bytes[apple - 2], bytes[apple - 1]), (1, 5));
    bytes[apple - 2] = 9;
    let message = Bincode.decode::<Message>(&bytes).unwrap();

    let mut cluster = super::harness::TestCluster::new(3, 1);
    let from = NodeId(1);
    cluster.step(NodeId(0), Input::Message { from, message });
    assert_eq!((cluster.store(0).messages_refused(), cluster.store(0).keys_len()), (1, 0));
}

#[test]
fn largest_message_fits_frame() {
    use stores::eventual::Config;
    use transport::NodeId;

    let (members, siblings, bytes) = (5, 7, 100);
    let config = Config::new(NodeId(0), (0..members).map(NodeId))
        .and_then(|config| config.siblings_max(siblings))
        .and_then(|config| config.value_bytes_max(bytes))
        .and_then(|config| config.key_bytes_max(9))
        .and_then(|config| config.page_bytes_max(1))
        .unwrap();

    // Every member has written the maximum number of siblings, with a large counter.
    let mut versions = Versions::new(members as usize).unwrap();
    versions.delete(&context(&[1 << 62; 5])).unwrap();
    for slot in 0..members as usize {
        for index in 0..siblings {
            let length = if index == 0 { bytes } else { 0 };
            let value = vec![7; length].into();
            versions.put(slot, &empty(), value).unwrap();
        }
    }

    let key = vec![7; 9].into();
    let items = vec![KeyVersions { key, versions }];
    let message = Message::VersionsSince { purge: 1 << 40, items, is_answer_wanted: true };
    let mut frame = vec![];
    Bincode.encode(&message, &mut frame, config.frame_bytes_max()).unwrap();
    assert!(frame.len() > config.frame_bytes_max() / 2, "the bound is too loose");
}
