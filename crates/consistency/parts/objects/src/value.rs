//! Dynamically typed values that clients write and read.

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};
use core::fmt;

/// A value that a client wrote or read. Clones share their data.
///
/// `Nil` represents an absent key or a register that was never written. It differs from the empty
/// string.
///
/// The display form is JSON, which the JSON Lines parser of the crate `consistency` converts back
/// to the same value. Bytes that are not UTF-8 are written as `{"bytes":"<hex>"}`. A map is written
/// as a JSON object if that is unambiguous: all keys are strings, there are at most 64, and it does
/// not consist of the single key `bytes` or `map`. Any other map is written as
/// `{"map":[[key,value],…]}`.
///
/// ```
/// use objects::Value;
///
/// assert_ne!(Value::Nil, Value::from(""));
/// assert_eq!(Value::from_bytes(b"abc"), Value::from("abc"));
/// assert_eq!(Value::from_bytes(&[0xff, 1]).to_string(), r#"{"bytes":"ff01"}"#);
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Value {
    /// No value.
    #[default]
    Nil,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A string.
    Text(Arc<str>),
    /// Bytes that are not UTF-8. Create them with [`Value::from_bytes`], so that equal bytes are
    /// equal values.
    Bytes(Arc<[u8]>),
    /// A list, such as the `[expected new]` of a compare-and-set.
    List(Arc<[Self]>),
    /// A map, such as the balances of a bank, with ascending keys and without duplicates. Create it
    /// with [`Value::map`], so that equal maps are equal values.
    #[cfg_attr(feature = "serde", serde(deserialize_with = "entries_in_order"))]
    Map(Arc<[(Self, Self)]>),
}

/// The maximum size of a map that is written as a JSON object. The parser has the same limit.
const FIELDS_MAX: usize = 64;

impl Value {
    /// The value of these bytes: text if they are UTF-8, bytes otherwise. O(length).
    ///
    /// ```
    /// # use objects::Value;
    /// assert_eq!(Value::from_bytes(b""), Value::from(""));
    /// ```
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Self {
        match core::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.into()),
            Err(_) => Self::Bytes(bytes.into()),
        }
    }

    /// A list of these values.
    ///
    /// ```
    /// # use objects::Value;
    /// assert_eq!(Value::list([1.into(), 2.into()]).to_string(), "[1,2]");
    /// ```
    #[must_use]
    pub fn list(values: impl IntoIterator<Item = Self>) -> Self {
        Self::List(values.into_iter().collect())
    }

    /// A map of these entries. For a duplicate key, the last entry wins. O(n log n).
    ///
    /// ```
    /// # use objects::Value;
    /// let map = Value::map([("y".into(), 2.into()), ("x".into(), 1.into())]);
    /// assert_eq!(map.to_string(), r#"{"x":1,"y":2}"#);
    /// assert_eq!(Value::map([(1.into(), 2.into())]).to_string(), r#"{"map":[[1,2]]}"#);
    /// ```
    #[must_use]
    pub fn map(entries: impl IntoIterator<Item = (Self, Self)>) -> Self {
        Self::Map(map_of(entries).into_iter().collect())
    }

    /// The value of `key` in a map; `None` if there is none, or if this is not a map. O(log n).
    ///
    /// ```
    /// # use objects::Value;
    /// let map = Value::map([("x".into(), 1.into())]);
    /// assert_eq!(map.entry(&"x".into()), Some(&1.into()));
    /// ```
    #[must_use]
    pub fn entry(&self, key: &Self) -> Option<&Self> {
        let Self::Map(entries) = self else {
            return None;
        };
        let index = entries.binary_search_by(|(known, _)| known.cmp(key)).ok()?;
        entries.get(index).map(|(_, value)| value)
    }

    /// The equivalent value of another type, such as `"1"` for `1`, and the reverse. Client
    /// libraries often return numbers as strings.
    ///
    /// ```
    /// # use objects::Value;
    /// assert_eq!(Value::from(5).in_another_type(), Some("5".into()));
    /// assert_eq!(Value::from("5").in_another_type(), Some(5.into()));
    /// assert_eq!(Value::from("five").in_another_type(), None);
    /// ```
    #[must_use]
    pub fn in_another_type(&self) -> Option<Self> {
        match self {
            Self::Text(text) => match text.as_ref() {
                "true" => Some(Self::Bool(true)),
                "false" => Some(Self::Bool(false)),
                text => text.parse().ok().map(Self::Int),
            },
            Self::Int(number) => Some(alloc::format!("{number}").into()),
            Self::Bool(flag) => Some(alloc::format!("{flag}").into()),
            _ => None,
        }
    }

    /// This value with `tail` appended. `Nil` is the neutral element. Text and bytes are joined.
    /// Any other combination gives `None`. O(length of both).
    ///
    /// ```
    /// # use objects::Value;
    /// assert_eq!(Value::from("ab").append(&"c".into()), Some("abc".into()));
    /// assert_eq!(Value::from(1).append(&"c".into()), None);
    /// ```
    #[must_use]
    pub fn append(&self, tail: &Self) -> Option<Self> {
        match (self, tail) {
            (Self::Nil, other) | (other, Self::Nil) => Some(other.clone()),
            (Self::Text(head), Self::Text(tail)) => {
                let mut joined = String::with_capacity(head.len().saturating_add(tail.len()));
                joined.push_str(head);
                joined.push_str(tail);
                Some(Self::Text(joined.into()))
            }
            _ => {
                let joined: Vec<u8> = [self.bytes()?, tail.bytes()?].concat();
                Some(Self::from_bytes(&joined))
            }
        }
    }

    /// Whether [`Value::append`] can lead from `head` to this value. O(length of `head`).
    ///
    /// ```
    /// # use objects::Value;
    /// assert!(Value::from("abc").starts_with(&"ab".into()));
    /// assert!(!Value::from("abc").starts_with(&"b".into()));
    /// ```
    #[must_use]
    pub fn starts_with(&self, head: &Self) -> bool {
        match (self.bytes(), head.bytes()) {
            _ if *head == Self::Nil => true,
            (Some(whole), Some(head)) => whole.starts_with(head),
            _ => self == head,
        }
    }

    /// The heap memory of this value in bytes, if no other value shares it; for
    /// [`Model::state_bytes`](crate::Model::state_bytes).
    ///
    /// ```
    /// # use objects::Value;
    /// assert_eq!(Value::from(1).heap_bytes(), 0);
    /// assert!(Value::from("abc").heap_bytes() > 3);
    /// ```
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        const ARC_HEADER_BYTES: usize = 2 * size_of::<usize>();
        let payload = match self {
            Self::Nil | Self::Bool(_) | Self::Int(_) => return 0,
            Self::Text(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
            Self::List(values) => {
                let nested: usize = values.iter().map(Self::heap_bytes).sum();
                nested.saturating_add(size_of_val::<[Self]>(values))
            }
            Self::Map(entries) => {
                let both = |(key, value): &(Self, Self)| {
                    key.heap_bytes().saturating_add(value.heap_bytes())
                };
                let nested: usize = entries.iter().map(both).sum();
                nested.saturating_add(size_of_val::<[(Self, Self)]>(entries))
            }
        };
        payload.saturating_add(ARC_HEADER_BYTES)
    }

    fn bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Text(text) => Some(text.as_bytes()),
            Self::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }
}

