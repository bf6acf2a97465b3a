//! Hashes of the user's values: the default digest of a state, the fingerprint of a reply, and that
//! of a command, which tells a retry from another use of its idempotency key.
//!
//! They are computed from serde's data model, because CBOR does not distinguish a list from a set,
//! or a struct from a map.
//!
//! | value | its order counts | its null entries count |
//! |---|---|---|
//! | a tuple or an array | yes | yes |
//! | a slice, `Vec`, `VecDeque` or `LinkedList` | yes, except in a reply | yes |
//! | any other sequence, and a list into which `Serialize` has copied another type: it may be a hash set | no | yes |
//! | a map | no | yes |
//! | a struct | no | no: a new build writes one for a new `Option` field |
//!
//! A digest also ignores a *blank* field (zero, false or empty), which a new build writes for a new
//! `#[serde(default)]` field. It treats the entries of a flattened map as those of any other map.
//!
//! Only the node that receives a write computes its fingerprint, so replicas cannot disagree on it.
//! It is stored with the key, and compared with those of later builds: never change the algorithm.

use std::any::type_name;
use std::cell::RefCell;
use std::collections::{LinkedList, VecDeque};
use std::sync::LazyLock;

use serde::ser::{self, Serialize, Serializer};
use twox_hash::XxHash64;

use super::digest::mix;
use super::shape::{Shape, Survey};

/// Identifies the algorithm of [`digest`] between nodes.
pub(crate) const DIGEST_DEFINITION: u32 = 2;

type Error = serde::de::value::Error;
type Hashed = Result<u64, Error>;
type Name = &'static str;

/// Longer strings use XXH64, which hashes four words at once. A CRC would not do: it is the same for
/// all values of one length that end with their own CRC.
const MIXED_BYTES_MAX: usize = 64;

const NULL: u64 = Kind::Null.seed();

/// The hashes of the blank values. A struct with only blank fields is blank too.
static BLANKS: LazyLock<[u64; 10]> = LazyLock::new(|| {
    [
        NULL,
        pair(Kind::Boolean.seed(), 0),
        Kind::Positive.hash(&0_u128.to_le_bytes()),
        pair(Kind::Float.seed(), 0),
        text(""),
        Kind::Bytes.hash(&[]),
        Kind::List.seed(),
        Kind::Set.seed(),
        Kind::Map.seed(),
        Kind::Struct.seed(),
    ]
});

pub(crate) fn fingerprint<T: Serialize>(command: &T) -> Result<u64, String> {
    Scope::ROOT.hash(command).map_err(|error| error.to_string())
}

/// Ignores the order of lists, because a reply may list the items of a hash map without harm.
pub(crate) fn reply_fingerprint<T: Serialize>(reply: &T) -> Option<u64> {
    Scope { has_lists: false, ..Scope::ROOT }.hash(reply).ok()
}

/// The digest of a state, and its shape. With `only`, it omits the fields that this shape lacks.
pub(crate) fn digest<T: Serialize>(state: &T, only: Option<&Shape>) -> Option<(u64, Shape)> {
    let survey = RefCell::new(Survey::new(only));
    let hash = Scope { survey: Some(&survey), ..Scope::ROOT }.hash(state).ok()?;
    Some((hash, survey.into_inner().finish()))
}

/// The surroundings of a value.
#[derive(Clone, Copy)]
struct Scope<'a, 'b> {
    /// Whether the order of a list counts.
    has_lists: bool,
    survey: Option<&'a RefCell<Survey<'b>>>,
    /// The hash of the name of the innermost field or variant around the value.
    parent: u64,
    /// The number of collections between that field or variant and the value.
    depth: u64,
}

impl Scope<'_, '_> {
    const ROOT: Self = Self { has_lists: true, survey: None, parent: 0, depth: 0 };

    fn hash<T: Serialize + ?Sized>(self, value: &T) -> Hashed {
        let owner = Owner { name: type_name::<T>(), size: size_of_val(value) };
        value.serialize(Hasher { scope: self, owner })
    }

