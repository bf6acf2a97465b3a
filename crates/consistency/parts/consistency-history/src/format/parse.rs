//! Parsing of a history that is entirely in memory.

use super::{
    Format, Recorded, reader,
    recorded::{Collector, Events},
};
use crate::{Error, History};

/// Parses a history of single operations. Its length is unlimited, but an event or a line has at
/// most 64 MiB, and values nest at most 64 deep. O(length), apart from pairing (O(n log
/// processes)).
///
/// Events must be in the order in which they happened. An `index`, if present, must increase.
/// Without one, decreasing timestamps indicate a concatenation of several logs, and the events are
/// sorted by timestamp ([`History::is_sorted_by_time`]). Whole operations, with a `start` and an
/// `end`, are always sorted. Operations of different processes whose endpoints have equal
/// timestamps are then concurrent, and the whole operations of a process keep their order.
///
/// # Errors
/// [`Error::Parse`] or [`Error::Transaction`] with the location, [`Error::TimeFalls`], or a pairing
/// error as in [`History::from_events`].
///
/// ```
/// use consistency::{Error, Format, parse};
///
/// let text = b"[{:process 0, :type :invoke, :f :write, :value 3}\n {:process 0, :type :okay}]";
/// let Err(Error::Parse { line, column, expected, found }) = parse(text, Format::JepsenEdn) else { panic!() };
/// assert_eq!((line, column), (2, 21));
/// assert_eq!((expected, found.as_str()), ("invoke, ok, fail or info", ":okay"));
/// ```
pub fn parse(bytes: &[u8], format: Format) -> Result<History, Error> {
    let mut events = Events::default();
    let summary = reader::read(bytes, format, &mut events)?;
    events.finish(summary)
}

/// Parses a history of single operations or of transactions; the first event determines which.
/// Limits and cost are those of [`parse`]. [`RecordedReader`](crate::RecordedReader) is the
/// streaming equivalent.
///
/// # Errors
/// As [`parse`]. Also [`Error::Transaction`] or [`Error::NotTransaction`] when the two are mixed,
/// [`Error::KeyOfTwoKinds`], and [`Error::TwoSessions`].
///
/// ```
/// use consistency::Format;
/// use consistency::history::{Recorded, parse_recorded};
///
/// let text = b"{:type :invoke, :value [[:append 1 7] [:r 2 nil]]} {:type :ok, :value [[:append 1 7] [:r 2 [3]]]}";
/// let recorded = parse_recorded(text, Format::JepsenEdn)?;
/// assert!(matches!(recorded, Recorded::Transactions(history) if history.len() == 1));
/// # Ok::<(), consistency::Error>(())
/// ```
pub fn parse_recorded(bytes: &[u8], format: Format) -> Result<Recorded, Error> {
    let mut collector = Collector::new(format);
    let summary = reader::read(bytes, format, &mut collector)?;
    collector.finish(summary)
}
