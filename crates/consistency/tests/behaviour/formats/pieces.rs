//! Fixtures of all formats, and helpers that parse them in chunks.
#![allow(dead_code, reason = "each test program uses its own part")]

use consistency::{Error, Format, Recorded, RecordedReader};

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

/// The fixtures of single operations stand first.
pub(crate) const OPERATIONS_COUNT: usize = 5;

/// What was read, in a form that can be compared.
pub(crate) fn shown(recorded: Result<Recorded, Error>) -> String {
    match recorded {
        Ok(Recorded::Operations(history)) => format!("{history:?}"),
        Ok(Recorded::Transactions(history)) => format!("{history:?}"),
        other => format!("{other:?}"),
    }
}

pub(crate) fn in_pieces(bytes: &[u8], format: Format, sizes: &[usize]) -> String {
    let mut reader = RecordedReader::new(format);
    let mut rest = bytes;
    for size in sizes.iter().cycle() {
        let (piece, others) = rest.split_at(rest.len().min(1 + *size));
        rest = others;
        if let Err(error) = reader.feed(piece) {
            assert_eq!(reader.feed(b"{}").as_ref(), Err(&error), "once bad, always bad");
            return shown(Err(error));
        }
        if rest.is_empty() {
            break;
        }
    }
    shown(reader.finish())
}
