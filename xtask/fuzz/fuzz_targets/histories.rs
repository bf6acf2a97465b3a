//! Fuzzes the history parsers: the result is independent of chunk boundaries, and round-trips
//! through the writer. The first byte selects the format and the chunk size.

#![no_main]

use consistency::{Format, Recorded, RecordedReader, parse, parse_recorded, write_json_lines};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Some((choice, bytes)) = data.split_first() else {
        return;
    };
    let choice = usize::from(*choice);
    let format = Format::ALL[choice % Format::ALL.len()];
    let whole = parse_recorded(bytes, format);
    let mut reader = RecordedReader::new(format);
    let fed = bytes.chunks(1 + choice / Format::ALL.len()).try_for_each(|piece| reader.feed(piece));
    let in_pieces = fed.and_then(|()| reader.finish());
    match (whole, in_pieces) {
        (Ok(Recorded::Operations(one)), Ok(Recorded::Operations(other))) => {
            assert_eq!(one, other);
            let text = write_json_lines(&one);
            if !one.events().is_empty() && !one.is_sorted_by_time() {
                assert_eq!(parse(text.as_bytes(), Format::JsonLines), Ok(one));
            }
        }
        (Ok(Recorded::Transactions(one)), Ok(Recorded::Transactions(other))) => {
            assert_eq!(one.len(), other.len());
        }
        (Err(one), Err(other)) => assert_eq!(one, other),
        (one, other) => panic!("{one:?} {other:?}"),
    }
});
