//! The wire format of [`Message`], in which a request and a note are separate variants.
//!
//! Bincode identifies a variant by its position, and messages can be stored. So only append
//! variants, and never change a field.

use alloc::boxed::Box;
use alloc::vec::Vec;

use raft_core::Command;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Answer, Attempt, Forward, ForwardNotice, Message, Purpose, Tag, Tagged};

/// A message, whose parts are borrowed for encoding, and owned after decoding.
#[derive(Deserialize, Serialize)]
#[serde(rename = "Message")]
enum Encoded<M, Q, A, T> {
    Raft(M),
    Forward(Request<Q>),
    Answer(A),
    Note(Q),
    Notice(ForwardNotice),
    Tagged(M, T),
    ForwardForReply(Request<Q>),
}

#[derive(Deserialize, Serialize)]
#[serde(rename = "Forward")]
struct Request<Q> {
    attempt: Attempt,
    ask: Q,
}

impl<C: Serialize, Q: Serialize, R: Serialize> Serialize for Message<C, Q, R> {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let encoded = match self {
            Self::Raft(message) => Encoded::Raft(message),
            Self::Forward(Forward { purpose, ask, .. }) => match *purpose {
                Purpose::Request(attempt) => Encoded::Forward(Request { attempt, ask }),
                Purpose::RequestForReply(attempt) => {
                    Encoded::ForwardForReply(Request { attempt, ask })
                }
                Purpose::Note => Encoded::Note(ask),
            },
            Self::Answer(answer) => Encoded::Answer(answer),
            Self::Notice(notice) => Encoded::Notice(*notice),
            Self::Tagged(tagged) => Encoded::Tagged(&tagged.message, &tagged.tags),
        };
        encoded.serialize(serializer)
    }
}

impl<'de, C, Q, R> Deserialize<'de> for Message<C, Q, R>
where
    C: Command + Deserialize<'de>,
    Q: Deserialize<'de>,
    R: Deserialize<'de>,
{
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let encoded =
            Encoded::<raft_core::Message<C>, Q, Answer<R>, Vec<Tag>>::deserialize(deserializer)?;
        Ok(match encoded {
            Encoded::Raft(message) => Self::Raft(message),
            Encoded::Forward(Request { attempt, ask }) => {
                Self::Forward(Forward::new(Purpose::Request(attempt), ask))
            }
            Encoded::ForwardForReply(Request { attempt, ask }) => {
                Self::Forward(Forward::new(Purpose::RequestForReply(attempt), ask))
            }
            Encoded::Answer(answer) => Self::Answer(answer),
            Encoded::Note(content) => Self::Forward(Forward::note(content)),
            Encoded::Notice(notice) => Self::Notice(notice),
            Encoded::Tagged(message, tags) => Self::Tagged(Box::new(Tagged { message, tags })),
        })
    }
}
