//! Serialization of the channels of a snapshot.
//!
//! | format | written | read |
//! |---|---|---|
//! | binary, such as bincode | a map from `(from, to)` to messages | the same |
//! | human-readable, such as JSON | a sequence of `{from, to, messages}`, because JSON keys must be strings | the sequence or the map |

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use transport::NodeId;

type Channels<M> = BTreeMap<(NodeId, NodeId), Vec<M>>;

#[derive(Deserialize, Serialize)]
struct Channel<L> {
    from: NodeId,
    to: NodeId,
    messages: L,
}

pub(super) fn serialize<M: Serialize, S: Serializer>(
    channels: &Channels<M>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if !serializer.is_human_readable() {
        return channels.serialize(serializer);
    }
    let entries = channels.iter().map(|(&(from, to), messages)| Channel { from, to, messages });
    serializer.collect_seq(entries)
}

pub(super) fn deserialize<'de, M: Deserialize<'de>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Channels<M>, D::Error> {
    if deserializer.is_human_readable() {
        deserializer.deserialize_any(ChannelsVisitor(PhantomData))
    } else {
        Channels::deserialize(deserializer)
    }
}

struct ChannelsVisitor<M>(PhantomData<M>);

impl<'de, M: Deserialize<'de>> Visitor<'de> for ChannelsVisitor<M> {
    type Value = Channels<M>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence of channels, each with `from`, `to` and `messages`")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut channels = Channels::new();
        while let Some(Channel { from, to, messages }) = entries.next_element()? {
            if channels.insert((from, to), messages).is_some() {
                return Err(Error::custom(format_args!("duplicate channel from {from} to {to}")));
            }
        }
        Ok(channels)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<Self::Value, A::Error> {
        Channels::deserialize(MapAccessDeserializer::new(entries))
    }
}

#[cfg(test)]
mod tests {
    use serde::de::value::MapDeserializer;
    use serde_json::json;

    use super::*;

    /// Formats such as YAML allow compound keys, and earlier releases wrote them.
    #[test]
    fn readable_map_keeps_its_channels() {
        let map = MapDeserializer::new([(json!([0, 2]), json!([10, 20]))].into_iter());
        let channels: Result<Channels<u64>, serde_json::Error> = deserialize(map);
        assert_eq!(channels.unwrap(), [((NodeId(0), NodeId(2)), alloc::vec![10, 20])].into());
    }
}