    const fn inside(self, parent: u64) -> Self {
        Self { parent, depth: 0, ..self }
    }

    fn is_blank(self, hash: u64) -> bool {
        self.survey.is_some() && BLANKS.contains(&hash)
    }

    /// Records a field of a struct. Returns whether it counts.
    fn visit(self, name: u64) -> bool {
        self.survey.is_none_or(|survey| survey.borrow_mut().visit(self.parent, name))
    }
}

/// The type whose `Serialize` was called.
#[derive(Clone, Copy)]
struct Owner {
    name: Name,
    size: usize,
}

impl Owner {
    /// Whether the `I` that it passes to `collect_seq` is a list, and not a temporary copy.
    fn holds_list<I>(self) -> bool {
        // The paths are not literals, because they may change with the compiler.
        let lists =
            [type_name::<Vec<()>>(), type_name::<VecDeque<()>>(), type_name::<LinkedList<()>>()];
        let Some(list) = type_name::<I>().strip_prefix('&') else { return false };
        let is_list = |path: &Name| path.strip_suffix("()>").is_some_and(|it| list.starts_with(it));
        if !lists.iter().any(is_list) && !list.starts_with('[') {
            return false;
        }

        // A decoded value owns its items, so a list of references was collected for the occasion.
        if list.contains('&') {
            return false;
        }

        // The owner is the list, a pointer or a cell around it, or a transparent wrapper. A hash
        // table is larger than a `Vec`.
        self.name.ends_with(list)
            || self.size == size_of::<Vec<()>>()
            || self.name.contains(list)
            || self.name.contains("serde_json::value::Value")
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Null = 1,
    Boolean = 2,
    Positive = 3,
    Negative = 4,
    Float = 5,
    Text = 6,
    Bytes = 7,
    List = 8,
    Set = 9,
    Map = 10,
    Struct = 11,
}

impl Kind {
    const fn seed(self) -> u64 {
        mix(self as u64)
    }

    fn hash(self, bytes: &[u8]) -> u64 {
        if bytes.len() > MIXED_BYTES_MAX {
            return XxHash64::oneshot(self.seed(), bytes);
        }
        bytes.chunks(8).fold(pair(self.seed(), bytes.len() as u64), |hash, chunk| {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            pair(hash, u64::from_le_bytes(word))
        })
    }
}

/// Combines two hashes, in this order.
pub(crate) const fn pair(first: u64, second: u64) -> u64 {
    mix(mix(first) ^ second)
}

/// A serializer whose result is the hash of the value.
struct Hasher<'a, 'b> {
    scope: Scope<'a, 'b>,
    owner: Owner,
}

struct Collection<'a, 'b> {
    scope: Scope<'a, 'b>,
    kind: Kind,
    hash: u64,
    /// In a map: the hash of the key whose value comes next.
    key: u64,
    /// Whether that key is the name of a field, and not data.
    is_field: bool,
    is_first_field: bool,
    /// In a variant of a tagged enum: the hash of its name. Otherwise zero.
    tag: u64,
}

impl<'a, 'b> Hasher<'a, 'b> {
    const fn open(self, kind: Kind) -> Collection<'a, 'b> {
        let scope = Scope { depth: self.scope.depth + 1, ..self.scope };
        let hash = kind.seed();
        Collection { scope, kind, hash, key: 0, is_field: true, is_first_field: true, tag: 0 }
    }

    fn open_sequence(self, is_list: bool) -> Collection<'a, 'b> {
        if let Some(survey) = self.scope.survey {
            survey.borrow_mut().visit_sequence(pair(self.scope.parent, self.scope.depth), is_list);
        }
        self.open(if is_list { Kind::List } else { Kind::Set })
    }