impl From<i64> for Value {
    fn from(value: i64) -> Self {
        Self::Int(value)
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<&str> for Value {
    fn from(value: &str) -> Self {
        Self::Text(value.into())
    }
}

impl From<String> for Value {
    fn from(value: String) -> Self {
        Self::Text(value.into())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nil => f.write_str("null"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Int(value) => write!(f, "{value}"),
            Self::Text(text) => write_json_text(f, text),
            Self::Bytes(bytes) => {
                f.write_str("{\"bytes\":\"")?;
                for byte in bytes.iter() {
                    write!(f, "{byte:02x}")?;
                }
                f.write_str("\"}")
            }
            Self::List(values) => {
                f.write_str("[")?;
                for (index, value) in values.iter().enumerate() {
                    if index > 0 {
                        f.write_str(",")?;
                    }
                    write!(f, "{value}")?;
                }
                f.write_str("]")
            }
            Self::Map(entries) => write_map(f, entries),
        }
    }
}

/// Builds a map in which the last duplicate key wins. Avoids `collect`, which would instantiate
/// another sort routine.
fn map_of(entries: impl IntoIterator<Item = (Value, Value)>) -> BTreeMap<Value, Value> {
    let mut map = BTreeMap::new();
    map.extend(entries);
    map
}

fn write_map(f: &mut fmt::Formatter<'_>, entries: &[(Value, Value)]) -> fmt::Result {
    let is_reserved = |name: &str| name == "bytes" || name == "map";
    let is_object = entries.len() <= FIELDS_MAX
        && entries.iter().all(|(key, _)| match key {
            Value::Text(name) => entries.len() > 1 || !is_reserved(name),
            _ => false,
        });
    let [open, begin, between, end, close] =
        if is_object { ["{", "", ":", "", "}"] } else { ["{\"map\":[", "[", ",", "]", "]}"] };

    f.write_str(open)?;
    for (index, (key, value)) in entries.iter().enumerate() {
        let comma = if index > 0 { "," } else { "" };
        write!(f, "{comma}{begin}{key}{between}{value}{end}")?;
    }
    f.write_str(close)
}

/// Sorts deserialized entries, which may arrive in any order.
#[cfg(feature = "serde")]
fn entries_in_order<'de, D>(deserializer: D) -> Result<Arc<[(Value, Value)]>, D::Error>
where
    D: serde::Deserializer<'de>,
{
    let entries: Vec<(Value, Value)> = serde::Deserialize::deserialize(deserializer)?;
    Ok(map_of(entries).into_iter().collect())
}

/// Writes `text` as a JSON string, as the display form of a [`Value`] does.
///
/// ```
/// let mut json = String::new();
/// objects::write_json_text(&mut json, "a \"b\"")?;
/// assert_eq!(json, r#""a \"b\"""#);
/// # Ok::<(), std::fmt::Error>(())
/// ```
///
/// # Errors
/// The error of `out`.
pub fn write_json_text(out: &mut dyn fmt::Write, text: &str) -> fmt::Result {
    out.write_char('"')?;
    for character in text.chars() {
        match character {
            '"' => out.write_str("\\\"")?,
            '\\' => out.write_str("\\\\")?,
            '\n' => out.write_str("\\n")?,
            '\r' => out.write_str("\\r")?,
            '\t' => out.write_str("\\t")?,
            control if control < ' ' => write!(out, "\\u{:04x}", u32::from(control))?,
            other => out.write_char(other)?,
        }
    }
    out.write_char('"')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn append_rejoins_split_utf8_character() {
        let whole = "é".as_bytes();
        let (head, tail) = (Value::from_bytes(&whole[..1]), Value::from_bytes(&whole[1..]));
        assert_eq!(head.append(&tail), Some(Value::from("é")));
    }

    #[test]
    fn nil_differs_from_empty_string() {
        assert_ne!(Value::Nil, Value::from(""));
        assert_eq!(Value::Nil.append(&Value::from("")), Some(Value::from("")));
    }
}
