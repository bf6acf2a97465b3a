//! The digest of a CBOR document, which is computed as the document is written.
//!
//! It ignores details that may differ between two encodings of one value: the order of items in a
//! collection, text keys with null values, and NaN bit patterns. Moving an item to another
//! collection, or a value to another key, still changes it.

use std::io::{self, ErrorKind, Write};

use ciborium_ll::{Decoder, Header, simple};

/// The maximum size of a CBOR header: the initial byte and a 64-bit argument.
const HEADER_BYTES_MAX: usize = 9;

/// Computes the digest of the one document that is written to it, in pieces of any size.
#[derive(Default)]
pub(crate) struct Digester {
    header: Vec<u8>,
    /// The string whose bytes arrive next.
    string: Option<OpenString>,
    /// The enclosing collections, the innermost last.
    open: Vec<Collection>,
    digest: Option<u64>,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Positive = 1,
    Negative = 2,
    Bytes = 3,
    Text = 4,
    Array = 5,
    Map = 6,
    Tag = 7,
    Simple = 8,
    Float = 9,
    Null = 10,
}

/// A complete item.
#[derive(Clone, Copy)]
struct Item {
    kind: Kind,
    hash: u64,
}

struct OpenString {
    kind: Kind,
    len: usize,
    remaining: usize,
    checksum: crc32fast::Hasher,
}

struct Collection {
    kind: Kind,
    /// The number of items or map pairs still to come, or `None` for an indefinite-length
    /// collection.
    remaining: Option<usize>,
    /// In a map: the key whose value comes next.
    key: Option<Item>,
    sum: u64,
}

impl Digester {
    /// Returns the digest, or `None` if the document is incomplete.
    pub(crate) const fn finish(&self) -> Option<u64> {
        self.digest
    }

    /// Takes bytes from the front of `bytes`, up to the end of one header or string.
    fn take(&mut self, bytes: &mut &[u8]) -> Option<()> {
        if let Some(string) = &mut self.string {
            let piece = bytes.split_off(..string.remaining.min(bytes.len()))?;
            string.checksum.update(piece);
            string.remaining -= piece.len();
        } else {
            let first = *self.header.first().or(bytes.first())?;
            let remaining = header_len(first) - self.header.len();
            self.header.extend_from_slice(bytes.split_off(..remaining.min(bytes.len()))?);
            if self.header.len() == header_len(first) {
                let header = Decoder::from(&self.header[..]).pull().ok()?;
                self.header.clear();
                self.begin(header)?;
            }
        }

        if let Some(string) = self.string.take_if(|string| string.remaining == 0) {
            let number = (string.len as u64) << 32 | u64::from(string.checksum.finalize());
            self.complete(Item::new(string.kind, number));
        }
        Some(())
    }

    fn begin(&mut self, header: Header) -> Option<()> {
        match header {
            Header::Positive(number) => self.complete(Item::new(Kind::Positive, number)),
            Header::Negative(number) => self.complete(Item::new(Kind::Negative, number)),
            Header::Float(number) => {
                let bits = if number.is_nan() { u64::MAX } else { number.to_bits() };
                self.complete(Item::new(Kind::Float, bits));
            }
            Header::Simple(simple::NULL) => self.complete(Item::new(Kind::Null, 0)),
            Header::Simple(value) => self.complete(Item::new(Kind::Simple, value.into())),
            // The encoder writes every string with its length.
            Header::Bytes(len) => self.string = Some(OpenString::new(Kind::Bytes, len?)),
            Header::Text(len) => self.string = Some(OpenString::new(Kind::Text, len?)),
            Header::Array(len) => self.enter(Kind::Array, len, 0),
            Header::Map(len) => self.enter(Kind::Map, len, 0),
            Header::Tag(tag) => self.enter(Kind::Tag, Some(1), tag),
            Header::Break => {
                let ended = self.open.pop().filter(|it| it.remaining.is_none())?;
                self.complete(Item::new(ended.kind, ended.sum));
            }
        }
        Some(())
    }

    fn enter(&mut self, kind: Kind, remaining: Option<usize>, sum: u64) {
        if remaining == Some(0) {
            self.complete(Item::new(kind, sum));
        } else {
            self.open.push(Collection { kind, remaining, key: None, sum });
        }
    }

