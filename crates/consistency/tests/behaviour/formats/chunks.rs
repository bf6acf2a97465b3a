//! Fixtures of all formats, and helpers that parse them in chunks.
#![allow(dead_code, reason = "each test binary uses a different subset")]

use consistency::history::{Recorded, RecordedReader};
use consistency::{Error, Format};

pub(crate) const FIXTURES: [(&[u8], Format); 10] = [
    (include_bytes!("../../data/stale-read.jsonl"), Format::JsonLines),
    (include_bytes!("../../data/sessions.jsonl"), Format::JsonLines),
    (include_bytes!("../../data/cas-register.edn"), Format::JepsenEdn),
    (include_bytes!("../../data/register.log"), Format::JepsenLog),
    (include_bytes!("../../data/appends.txt"), Format::KeyValueLog),
    (include_bytes!("../../data/transaction.edn"), Format::JepsenEdn),
    (include_bytes!("../../data/transactions.jsonl"), Format::JsonLines),
    (include_bytes!("../../data/long-fork.plume"), Format::Plume),
    (include_bytes!("../../data/lost-update.json"), Format::DbcopJson),
    (include_bytes!("../../data/long-fork.sessions"), Format::Sessions),
];

/// The number of single-operation fixtures, which come first in [`FIXTURES`].
pub(crate) const OPERATIONS_COUNT: usize = 5;

/// Formats a parse result for comparison.
pub(crate) fn render(recorded: Result<Recorded, Error>) -> String {
    match recorded {
        Ok(Recorded::Operations(history)) => format!("{history:?}"),
        Ok(Recorded::Transactions(history)) => format!("{history:?}"),
        other => format!("{other:?}"),
    }
}

pub(crate) fn parse_in_chunks(bytes: &[u8], format: Format, sizes: &[usize]) -> String {
    let mut reader = RecordedReader::new(format);
    let mut rest = bytes;
    for size in sizes.iter().cycle() {
        let (chunk, others) = rest.split_at(rest.len().min(1 + *size));
        rest = others;
        if let Err(error) = reader.feed(chunk) {
            assert_eq!(reader.feed(b"{}").as_ref(), Err(&error), "the error must persist");
            return render(Err(error));
        }
        if rest.is_empty() {
            break;
        }
    }
    render(reader.finish())
}
