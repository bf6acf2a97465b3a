//! Serialization of the outcome in a report. A snapshot stores the reports that were in transit.
//!
//! | variant | content | written |
//! |---|---|---|
//! | 0, `Ok` | a local snapshot without counts | up to 0.1.7 |
//! | 1, `Err` | the reason for an abort | always |
//! | 2, `Counted` | a local snapshot | since 0.2.0 |

use alloc::vec::Vec;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{AbortReason, ChannelState, LocalState};
use crate::MessageCounts;

type Outcome<S, M> = Result<LocalState<S, M>, AbortReason>;

#[derive(Deserialize)]
#[serde(rename = "Result")]
enum Stored<S, M> {
    Ok(Uncounted<S, M>),
    Err(AbortReason),
    Counted(LocalState<S, M>),
}

#[derive(Deserialize)]
#[serde(rename = "LocalState")]
struct Uncounted<S, M> {
    state: S,
    channels: Vec<ChannelState<M>>,
}

pub(super) fn serialize<S: Serialize, M: Serialize, W: Serializer>(
    outcome: &Outcome<S, M>,
    serializer: W,
) -> Result<W::Ok, W::Error> {
    match outcome {
        Err(reason) => serializer.serialize_newtype_variant("Result", 1, "Err", reason),
        Ok(local) => serializer.serialize_newtype_variant("Result", 2, "Counted", local),
    }
}

pub(super) fn deserialize<'de, S: Deserialize<'de>, M: Deserialize<'de>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Outcome<S, M>, D::Error> {
    Ok(match Stored::deserialize(deserializer)? {
        // Only a restore delivers such a report, and a node that has just started awaits none. So
        // nothing reads these counts.
        Stored::Ok(Uncounted { state, channels }) => {
            Ok(LocalState { state, channels, counts: MessageCounts::default() })
        }
        Stored::Err(reason) => Err(reason),
        Stored::Counted(local) => Ok(local),
    })
}
