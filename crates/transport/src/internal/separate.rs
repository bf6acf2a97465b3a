//! A marker for values that are verified one by one, and then encoded together.

use core::fmt;
use core::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, Visitor};

/// The name by which the codec recognizes the marker.
pub(crate) const NAME: &str = "$transport::Separate";

/// Decodes like `T`, but with its own limit on zero-sized elements. So values that each decode also
/// decode as a list.
#[derive(Debug)]
pub struct Separate<T>(pub T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Separate<T> {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Some text formats would expect the name or parentheses of a newtype.
        if deserializer.is_human_readable() {
            return T::deserialize(deserializer).map(Self);
        }
        deserializer.deserialize_newtype_struct(NAME, Content(PhantomData))
    }
}

struct Content<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Content<T> {
    type Value = Separate<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    #[inline]
    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<Self::Value, D::Error> {
        T::deserialize(inner).map(Separate)
    }
}
