//! Compact value encoding: four bytes per value.
//!
//! A [`Code`] stores nil, a boolean or a small integer inline. A pair, such as the `[expected new]`
//! of a compare-and-set, is the index of its two codes. Any other value is an index into a table.
//! The lowest bits are the tag:
//!
//! | tag | remaining bits |
//! |---|---|
//! | `1` | a 31-bit integer |
//! | `10` | the index of a pair |
//! | `00` | 0 nil, 1 false, 2 true; from 3 on, the index of a value |
//!
//! Equal codes of one table are equal values, but equal values may have different codes: strings
//! are deduplicated through a direct-mapped cache. So every string costs O(length), even for
//! adversarial input.

use alloc::{sync::Arc, vec::Vec};

use crate::Value;

/// A handle to a value in a [`Values`] table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Code(u32);

impl Code {
    pub(crate) const NIL: Self = Self(0);
    pub(crate) const FALSE: Self = Self(1 << 2);
    pub(crate) const TRUE: Self = Self(2 << 2);
    /// The number of reserved codes: nil, false and true.
    const RESERVED: usize = 3;
    const PAIR: u32 = 0b10;

    pub(crate) const fn of_bool(value: bool) -> Self {
        if value { Self::TRUE } else { Self::FALSE }
    }

    /// The code of a small number.
    #[inline]
    fn of_number(number: i64) -> Option<Self> {
        let small = i32::try_from(number).ok()?;
        let code = small.wrapping_shl(1);
        (code >> 1 == small).then_some(Self(code as u32 | 1))
    }

    /// The code of the value or the pair at this index; `None` if the index needs more than 30
    /// bits.
    fn of_index(index: usize, kind: u32) -> Option<Self> {
        let index = u32::try_from(index).ok().filter(|it| it >> 30 == 0)?;
        Some(Self(index << 2 | kind))
    }

    const fn is_number(self) -> bool {
        self.0 & 1 == 1
    }

    const fn is_pair(self) -> bool {
        self.0 & 0b11 == Self::PAIR
    }

    const fn index(self) -> usize {
        (self.0 >> 2) as usize
    }
}

/// Values by their codes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Values {
    values: Vec<Value>,
    pairs: Vec<[Code; 2]>,
    /// A direct-mapped cache of short strings. Its length is a power of two.
    texts: Vec<Slot>,
    /// The heap memory owned by the values.
    heap_bytes: usize,
    is_full: bool,
}

/// A cache entry. The code is [`Code::NIL`] if the slot is empty.
#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    digest: Digest,
    code: Code,
}

/// A 64-bit fingerprint of a string, and its length. Strings of at most eight bytes never collide.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Digest {
    word: u64,
    length: u32,
}

impl Digest {
    #[inline(always)]
    pub(crate) fn of(text: &str) -> Self {
        let bytes = text.as_bytes();
        let (first, last) = match (bytes.first_chunk(), bytes.last_chunk()) {
            (Some(first), Some(last)) => (u64::from_le_bytes(*first), u64::from_le_bytes(*last)),
            _ => match (bytes.first_chunk(), bytes.last_chunk()) {
                // With 4 to 7 bytes, these two chunks overlap and cover the whole string.
                (Some(first), Some(last)) => {
                    let [first, last] = [*first, *last].map(u32::from_le_bytes);
                    (u64::from(first) | u64::from(last) << 32, 0)
                }
                _ => (bytes.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)), 0),
            },
        };

        // With exactly eight bytes, both chunks are the same, so use only one.
        let last = if bytes.len() > 8 { last } else { 0 };
        Self { word: first ^ last.rotate_left(29), length: bytes.len() as u32 }
    }

    /// Whether no other string has this digest.
    #[inline]
    pub(crate) const fn is_exact(self) -> bool {
        self.length <= 8
    }

    /// The slot index in a table whose size, `slots`, is a power of two.
    #[inline]
    fn slot(self, slots: usize) -> usize {
        // Fold first: the high bits of a factor do not affect the middle bits of a product.
        let folded = self.word ^ (self.word >> 32) ^ u64::from(self.length);
        let mixed = folded.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (mixed >> 44) as usize & slots.wrapping_sub(1)
    }
}

