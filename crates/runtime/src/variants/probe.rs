//! Reflection through `Deserialize`: a deserializer that follows one path into a type, and stops
//! with what it finds there.
//!
//! A struct gets only the field on the path. A tuple also gets placeholders for the elements before
//! it. A type that rejects its placeholder hides the later elements of that tuple.

use std::any::type_name;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::{fmt, mem, panic};

use serde::de::value::{StrDeserializer, U64Deserializer};
use serde::de::{self, DeserializeOwned, DeserializeSeed, Visitor};

/// Bounds the placeholder of a recursive type.
const DEPTH_MAX: u8 = 32;

type Name = &'static str;
type Names = &'static [Name];
type Step<T> = Result<T, Stop>;

#[derive(Debug)]
pub(super) struct Shape {
    /// `None` for a tuple or a struct, which cannot contain itself directly.
    pub(super) type_name: Option<Name>,
    /// An upper bound on the number of its fields or variants.
    pub(super) parts: usize,
    /// The name of an enum, and those of its variants, including aliases.
    pub(super) names: Option<(Name, Names)>,
}

/// The shape of the type at `path` within `T`.
pub(super) fn shape<T: DeserializeOwned>(path: &[usize]) -> Option<Shape> {
    let Stop::Shape(shape) = run::<T>(path, None)? else { return None };
    Some(shape)
}

/// The name of the enum at `path` within `T`, and the position of its variant `name`.
pub(super) fn variant<T: DeserializeOwned>(path: &[usize], name: &str) -> Option<(Name, usize)> {
    let (enum_name, names) = shape::<T>(path)?.names?;
    let index = names.iter().position(|it| *it == name)?;
    let identify = |key| match run::<T>(path, Some(key))? {
        Stop::Variant(identity) => Some(identity),
        _ => None,
    };

    // Aliases shift the list, so ask which position means the same as the name. A handwritten
    // implementation may not tell its variants apart in this way.
    let is_opaque = identify(Key::Position(0)) == identify(Key::Position(1));
    let identity = identify(Key::Name(names[index])).filter(|_| !is_opaque);
    let is_same = |&it: &usize| identity.is_some() && identify(Key::Position(it)) == identity;
    Some((enum_name, (0..=index).find(is_same).unwrap_or(index)))
}

fn run<T: DeserializeOwned>(path: &[usize], key: Option<Key>) -> Option<Stop> {
    // A handwritten implementation may panic on a placeholder.
    panic::catch_unwind(|| T::deserialize(Probe { path: Some(path), key, depth: 0 }).err()).ok()?
}

#[derive(Clone, Copy)]
enum Key {
    Position(usize),
    Name(Name),
}

#[derive(Debug, thiserror::Error)]
#[error("the probe has stopped")]
enum Stop {
    Shape(Shape),
    /// Identifies a variant within this process.
    Variant(u64),
    Failed,
}

impl de::Error for Stop {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::Failed
    }
}

#[derive(Clone, Copy)]
struct Probe<'a> {
    /// The remaining steps, or `None` for a placeholder.
    path: Option<&'a [usize]>,
    /// The variant to identify at the end of the path.
    key: Option<Key>,
    depth: u8,
}

/// The parts of one value.
struct Parts<'a> {
    probe: Probe<'a>,
    next: usize,
    end: usize,
    /// Whether the keys are the positions of a struct's fields.
    is_struct: bool,
}

impl<'a> Probe<'a> {
    /// Stops at the end of the path. A placeholder of a collection is empty.
    fn enter(self, type_name: Option<Name>, parts: usize) -> Step<Parts<'a>> {
        let end = match self.path {
            Some([]) => return Err(Stop::Shape(Shape { type_name, parts, names: None })),
            Some([part, ..]) => parts.min(part.saturating_add(1)),
            None if self.depth >= DEPTH_MAX => return Err(Stop::Failed),
            None if type_name.is_some() => 0,
            None => parts,
        };
        Ok(Parts { probe: self, next: 0, end, is_struct: false })
    }

    fn step(self) -> Option<usize> {
        self.path?.first().copied()
    }

    fn part(self, index: usize) -> Self {
        match self.path {
            Some([step, rest @ ..]) if *step == index => Self { path: Some(rest), ..self },
            _ => Self { path: None, depth: self.depth + 1, ..self },
        }
    }
}

macro_rules! placeholders {
    ($($method:ident => $visit:ident($($value:expr)?),)+) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Step<V::Value> {
            if self.path.is_some() { Err(Stop::Failed) } else { visitor.$visit($($value)?) }
        }
    )+};
}

