//! Naming the variant of a command or a reply, such as `Ack` or `Err(Expired)`.
//!
//! A type passes all its variant names to the deserializer, so the report can also list those that
//! never occurred. The variant of a value is read from its encoding.
//!
//! Replies that are an enum, a `Result`, an `Option` or a `bool` are counted, two levels deep.

use std::collections::BTreeMap;

use ciborium::Value;
use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeOwned, DeserializeSeed, EnumAccess, VariantAccess, Visitor};
use serde::{Deserializer, Serialize, forward_to_deserialize_any};

/// How many nested enums, options and booleans a name covers.
const DEPTH_MAX: usize = 2;

/// The maximum number of distinct names counted for a type that does not list its variants.
const TAGS_MAX: usize = 64;

/// The variants of a type.
pub(super) enum Variants {
    Enum(Vec<(&'static str, Self)>),
    Option(Box<Self>),
    Boolean,
    /// Perhaps an enum with `#[serde(tag)]`, whose first field names the variant.
    Tagged,
    None,
}

impl Variants {
    pub(super) fn of<T: DeserializeOwned>() -> Self {
        Self::inside::<T>(&[])
    }

    /// The variants of the value that `path` selects, with one position for each level.
    fn inside<T: DeserializeOwned>(path: &[usize]) -> Self {
        if path.len() == DEPTH_MAX {
            return Self::None;
        }
        let inner = |position| Self::inside::<T>(&[path, &[position]].concat());
        match T::deserialize(Probe(path)) {
            Err(Expected::Enum(names)) => {
                Self::Enum(names.iter().enumerate().map(|(at, name)| (*name, inner(at))).collect())
            }
            Err(Expected::Option) => Self::Option(Box::new(inner(0))),
            Err(Expected::Boolean) => Self::Boolean,
            Err(Expected::Anything) => Self::Tagged,
            Err(Expected::Other) | Ok(_) => Self::None,
        }
    }

    /// A count of zero for each variant.
    pub(super) fn zeros(&self) -> BTreeMap<String, u64> {
        self.names().into_iter().map(|name| (name, 0)).collect()
    }

    /// Counts the variant of a value, if it has one.
    pub(super) fn count(&self, value: &impl Serialize, counts: &mut BTreeMap<String, u64>) {
        let name = Value::serialized(value).ok().and_then(|value| self.name(&value));
        if let Some(name) = name.filter(|name| counts.contains_key(name) || counts.len() < TAGS_MAX)
        {
            *counts.entry(name).or_default() += 1;
        }
    }

    fn names(&self) -> Vec<String> {
        let nested = |outer: &str, inner: &Self| match inner.names() {
            names if names.is_empty() => vec![outer.to_owned()],
            names => names.into_iter().map(|name| join(outer, Some(name))).collect(),
        };
        match self {
            Self::Enum(variants) => variants.iter().flat_map(|it| nested(it.0, &it.1)).collect(),
            Self::Option(inner) => [vec!["None".to_owned()], nested("Some", inner)].concat(),
            Self::Boolean => vec![false.to_string(), true.to_string()],
            Self::Tagged | Self::None => Vec::new(),
        }
    }

    fn name(&self, value: &Value) -> Option<String> {
        match (self, value) {
            (Self::Enum(_), Value::Text(name)) => Some(name.clone()),
            (Self::Enum(variants), Value::Map(fields)) => {
                let (name, content) = fields.first()?;
                let (name, inner) = variants.iter().find(|it| Some(it.0) == name.as_text())?;
                Some(join(name, inner.listed_name(content)))
            }
            (Self::Option(_), Value::Null) => Some("None".to_owned()),
            (Self::Option(inner), value) => Some(join("Some", inner.listed_name(value))),
            (Self::Boolean, Value::Bool(value)) => Some(value.to_string()),
            (Self::Tagged, Value::Map(fields)) => fields.first()?.1.as_text().map(str::to_owned),
            _ => None,
        }
    }

    /// The name, if it is one of [`names`](Self::names).
    fn listed_name(&self, value: &Value) -> Option<String> {
        if matches!(self, Self::Tagged) { None } else { self.name(value) }
    }
}

fn join(outer: &str, inner: Option<String>) -> String {
    inner.map_or_else(|| outer.to_owned(), |inner| format!("{outer}({inner})"))
}

/// A deserializer that follows a path into a type, and returns the kind of value expected there as
/// its error.
struct Probe<'a>(&'a [usize]);

#[derive(Debug, thiserror::Error)]
#[error("a probe has no value")]
enum Expected {
    Enum(&'static [&'static str]),
    Option,
    Boolean,
    Anything,
    Other,
}

