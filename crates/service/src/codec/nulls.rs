//! Detection of `Some(None)` and `Some(())`, which CBOR encodes as null, like `None`.

use serde::ser::{self, Error as _, Serialize, Serializer};

type Error = serde::de::value::Error;
type CheckResult = Result<(), Error>;

/// Fails if the value has a `Some` that would be decoded as `None`.
pub(super) fn check<T: Serialize + ?Sized>(value: &T) -> CheckResult {
    value.serialize(Checker { is_in_some: false })
}

/// A serializer that only validates, and produces no output.
struct Checker {
    is_in_some: bool,
}

macro_rules! scalars {
    ($($method:ident: $type:ty),+) => {$(
        fn $method(self, _: $type) -> CheckResult {
            Ok(())
        }
    )+};
}

macro_rules! openers {
    ($($method:ident($($type:ty),+)),+) => {$(
        fn $method(self, $(_: $type),+) -> Result<Self, Error> {
            Ok(self)
        }
    )+};
}

type Name = &'static str;

impl Serializer for Checker {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    scalars!(serialize_bool: bool, serialize_char: char, serialize_str: &str, serialize_bytes: &[u8]);
    scalars!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64);
    scalars!(serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64);
    scalars!(serialize_i128: i128, serialize_u128: u128, serialize_f32: f32, serialize_f64: f64);
    openers!(serialize_seq(Option<usize>), serialize_map(Option<usize>), serialize_tuple(usize));
    openers!(serialize_struct(Name, usize), serialize_struct_variant(Name, u32, Name, usize));
    openers!(serialize_tuple_struct(Name, usize), serialize_tuple_variant(Name, u32, Name, usize));

    fn serialize_none(self) -> CheckResult {
        if self.is_in_some {
            let why = "CBOR cannot tell `Some(None)` or `Some(())` from `None`: use an enum";
            return Err(Error::custom(why));
        }
        Ok(())
    }

    fn serialize_unit(self) -> CheckResult {
        self.serialize_none()
    }

    fn serialize_unit_struct(self, _: Name) -> CheckResult {
        self.serialize_none()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> CheckResult {
        value.serialize(Self { is_in_some: true })
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> CheckResult {
        value.serialize(self)
    }

    fn serialize_unit_variant(self, _: Name, _: u32, _: Name) -> CheckResult {
        Ok(())
    }

    fn serialize_newtype_variant<T>(self, _: Name, _: u32, _: Name, value: &T) -> CheckResult
    where
        T: Serialize + ?Sized,
    {
        check(value)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! collection {
    ($trait:ident: $($method:ident($($name:ty)?)),+) => {
        impl ser::$trait for Checker {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> CheckResult {
                check(value)
            })+

            fn end(self) -> CheckResult {
                Ok(())
            }
        }
    };
}

collection!(SerializeSeq: serialize_element());
collection!(SerializeTuple: serialize_element());
collection!(SerializeTupleStruct: serialize_field());
collection!(SerializeTupleVariant: serialize_field());
collection!(SerializeMap: serialize_key(), serialize_value());
collection!(SerializeStruct: serialize_field(Name));
collection!(SerializeStructVariant: serialize_field(Name));
