//! The formats: fixtures, places of complaints, round trips, reading in pieces, and that no input panics.

mod complaints;
mod hostile;
mod operations;
mod pieces;
mod streaming;
mod transactions;
mod weak;

use consistency::{Error, Format, Recorded, parse_recorded, transactions::Transactions};

use pieces::{FIXTURES, OPERATIONS_COUNT};

fn transactions(text: &[u8], format: Format) -> Result<Transactions, Error> {
    match parse_recorded(text, format)? {
        Recorded::Transactions(history) => Ok(history),
        other => panic!("{other:?}"),
    }
}
