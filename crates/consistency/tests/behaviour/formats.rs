//! History formats: fixtures, error locations, round trips, streaming, and malformed input.

mod chunks;
mod errors;
mod operations;
mod robustness;
mod streaming;
mod textbook;
mod transactions;
mod weak;

use consistency::history::{Recorded, parse_recorded};
use consistency::transactions::Transactions;
use consistency::{Error, Format};

use chunks::{FIXTURES, OPERATIONS_COUNT};

fn transactions(text: &[u8], format: Format) -> Result<Transactions, Error> {
    match parse_recorded(text, format)? {
        Recorded::Transactions(history) => Ok(history),
        other => panic!("{other:?}"),
    }
}
