//! Parsing does not depend on chunk boundaries: every fixture split at every byte, and long
//! elements.

use consistency::{Error, Format, Recorded, RecordedReader, parse_recorded};

use super::pieces::{FIXTURES, in_pieces, shown};

#[test]
fn a_fixture_cut_at_every_byte_reads_the_same() {
    for (bytes, format) in FIXTURES {
        let whole = shown(parse_recorded(bytes, format));
        assert_eq!(in_pieces(bytes, format, &[0]), whole, "byte by byte");
        for cut in 0..bytes.len() {
            assert_eq!(in_pieces(bytes, format, &[cut, usize::MAX - 1]), whole, "{cut}");
        }
    }
}

/// A truncated file is a complaint, or the part of the history that is there: in pieces the same one.
#[test]
fn a_fixture_that_ends_at_any_byte_gives_the_same_answer_in_pieces() {
    for (bytes, format) in FIXTURES {
        for end in 0..bytes.len() {
            let whole = shown(parse_recorded(&bytes[..end], format));
            assert_eq!(in_pieces(&bytes[..end], format, &[6]), whole, "{format:?} {end}");
        }
    }
}

/// Half a file of brackets or of one long text must not be read again for every piece.
#[test]
fn a_long_element_in_small_pieces_is_linear() {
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
fn an_element_of_more_than_64_mebibytes_is_refused() {
    let mut reader = RecordedReader::new(Format::JsonLines);
    reader.feed(b"\n{\"value\":\"").expect("no end yet");
    let piece = vec![b'x'; 1 << 20];
    let refused = (0..70).find_map(|_| reader.feed(&piece).err());
    let too_long = Error::ElementTooLong { line: 2, bytes_max: 64 << 20 };
    assert_eq!(refused, Some(too_long));
}
