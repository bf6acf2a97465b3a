//! Parsing does not depend on chunk boundaries: every fixture split at every byte, and long
//! elements.

use consistency::history::{Recorded, RecordedReader, parse_recorded};
use consistency::{Error, Format};

use super::chunks::{FIXTURES, parse_in_chunks, render};

#[test]
fn split_at_any_byte_parses_identically() {
    for (bytes, format) in FIXTURES {
        let whole = render(parse_recorded(bytes, format));
        assert_eq!(parse_in_chunks(bytes, format, &[0]), whole, "byte by byte");
        for cut in 0..bytes.len() {
            assert_eq!(parse_in_chunks(bytes, format, &[cut, usize::MAX - 1]), whole, "{cut}");
        }
    }
}

/// A truncated file yields an error or a prefix of the history. Chunked parsing must yield the
/// same.
#[test]
fn truncated_fixture_parses_identically_in_chunks() {
    for (bytes, format) in FIXTURES {
        for end in 0..bytes.len() {
            let whole = render(parse_recorded(&bytes[..end], format));
            assert_eq!(parse_in_chunks(&bytes[..end], format, &[6]), whole, "{format:?} {end}");
        }
    }
}

/// An incomplete element must not be rescanned for every chunk.
#[test]
fn long_element_parses_in_linear_time() {
    let start = "{:process 0 :type :invoke :f :write :value [";
    for filling in ["[] ", "1 ", "\"x\" ", "#_ 1 ", "\n"] {
        let mut reader = RecordedReader::new(Format::JepsenEdn);
        reader.feed(start.as_bytes()).expect("no end yet");
        for _ in 0..100_000 {
            reader.feed(filling.as_bytes()).expect("no end yet");
        }
        reader.feed(b"]}").expect("complete");
        let recorded = reader.finish().expect("one event");
        assert!(matches!(recorded, Recorded::Operations(it) if it.operations_count() == 1));
    }
}

#[test]
fn element_over_64_mib_is_rejected() {
    let mut reader = RecordedReader::new(Format::JsonLines);
    reader.feed(b"\n{\"value\":\"").expect("no end yet");
    let chunk = vec![b'x'; 1 << 20];
    let error = (0..70).find_map(|_| reader.feed(&chunk).err());
    let too_long = Error::ElementTooLong { line: 2, bytes_max: 64 << 20 };
    assert_eq!(error, Some(too_long));
}