    /// Adds an item to the innermost collection. If that completes the collection, adds it to its
    /// parent in turn.
    fn complete(&mut self, mut item: Item) {
        while let Some(parent) = self.open.last_mut() {
            parent.add(item);
            if parent.remaining != Some(0) {
                return;
            }
            item = Item::new(parent.kind, parent.sum);
            self.open.pop();
        }
        self.digest = Some(item.hash);
    }
}

impl Write for Digester {
    fn write(&mut self, mut bytes: &[u8]) -> io::Result<usize> {
        let len = bytes.len();
        while !bytes.is_empty() {
            if self.digest.is_some() || self.take(&mut bytes).is_none() {
                return Err(io::Error::new(ErrorKind::InvalidData, "it is not valid CBOR"));
            }
        }
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Item {
    const fn new(kind: Kind, number: u64) -> Self {
        Self { kind, hash: mix(mix(kind as u64) ^ number) }
    }
}

impl OpenString {
    fn new(kind: Kind, len: usize) -> Self {
        Self { kind, len, remaining: len, checksum: crc32fast::Hasher::new() }
    }
}

impl Collection {
    fn add(&mut self, item: Item) {
        let hash = match self.key.take() {
            None if self.kind == Kind::Map => {
                self.key = Some(item);
                return;
            }
            None => item.hash,
            // Ignore null fields, which a new build writes for a new `Option` field.
            Some(Item { kind: Kind::Text, .. }) if item.kind == Kind::Null => 0,
            Some(key) => mix(mix(key.hash) ^ item.hash),
        };
        self.sum = self.sum.wrapping_add(hash);
        self.remaining = self.remaining.map(|remaining| remaining - 1);
    }
}

/// The length of a header, from its first byte (RFC 8949, section 3).
const fn header_len(first: u8) -> usize {
    match first & 0x1f {
        24 => 2,
        25 => 3,
        26 => 5,
        27 => HEADER_BYTES_MAX,
        _ => 1,
    }
}

/// One step of SplitMix64: a bijection in which each bit of the input affects all of the output.
pub(super) const fn mix(number: u64) -> u64 {
    let number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ number >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ number >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ number >> 31
}

#[cfg(test)]
mod tests {
    use ciborium::{Value, cbor};

    use super::*;

    fn digest(value: Result<Value, ciborium::value::Error>) -> u64 {
        let bytes = crate::codec::encode(&value.unwrap()).unwrap();
        let (mut whole, mut pieces) = (Digester::default(), Digester::default());
        whole.write_all(&bytes).unwrap();
        bytes.chunks(1).for_each(|byte| pieces.write_all(byte).unwrap());
        assert_eq!(whole.finish(), pieces.finish());
        whole.finish().unwrap()
    }

    #[test]
    fn ignores_order_null_fields_and_nan_bits() {
        let one = digest(cbor!({ "a" => [1, "x", [2, 3]], "b" => { 1 => f64::NAN, 2 => 0 } }));
        let nan = -f64::NAN;
        let other = cbor!({ "b" => { 2 => 0, 1 => nan }, "c" => null, "a" => [[3, 2], 1, "x"] });
        assert_eq!(one, digest(other));
    }

    #[test]
    fn depends_on_keys_nesting_and_multiplicity() {
        let digests = [
            cbor!({ "ann" => 1, "bob" => 2 }),
            cbor!({ "ann" => 2, "bob" => 1 }),
            cbor!({ 1 => 2 }),
            cbor!({ 2 => 1 }),
            cbor!({ 1 => null }),
            cbor!({}),
            cbor!([]),
            cbor!([null]),
            cbor!([[1, 2], [3, 4]]),
            cbor!([[1, 3], [2, 4]]),
            cbor!([7]),
            cbor!([7, 7]),
            cbor!([7, 7, 7]),
            cbor!(""),
            cbor!("a"),
            cbor!("b"),
            cbor!(0),
            cbor!(-1),
            cbor!(0.0),
            cbor!(false),
            cbor!(u128::MAX),
            cbor!(u128::MAX - 1),
        ]
        .map(digest);
        let distinct = std::collections::BTreeSet::from(digests);
        assert_eq!(distinct.len(), digests.len());
    }

    #[test]
    fn indefinite_length_encoding_has_same_digest() {
        let mut digester = Digester::default();
        digester.write_all(b"\xbfaa\x9f\x01\xff").unwrap();
        assert_eq!(digester.finish(), None);
        digester.write_all(b"\xff").unwrap();
        assert_eq!(digester.finish(), Some(digest(cbor!({ "a" => [1] }))));
        assert!(digester.write_all(b"\x01").is_err());
    }
}