/// Longer strings rarely repeat.
const SHARED_BYTES_MAX: usize = 64;
/// Within these bounds, the cache has at least twice as many slots as there are values.
const SLOTS_MIN: usize = 1 << 10;
const SLOTS_MAX: usize = 1 << 18;

impl Values {
    /// Whether the table has overflowed. Values that did not fit were given [`Code::NIL`].
    pub(crate) const fn is_full(&self) -> bool {
        self.is_full
    }

    /// The memory of all values.
    pub(crate) fn bytes(&self) -> usize {
        let values = self.values.capacity().saturating_mul(size_of::<Value>());
        let pairs = self.pairs.capacity().saturating_mul(size_of::<[Code; 2]>());
        let texts = self.texts.len().saturating_mul(size_of::<Slot>());
        let tables = values.saturating_add(pairs).saturating_add(texts);
        tables.saturating_add(self.heap_bytes)
    }

    /// Adds a value. The depth of a value is bounded by its reader.
    pub(crate) fn add(&mut self, value: Value) -> Code {
        match &value {
            Value::Nil => Code::NIL,
            Value::Bool(value) => Code::of_bool(*value),
            Value::Int(number) => self.number(*number),
            Value::Text(text) => self.find_or_insert(text, || text.clone()),
            Value::List(values) => match values.as_ref() {
                [one, other] => {
                    let pair = [self.add(one.clone()), self.add(other.clone())];
                    self.pair(pair)
                }
                _ => self.insert(value),
            },
            Value::Bytes(_) | Value::Map(_) => self.insert(value),
        }
    }

    #[inline]
    pub(crate) fn number(&mut self, number: i64) -> Code {
        match Code::of_number(number) {
            Some(code) => code,
            None => self.insert(Value::Int(number)),
        }
    }

    pub(crate) fn text(&mut self, text: &str) -> Code {
        self.find_or_insert(text, || text.into())
    }

    /// Adds a two-element list.
    pub(crate) fn pair(&mut self, halves: [Code; 2]) -> Code {
        let code = Code::of_index(self.pairs.len(), Code::PAIR);
        let Some(code) = code else {
            self.is_full = true;
            return Code::NIL;
        };
        self.pairs.push(halves);
        code
    }

    /// Decodes a value. Allocates a new list for a pair.
    pub(crate) fn value(&self, code: Code) -> Value {
        if code.is_number() {
            return Value::Int(i64::from(code.0 as i32 >> 1));
        }
        if let Some(halves) = self.halves(code) {
            return Value::list(halves.map(|half| self.value(half)));
        }

        match code {
            Code::NIL => Value::Nil,
            Code::FALSE => Value::Bool(false),
            Code::TRUE => Value::Bool(true),
            _ => {
                let value = self.values.get(code.index().wrapping_sub(Code::RESERVED));
                value.cloned().unwrap_or_default()
            }
        }
    }

    /// The elements of a two-element list.
    pub(crate) fn halves(&self, code: Code) -> Option<[Code; 2]> {
        if !code.is_pair() {
            return None;
        }
        self.pairs.get(code.index()).copied()
    }

    /// Whether two codes represent equal values.
    #[inline]
    pub(crate) fn are_equal(&self, one: Code, other: Code) -> bool {
        let are_in_tables = !one.is_number() && !other.is_number();
        one == other || (are_in_tables && self.value(one) == self.value(other))
    }

    #[inline]
    fn find_or_insert(&mut self, text: &str, share: impl Fn() -> Arc<str>) -> Code {
        if text.len() > SHARED_BYTES_MAX {
            return self.insert(Value::Text(share()));
        }

        let is_half_full = self.values.len().saturating_mul(2) >= self.texts.len();
        if is_half_full && self.texts.len() < SLOTS_MAX {
            self.grow_cache();
        }

        let digest = Digest::of(text);
        let index = digest.slot(self.texts.len());
        if let Some(slot) = self.texts.get(index)
            && slot.digest == digest
            && slot.code != Code::NIL
            && (digest.is_exact() || self.is_text(slot.code, text))
        {
            return slot.code;
        }

        let code = self.insert(Value::Text(share()));
        if let Some(slot) = self.texts.get_mut(index) {
            *slot = Slot { digest, code };
        }
        code
    }

