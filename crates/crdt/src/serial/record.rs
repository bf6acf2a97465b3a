//! Serde representation of a record in a map: a sequence with an `Option` of each field's store.
//!
//! An empty field is serialized as `None`, and trailing empty fields are omitted. Fields can
//! therefore be appended to a record without changing the encoding of existing data.

#![allow(unreachable_pub, reason = "the bounds of public implementations mention these traits")]

use core::fmt::{self, Formatter};
use core::marker::PhantomData;

use serde::de::{Error, SeqAccess, Visitor};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::causal::DotPair;

impl<H, T> Serialize for DotPair<H, T>
where
    Self: WriteFields,
{
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let count = self.count();
        let mut sequence = serializer.serialize_seq(Some(count))?;
        self.write(count, &mut sequence)?;
        sequence.end()
    }
}

impl<'de, H, T> Deserialize<'de> for DotPair<H, T>
where
    Self: ReadFields<'de>,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields: Self = deserializer.deserialize_seq(FieldsVisitor(PhantomData))?;
        if is_empty(&fields) { Err(Error::custom("a record has no value")) } else { Ok(fields) }
    }
}

pub trait WriteFields {
    /// The number of fields up to the last one that is not empty.
    fn count(&self) -> usize;

    /// Writes the first `count` fields.
    fn write<S: SerializeSeq>(&self, count: usize, sequence: &mut S) -> Result<(), S::Error>;
}

impl<H: Default + PartialEq + Serialize, T: WriteFields> WriteFields for DotPair<H, T> {
    fn count(&self) -> usize {
        match self.tail.count() {
            0 if is_empty(&self.head) => 0,
            later => 1 + later,
        }
    }

    fn write<S: SerializeSeq>(&self, count: usize, sequence: &mut S) -> Result<(), S::Error> {
        let Some(later) = count.checked_sub(1) else { return Ok(()) };
        sequence.serialize_element(&(!is_empty(&self.head)).then_some(&self.head))?;
        self.tail.write(later, sequence)
    }
}

impl WriteFields for () {
    fn count(&self) -> usize {
        0
    }

    fn write<S: SerializeSeq>(&self, _: usize, _: &mut S) -> Result<(), S::Error> {
        Ok(())
    }
}

pub trait ReadFields<'de>: Default + PartialEq {
    fn read<S: SeqAccess<'de>>(sequence: S) -> Result<Self, S::Error>;
}

impl<'de, H, T> ReadFields<'de> for DotPair<H, T>
where
    H: Default + Deserialize<'de> + PartialEq,
    T: ReadFields<'de>,
{
    fn read<S: SeqAccess<'de>>(mut sequence: S) -> Result<Self, S::Error> {
        match sequence.next_element::<Option<H>>()? {
            Some(head) => Ok(Self { head: head.unwrap_or_default(), tail: T::read(sequence)? }),
            None => Ok(Self::default()),
        }
    }
}

impl<'de> ReadFields<'de> for () {
    fn read<S: SeqAccess<'de>>(mut sequence: S) -> Result<(), S::Error> {
        sequence.next_element::<UnknownField>().map(|_| ())
    }
}

/// A trailing field that the record type does not declare. It fails to deserialize, because
/// skipping it would cancel its updates at the next sync.
enum UnknownField {}

impl<'de> Deserialize<'de> for UnknownField {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(Error::custom("a record has more fields than its type"))
    }
}

struct FieldsVisitor<F>(PhantomData<F>);

impl<'de, F: ReadFields<'de>> Visitor<'de> for FieldsVisitor<F> {
    type Value = F;

    fn expecting(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("the fields of a record, as a sequence")
    }

    fn visit_seq<S: SeqAccess<'de>>(self, sequence: S) -> Result<F, S::Error> {
        F::read(sequence)
    }
}

fn is_empty<S: Default + PartialEq>(store: &S) -> bool {
    *store == S::default()
}
