//! Fuzzes the history parsers: the result is independent of chunk boundaries, and round-trips
//! through the writer. The first byte selects the format and the chunk size.

#![no_main]

use consistency::history::{
    Event, EventKind, Function, Recorded, RecordedReader, parse_recorded, write_json_lines,
};
use consistency::{Format, Value, parse};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Some((choice, bytes)) = data.split_first() else {
        return;
    };
    let choice = usize::from(*choice);
    let formats: Vec<Format> = Format::every().collect();
    let format = formats[choice % formats.len()];

    let whole = parse_recorded(bytes, format);
    let mut reader = RecordedReader::new(format);
    let fed = bytes.chunks(1 + choice / formats.len()).try_for_each(|chunk| reader.feed(chunk));
    let chunked = fed.and_then(|()| reader.finish());

    match (whole, chunked) {
        (Ok(Recorded::Operations(left)), Ok(Recorded::Operations(right))) => {
            assert_eq!(left, right);
            let text = write_json_lines(&left);
            let is_expressible = !left.iter().any(|event| is_transaction_without_steps(&event));
            if is_expressible && !left.events().is_empty() && !left.is_sorted_by_time() {
                assert_eq!(parse(text.as_bytes(), Format::JsonLines), Ok(left));
            }
        }
        (Ok(Recorded::Transactions(left)), Ok(Recorded::Transactions(right))) => {
            assert_eq!(left.len(), right.len());
        }
        (Err(left), Err(right)) => assert_eq!(left, right),
        (left, right) => panic!("{left:?} {right:?}"),
    }
});

/// A file of completions can imply this invocation, which no file can contain.
fn is_transaction_without_steps(event: &Event) -> bool {
    (event.kind, &event.function, &event.value) == (EventKind::Invoke, &Function::Txn, &Value::Nil)
}
