//! The encoding of a [`Message`]: a struct of a group ID and that group's message.
//!
//! Global snapshots store messages in this form, which has no variant index. So a message of the
//! founding handshake takes a reserved group ID.

use core::fmt;
use core::marker::PhantomData;

use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::ser::{self, SerializeStruct};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{GroupId, Message};

/// A random number, which no application picks by counting or as a sentinel.
const FOUNDING: GroupId = GroupId(0xb5f3_6c1d_9a47_e02b);

const NAME: &str = "Message";

impl<M: Serialize> Serialize for Message<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct(NAME, 2)?;
        match self {
            Self::Group { group: FOUNDING, .. } => {
                return Err(ser::Error::custom(format_args!("{FOUNDING} is a reserved group ID")));
            }
            Self::Group { group, message } => {
                fields.serialize_field("group", group)?;
                fields.serialize_field("message", message)?;
            }
            Self::Founding(message) => {
                fields.serialize_field("group", &FOUNDING)?;
                fields.serialize_field("founding", message)?;
            }
        }
        fields.end()
    }
}

impl<'de, M: Deserialize<'de>> Deserialize<'de> for Message<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_struct(NAME, &["group", "message"], MessageVisitor(PhantomData))
    }
}

struct MessageVisitor<M>(PhantomData<M>);

/// The fields in a format with names, where they may come in any order.
#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "lowercase")]
enum Field {
    Group,
    Message,
    Founding,
}

impl<'de, M: Deserialize<'de>> Visitor<'de> for MessageVisitor<M> {
    type Value = Message<M>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a group ID and a message")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Message<M>, A::Error> {
        let group = fields.next_element()?.ok_or_else(|| de::Error::invalid_length(0, &self))?;
        let message = match group {
            FOUNDING => fields.next_element()?.map(Message::Founding),
            group => fields.next_element()?.map(|message| Message::Group { group, message }),
        };
        message.ok_or_else(|| de::Error::invalid_length(1, &self))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Message<M>, A::Error> {
        let mut group = None;
        let mut message = None;
        let mut founding = None;
        while let Some(field) = fields.next_key()? {
            match field {
                Field::Group => group = Some(fields.next_value()?),
                Field::Message => message = Some(fields.next_value()?),
                Field::Founding => founding = Some(fields.next_value()?),
            }
        }

        let group = group.ok_or_else(|| de::Error::missing_field("group"))?;
        let message = message.map(|message| Message::Group { group, message });
        message
            .or(founding.map(Message::Founding))
            .ok_or_else(|| de::Error::missing_field("message"))
    }
}