    fn is_text(&self, code: Code, text: &str) -> bool {
        let value = self.values.get(code.index().wrapping_sub(Code::RESERVED));
        matches!(value, Some(Value::Text(known)) if **known == *text)
    }

    fn insert(&mut self, value: Value) -> Code {
        let Some(code) = Code::of_index(self.values.len().saturating_add(Code::RESERVED), 0) else {
            self.is_full = true;
            return Code::NIL;
        };
        self.heap_bytes = self.heap_bytes.saturating_add(value.heap_bytes());
        self.values.push(value);
        code
    }

    /// Grows the string cache.
    #[cold]
    fn grow_cache(&mut self) {
        let slots = self.texts.len().saturating_mul(4);
        let slots = slots.clamp(SLOTS_MIN, SLOTS_MAX);
        let known = core::mem::replace(&mut self.texts, alloc::vec![Slot::default(); slots]);
        for old in known.into_iter().filter(|slot| slot.code != Code::NIL) {
            if let Some(slot) = self.texts.get_mut(old.digest.slot(slots)) {
                *slot = old;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::{format, string::String, vec};

    #[test]
    fn values_round_trip() {
        let edge = 1 << 30;
        let numbers = [0, 1, -1, edge - 1, edge, -edge, -edge - 1, i64::MAX, i64::MIN];
        let long = "long".repeat(100);
        let mut all: Vec<Value> = numbers.map(Value::from).into();
        all.extend([Value::Nil, false.into(), true.into(), "".into(), "x".into()]);
        all.extend([long.as_str().into(), Value::from_bytes(&[0xff])]);
        let lists = [0, 1, 2, 3].map(|length| Value::list(all.iter().take(length).cloned()));
        all.extend(lists);
        all.push(Value::list([Value::list([1.into(), "y".into()]), Value::Nil]));
        all.push(Value::map([("x".into(), 1.into())]));

        let mut values = Values::default();
        let codes: Vec<Code> = all.iter().map(|value| values.add(value.clone())).collect();
        let decoded: Vec<Value> = codes.iter().map(|code| values.value(*code)).collect();
        assert_eq!(decoded, all);

        for (one, code) in all.iter().zip(&codes) {
            for (other, other_code) in all.iter().zip(&codes) {
                let are_equal = values.are_equal(*code, *other_code);
                assert_eq!(are_equal, one == other, "{one} and {other}");
            }
        }
    }

    #[test]
    fn repeated_strings_are_deduplicated() {
        let mut values = Values::default();
        for _ in 0..3 {
            for key in 0..500 {
                values.text(&format!("key-{key}"));
            }
        }
        // Strings that share a slot evict each other, so some duplicates remain.
        assert!(values.values.len() < 1_000, "{}", values.values.len());
    }

    #[test]
    fn short_strings_have_distinct_digests() {
        let letters = ["", "a", "b", "\0"];
        let mut texts = vec![String::new()];
        for _ in 0..5 {
            let longer = texts.iter().flat_map(|text| letters.map(|it| format!("{text}{it}")));
            texts = longer.collect();
            texts.sort();
            texts.dedup();
        }
        texts.extend(["abcdefg", "abcdefgh", "bbcdefgh", "abcdefgg", "aaaaaaaa"].map(String::from));

        for (number, one) in texts.iter().enumerate() {
            let has_same_digest = |other: &String| Digest::of(other) == Digest::of(one);
            assert_eq!(texts.iter().position(has_same_digest), Some(number), "{one:?}");
        }
    }

    #[test]
    fn colliding_long_strings_stay_distinct() {
        let texts = ["aaaaaaaahhhhhhhh", "aaaa`aaa`hhhhhhh"];
        let [one, other] = texts.map(Digest::of);
        assert_eq!(one, other);

        let mut values = Values::default();
        for text in texts.into_iter().chain(texts) {
            let code = values.text(text);
            assert_eq!(values.value(code), text.into());
        }
    }

    #[test]
    fn index_over_30_bits_is_rejected() {
        assert!(Code::of_index((1 << 30) - 1, Code::PAIR).is_some());
        assert_eq!(Code::of_index(1 << 30, Code::PAIR), None);
    }
}