    fn open_variant(self, kind: Kind, variant: Name) -> Collection<'a, 'b> {
        let name = text(variant);
        let scope = self.scope.inside(name);
        Collection { scope, hash: pair(name, kind.seed()), ..self.open(kind) }
    }
}

impl Collection<'_, '_> {
    fn add(&mut self, item: u64) {
        self.hash = match self.kind {
            Kind::List => pair(self.hash, item),
            _ => self.hash.wrapping_add(mix(item)),
        };
    }

    fn add_entry<T: Serialize + ?Sized>(&mut self, key: u64, value: &T) -> Result<(), Error> {
        if self.kind == Kind::Map {
            self.add(pair(key, self.scope.hash(value)?));
        } else if !self.is_field {
            let scope = self.scope.inside(pair(self.scope.parent, Kind::Map.seed()));
            self.add(pair(key, scope.hash(value)?));
        } else if self.scope.visit(key) {
            let value = self.scope.inside(key ^ self.tag).hash(value)?;
            if value != NULL && !self.scope.is_blank(value) {
                self.add(pair(key, value));
            }

            // Each variant of a tagged enum has its own fields.
            if self.is_first_field && is_tag::<T>() {
                self.tag = value;
                self.scope = self.scope.inside(pair(self.scope.parent, value));
            }
        }
        self.is_first_field = false;
        Ok(())
    }
}

/// Whether it is the type in which serde passes a name. A value that a state owns is never a `str`.
fn is_name<T: ?Sized>() -> bool {
    type_name::<T>() == type_name::<str>()
}

fn is_tag<T: ?Sized>() -> bool {
    is_name::<T>() || type_name::<T>().ends_with("::AdjacentlyTaggedEnumVariant")
}

fn text(text: &str) -> u64 {
    Kind::Text.hash(text.as_bytes())
}

/// Hashes numbers by their value, whatever their width.
macro_rules! widened {
    ($wide:ident: $($method:ident($type:ty)),+) => {$(
        fn $method(self, number: $type) -> Hashed {
            self.$wide(number.into())
        }
    )+};
}

impl<'a, 'b> Serializer for Hasher<'a, 'b> {
    type Ok = u64;
    type Error = Error;
    type SerializeSeq = Collection<'a, 'b>;
    type SerializeTuple = Collection<'a, 'b>;
    type SerializeTupleStruct = Collection<'a, 'b>;
    type SerializeTupleVariant = Collection<'a, 'b>;
    type SerializeMap = Collection<'a, 'b>;
    type SerializeStruct = Collection<'a, 'b>;
    type SerializeStructVariant = Collection<'a, 'b>;

    widened!(serialize_i128: serialize_i8(i8), serialize_i16(i16));
    widened!(serialize_i128: serialize_i32(i32), serialize_i64(i64));
    widened!(serialize_u128: serialize_u8(u8), serialize_u16(u16));
    widened!(serialize_u128: serialize_u32(u32), serialize_u64(u64));
    widened!(serialize_f64: serialize_f32(f32));

    fn serialize_bool(self, value: bool) -> Hashed {
        Ok(pair(Kind::Boolean.seed(), value.into()))
    }

    fn serialize_i128(self, number: i128) -> Hashed {
        let kind = if number < 0 { Kind::Negative } else { Kind::Positive };
        Ok(kind.hash(&number.unsigned_abs().to_le_bytes()))
    }

    fn serialize_u128(self, number: u128) -> Hashed {
        Ok(Kind::Positive.hash(&number.to_le_bytes()))
    }

    fn serialize_f64(self, number: f64) -> Hashed {
        let bits = if number.is_nan() { u64::MAX } else { number.to_bits() };
        Ok(pair(Kind::Float.seed(), bits))
    }

