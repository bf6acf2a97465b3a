//! Serde support for vector clocks: the epoch, and a sequence with one counter per slot.
//!
//! The length of the sequence is the width, so zeros are included. Decoding rejects more than
//! [`VectorClock::SLOTS_MAX`] counters as soon as the length is known. Beyond 2 KiB, memory grows
//! with the counters received, not with the declared length.

mod array;
mod bloom;
mod bounded;
mod dots;
mod dotted;
mod dvv_set;
mod hlc;
mod roster;
mod sparse;
mod truncated;

use core::fmt;

use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub(crate) use self::bounded::Bounded;
use crate::VectorClock;
use crate::counters::Counters;

impl Serialize for VectorClock {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        #[serde(rename = "VectorClock")]
        struct Form<'a> {
            epoch: u64,
            counters: &'a [u64],
        }
        let form = Form { epoch: self.epoch(), counters: self.as_slice() };
        form.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for VectorClock {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut clock = Self::zeros(0, 0);
        let (epoch, counters) = clock.parts_mut();
        deserializer.deserialize_struct(
            "VectorClock",
            &["epoch", "counters"],
            ClockVisitor { epoch, counters },
        )?;
        Ok(clock)
    }
}

/// Reads the fields in place. A derived visitor moves the counters through several `Result`s, which
/// for a small clock takes longer than reading them. The errors are those of a visitor derived for
/// the serialized `Form`.
struct ClockVisitor<'a> {
    epoch: &'a mut u64,
    counters: &'a mut Counters,
}

#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "lowercase")]
enum Field {
    Epoch,
    Counters,
}

impl<'de> Visitor<'de> for ClockVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("struct Form")
    }

    #[inline]
    fn visit_seq<S: SeqAccess<'de>>(self, mut fields: S) -> Result<(), S::Error> {
        let too_short = |length| S::Error::invalid_length(length, &"struct Form with 2 elements");
        *self.epoch = fields.next_element()?.ok_or_else(|| too_short(0))?;
        fields.next_element_seed(self.counters)?.ok_or_else(|| too_short(1))
    }

    fn visit_map<M: MapAccess<'de>>(self, mut fields: M) -> Result<(), M::Error> {
        let mut epoch = None;
        let mut has_counters = false;
        while let Some(field) = fields.next_key()? {
            match field {
                Field::Epoch if epoch.is_some() => return Err(M::Error::duplicate_field("epoch")),
                Field::Epoch => epoch = Some(fields.next_value()?),
                Field::Counters if has_counters => {
                    return Err(M::Error::duplicate_field("counters"));
                }
                Field::Counters => {
                    fields.next_value_seed(&mut *self.counters)?;
                    has_counters = true;
                }
            }
        }

        *self.epoch = epoch.ok_or_else(|| M::Error::missing_field("epoch"))?;
        if has_counters { Ok(()) } else { Err(M::Error::missing_field("counters")) }
    }
}