impl<'de> de::Deserializer<'de> for Probe<'_> {
    type Error = Stop;

    // Ones, because zeros are often invalid. Sixteen bytes make a UUID.
    placeholders! {
        deserialize_bool => visit_bool(true), deserialize_char => visit_char('1'),
        deserialize_i8 => visit_i8(1), deserialize_u8 => visit_u8(1),
        deserialize_i16 => visit_i16(1), deserialize_u16 => visit_u16(1),
        deserialize_i32 => visit_i32(1), deserialize_u32 => visit_u32(1),
        deserialize_i64 => visit_i64(1), deserialize_u64 => visit_u64(1),
        deserialize_i128 => visit_i128(1), deserialize_u128 => visit_u128(1),
        deserialize_f32 => visit_f32(1.0), deserialize_f64 => visit_f64(1.0),
        deserialize_str => visit_str("1"), deserialize_string => visit_str("1"),
        deserialize_bytes => visit_bytes(&[1; 16]), deserialize_byte_buf => visit_bytes(&[1; 16]),
        deserialize_any => visit_unit(),
    }

    serde::forward_to_deserialize_any!(unit unit_struct identifier ignored_any);

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Step<V::Value> {
        let parts = self.enter(Some(type_name::<V::Value>()), 1)?;
        if parts.end == 0 { visitor.visit_none() } else { visitor.visit_some(self.part(0)) }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Step<V::Value> {
        visitor.visit_seq(self.enter(Some(type_name::<V::Value>()), 1)?)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Step<V::Value> {
        visitor.visit_map(self.enter(Some(type_name::<V::Value>()), 2)?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Step<V::Value> {
        visitor.visit_seq(self.enter(None, len)?)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: Name,
        len: usize,
        v: V,
    ) -> Step<V::Value> {
        self.deserialize_tuple(len, v)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Step<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: Name,
        fields: Names,
        visitor: V,
    ) -> Step<V::Value> {
        let parts = self.enter(None, fields.len())?;
        match self.step() {
            Some(next) => visitor.visit_map(Parts { next, is_struct: true, ..parts }),
            None => visitor.visit_seq(parts),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: Name,
        variants: Names,
        visitor: V,
    ) -> Step<V::Value> {
        match self.enter(Some(type_name::<V::Value>()), variants.len()) {
            Err(Stop::Shape(_)) if self.key.is_some() => visitor.visit_enum(self),
            Err(Stop::Shape(shape)) => {
                Err(Stop::Shape(Shape { names: Some((name, variants)), ..shape }))
            }
            parts => visitor.visit_enum(parts?.probe),
        }
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl<'de> de::SeqAccess<'de> for Parts<'_> {
    type Error = Stop;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Step<Option<T::Value>> {
        if self.next >= self.end {
            return Ok(None);
        }
        self.next += 1;
        seed.deserialize(self.probe.part(self.next - 1)).map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Parts<'_> {
    type Error = Stop;

    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Step<Option<T::Value>> {
        if self.is_struct && self.next < self.end {
            return seed.deserialize(U64Deserializer::new(self.next as u64)).map(Some);
        }
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Step<T::Value> {
        de::SeqAccess::next_element_seed(self, seed)?.ok_or(Stop::Failed)
    }
}

impl<'de> de::EnumAccess<'de> for Probe<'_> {
    type Error = Stop;
    type Variant = Self;

    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Step<(T::Value, Self)> {
        let index = self.step().unwrap_or(0);
        let asked = self.key.filter(|_| matches!(self.path, Some([])));
        let variant = match asked.unwrap_or(Key::Position(index)) {
            Key::Position(index) => seed.deserialize(U64Deserializer::<Stop>::new(index as u64)),
            Key::Name(name) => seed.deserialize(StrDeserializer::new(name)),
        }?;
        if asked.is_none() {
            return Ok((variant, self.part(index)));
        }

        // A derived implementation identifies variants by a private enum.
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        Err(Stop::Variant(hasher.hash_one(mem::discriminant(&variant))))
    }
}

impl<'de> de::VariantAccess<'de> for Probe<'_> {
    type Error = Stop;

    fn unit_variant(self) -> Step<()> {
        de::Deserialize::deserialize(self)
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Step<T::Value> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Step<V::Value> {
        de::Deserializer::deserialize_tuple(self, len, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Step<V::Value> {
        de::Deserializer::deserialize_struct(self, "", fields, visitor)
    }
}