    fn serialize_char(self, value: char) -> Hashed {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, value: &str) -> Hashed {
        Ok(text(value))
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Hashed {
        Ok(Kind::Bytes.hash(bytes))
    }

    fn serialize_none(self) -> Hashed {
        Ok(NULL)
    }

    fn serialize_unit(self) -> Hashed {
        Ok(NULL)
    }

    fn serialize_unit_struct(self, _: Name) -> Hashed {
        Ok(NULL)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Hashed {
        // `Some(0)` must differ from `None`.
        let hash = self.scope.hash(value)?;
        Ok(if self.scope.is_blank(hash) { pair(NULL, hash) } else { hash })
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Hashed {
        self.scope.hash(value)
    }

    fn serialize_unit_variant(self, _: Name, _: u32, variant: Name) -> Hashed {
        Ok(text(variant))
    }

    fn serialize_newtype_variant<T>(self, _: Name, _: u32, variant: Name, value: &T) -> Hashed
    where
        T: Serialize + ?Sized,
    {
        let name = text(variant);
        Ok(pair(name, self.scope.inside(name).hash(value)?))
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Hashed {
        let is_list = self.scope.has_lists && self.owner.holds_list::<I>();
        let mut sequence = self.open_sequence(is_list);
        for item in items {
            sequence.add(sequence.scope.hash(&item)?);
        }
        Ok(sequence.hash)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Collection<'a, 'b>, Error> {
        Ok(self.open_sequence(false))
    }

    fn serialize_tuple(self, _: usize) -> Result<Collection<'a, 'b>, Error> {
        Ok(self.open(Kind::List))
    }

    fn serialize_tuple_struct(self, _: Name, _: usize) -> Result<Collection<'a, 'b>, Error> {
        Ok(self.open(Kind::List))
    }

    fn serialize_tuple_variant(
        self,
        _: Name,
        _: u32,
        variant: Name,
        _: usize,
    ) -> Result<Collection<'a, 'b>, Error> {
        Ok(self.open_variant(Kind::List, variant))
    }

    /// A struct with a flattened field is serialized as a map of unknown length.
    fn serialize_map(self, len: Option<usize>) -> Result<Collection<'a, 'b>, Error> {
        Ok(self.open(if len.is_some() { Kind::Map } else { Kind::Struct }))
    }

    fn serialize_struct(self, _: Name, _: usize) -> Result<Collection<'a, 'b>, Error> {
        Ok(self.open(Kind::Struct))
    }

    fn serialize_struct_variant(
        self,
        _: Name,
        _: u32,
        variant: Name,
        _: usize,
    ) -> Result<Collection<'a, 'b>, Error> {
        Ok(self.open_variant(Kind::Struct, variant))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! sequence {
    ($trait:ident: $method:ident) => {
        impl ser::$trait for Collection<'_, '_> {
            type Ok = u64;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, item: &T) -> Result<(), Error> {
                self.scope.hash(item).map(|item| self.add(item))
            }

            fn end(self) -> Hashed {
                Ok(self.hash)
            }
        }
    };
}

sequence!(SerializeSeq: serialize_element);
sequence!(SerializeTuple: serialize_element);
sequence!(SerializeTupleStruct: serialize_field);
sequence!(SerializeTupleVariant: serialize_field);

macro_rules! fields {
    ($trait:ident) => {
        impl ser::$trait for Collection<'_, '_> {
            type Ok = u64;
            type Error = Error;

            fn serialize_field<T>(&mut self, name: Name, value: &T) -> Result<(), Error>
            where
                T: Serialize + ?Sized,
            {
                self.add_entry(text(name), value)
            }

            fn skip_field(&mut self, name: Name) -> Result<(), Error> {
                self.scope.visit(text(name));
                Ok(())
            }

            fn end(self) -> Hashed {
                Ok(self.hash)
            }
        }
    };
}

fields!(SerializeStruct);
fields!(SerializeStructVariant);

impl ser::SerializeMap for Collection<'_, '_> {
    type Ok = u64;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.is_field = self.scope.survey.is_none() || is_name::<T>();
        self.scope.hash(key).map(|key| self.key = key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.add_entry(self.key, value)
    }

    fn end(self) -> Hashed {
        Ok(self.hash)
    }
}

#[cfg(test)]
mod tests;