impl de::Error for Expected {
    fn custom<T>(_: T) -> Self {
        Self::Other
    }
}

type ProbeResult<T> = Result<T, Expected>;

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Expected;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        names: &'static [&'static str],
        visitor: V,
    ) -> ProbeResult<V::Value> {
        let (position, rest) = self.0.split_first().ok_or(Expected::Enum(names))?;
        visitor.visit_enum(SelectedVariant(names[*position], Probe(rest)))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> ProbeResult<V::Value> {
        let (_, rest) = self.0.split_first().ok_or(Expected::Option)?;
        visitor.visit_some(Probe(rest))
    }

    fn deserialize_bool<V: Visitor<'de>>(self, _: V) -> ProbeResult<V::Value> {
        Err(Expected::Boolean)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> ProbeResult<V::Value> {
        Err(Expected::Anything)
    }

    // The first field of a map or a struct is data, not a tag.
    fn deserialize_map<V: Visitor<'de>>(self, _: V) -> ProbeResult<V::Value> {
        Err(Expected::Other)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        _: V,
    ) -> ProbeResult<V::Value> {
        Err(Expected::Other)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, _: V) -> ProbeResult<V::Value> {
        Err(Expected::Other)
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct identifier ignored_any
    }
}

/// The variant that a path selects, and the probe of its content.
struct SelectedVariant<'a>(&'static str, Probe<'a>);

impl<'de, 'a> EnumAccess<'de> for SelectedVariant<'a> {
    type Error = Expected;
    type Variant = Probe<'a>;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> ProbeResult<(V::Value, Probe<'a>)> {
        Ok((seed.deserialize(StrDeserializer::new(self.0))?, self.1))
    }
}

impl<'de> VariantAccess<'de> for Probe<'_> {
    type Error = Expected;

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> ProbeResult<T::Value> {
        seed.deserialize(self)
    }

    fn unit_variant(self) -> ProbeResult<()> {
        Err(Expected::Other)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> ProbeResult<V::Value> {
        Err(Expected::Other)
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &[&str], _: V) -> ProbeResult<V::Value> {
        Err(Expected::Other)
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    fn counted<T: DeserializeOwned + Serialize>(values: &[T]) -> String {
        let variants = Variants::of::<T>();
        let mut counts = variants.zeros();
        values.iter().for_each(|value| variants.count(value, &mut counts));
        format!("{counts:?}").replace('"', "")
    }

    #[derive(Deserialize, Serialize)]
    enum Tree {
        Leaf { weight: u8 },
        Branch(Box<Self>),
    }

    #[derive(Deserialize, Serialize)]
    #[serde(tag = "type")]
    enum Tagged {
        Put { key: String },
    }

    #[derive(Deserialize, Serialize)]
    struct Named {
        name: String,
    }

    #[test]
    fn unused_variants_are_listed() {
        let replies: [Result<Option<u8>, bool>; 3] = [Ok(Some(1)), Ok(Some(2)), Err(true)];
        assert_eq!(counted(&replies), "{Err(false): 0, Err(true): 1, Ok(None): 0, Ok(Some): 2}");

        let tree = Tree::Branch(Box::new(Tree::Branch(Box::new(Tree::Leaf { weight: 1 }))));
        assert_eq!(counted(&[tree]), "{Branch(Branch): 1, Branch(Leaf): 0, Leaf: 0}");
    }

    #[test]
    fn counts_tags_but_not_data_fields() {
        assert_eq!(counted(&[Tagged::Put { key: "a".into() }]), "{Put: 1}");
        assert_eq!(counted(&[Named { name: "a".into() }]), "{}");
        assert_eq!(counted(&["a".to_owned()]), "{}");
    }
}
