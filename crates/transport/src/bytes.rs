//! Reference-counted byte strings.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::ops::Deref;

/// An immutable byte string whose clones share one allocation.
///
/// It is serialized as a single serde byte string. A `Vec<u8>` is serialized element by element,
/// which is several times slower.
///
/// ```
/// use transport::Bytes;
/// let a = Bytes::from(&b"abc"[..]);
/// let b = a.clone();
/// assert_eq!(&*b, b"abc");
/// assert_eq!(Bytes::from(10.to_string()), Bytes::from("10"));
/// assert!(core::ptr::eq(a.as_ptr(), b.as_ptr()));
/// ```
#[derive(Clone, Eq, Ord, PartialOrd)]
pub struct Bytes(Arc<[u8]>);

impl PartialEq for Bytes {
    /// Clones share a pointer, so their contents need not be compared.
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0 == other.0
    }
}

impl Hash for Bytes {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl Default for Bytes {
    fn default() -> Self {
        Self(Arc::from(&[][..]))
    }
}

impl Deref for Bytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl AsRef<[u8]> for Bytes {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

// Equality, order and hash match those of the slice, so a map keyed by `Bytes` supports lookup by
// slice.
impl Borrow<[u8]> for Bytes {
    fn borrow(&self) -> &[u8] {
        &self.0
    }
}

impl From<&[u8]> for Bytes {
    fn from(bytes: &[u8]) -> Self {
        Self(Arc::from(bytes))
    }
}

impl<const N: usize> From<&[u8; N]> for Bytes {
    fn from(bytes: &[u8; N]) -> Self {
        Self(Arc::from(&bytes[..]))
    }
}

impl From<Vec<u8>> for Bytes {
    fn from(bytes: Vec<u8>) -> Self {
        Self(Arc::from(bytes))
    }
}

impl From<&str> for Bytes {
    fn from(text: &str) -> Self {
        Self(Arc::from(text.as_bytes()))
    }
}

impl From<String> for Bytes {
    fn from(text: String) -> Self {
        Self::from(text.into_bytes())
    }
}

impl Bytes {
    /// The text of a value in a trace. Padding and the end of a long value are replaced by its size.
    ///
    /// ```
    /// use transport::Bytes;
    /// assert_eq!(Bytes::from("1000000000").abbreviated(), "1000000000");
    /// assert_eq!(Bytes::from(format!("{:.<64}", 8)).abbreviated(), "8 (64 bytes)");
    /// assert!(Bytes::from("a".repeat(99)).abbreviated().ends_with("a… (99 bytes)"));
    /// ```
    #[doc(hidden)]
    #[must_use]
    pub fn abbreviated(&self) -> String {
        const SHOWN_MAX: usize = 48;
        const PADDING_MIN: usize = 4;

        let len = self.len();
        let padding = self.iter().rev().take_while(|byte| **byte == b'.').count();
        let (text, _) = self.split_at(if padding < PADDING_MIN { len } else { len - padding });
        match text.split_at_checked(SHOWN_MAX) {
            Some((head, [_, ..])) => alloc::format!("{}… ({len} bytes)", head.escape_ascii()),
            _ if text.len() < len => alloc::format!("{} ({len} bytes)", text.escape_ascii()),
            _ => alloc::format!("{}", text.escape_ascii()),
        }
    }
}

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "b\"{}\"", self.escape_ascii())
    }
}

#[cfg(feature = "serde")]
mod with_serde {
    use super::{Bytes, Vec, fmt};
    use serde::de::{Error, SeqAccess, Visitor};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    impl Serialize for Bytes {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.serialize_bytes(self)
        }
    }

    impl<'de> Deserialize<'de> for Bytes {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            deserializer.deserialize_byte_buf(BytesVisitor)
        }
    }

    struct BytesVisitor;

    impl<'de> Visitor<'de> for BytesVisitor {
        type Value = Bytes;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a byte string")
        }

        fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
            Ok(Bytes::from(bytes))
        }

        fn visit_byte_buf<E: Error>(self, bytes: Vec<u8>) -> Result<Bytes, E> {
            Ok(Bytes::from(bytes))
        }

        // Text formats encode bytes as a sequence of numbers. The length hint is not trusted.
        fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Bytes, A::Error> {
            let mut bytes = Vec::new();
            while let Some(byte) = seq.next_element()? {
                bytes.push(byte);
            }
            Ok(Bytes::from(bytes))
        }
    }
}
