//! Streaming parsers for history files of any length. They read chunks, and buffer at most one
//! incomplete *element*: the unit of parsing, such as a line or an event.
//!
//! Invariant: events and errors do not depend on chunk boundaries. An element is accepted only if
//! its parser did not look past the end of the buffer ([`Cursor::has_met_end`]). Otherwise the
//! attempt is discarded and repeated with more input. The work spent on retries is proportional to
//! the input received, so a long element takes linear time even if it arrives in small chunks.

use alloc::{format, string::String, vec::Vec};

use super::{
    Annotations, Format, Recorded,
    cursor::{self, Cursor, ELEMENT_BYTES_MAX, Place},
    dbcop, edn,
    fields::{self, Fields},
    forms::Forms,
    jepsen_log, json,
    memory::Memory,
    plume,
    recorded::Gathering,
    sessions,
    taken::{Read, Sink, Taken, only_events},
};
use crate::{Error, Event, history::in_time::Layout};

/// The number of bytes that are buffered before they are parsed.
const PIECE_BYTES: usize = 1 << 20;

/// Bytes that may be parsed without a result for each byte fed.
const ATTEMPTS: usize = 8;

/// An unfinished element of at most this many bytes is parsed again at every feed, so that events are delivered as soon
/// as possible.
const PROMPT_BYTES: usize = 4096;

/// A streaming parser that passes each event of a history of single operations to a callback.
///
/// It buffers at most one incomplete element, of at most 64 MiB. Every byte costs O(1), for any
/// chunk size. Events arrive in the order of the file. That is not real-time order for whole
/// operations or concatenated logs, which [`RecordedReader`] sorts.
///
/// ```
/// # use consistency_history as consistency;
/// use consistency::{Format, Reader};
///
/// let mut reader = Reader::new(Format::JepsenEdn);
/// let mut functions = Vec::new();
/// for piece in [&b"[{:process 0, :type :invoke, :f :re"[..], b"ad}", b"]"] {
///     reader.feed(piece, &mut |line, event| {
///         functions.push((line, event.function.name().to_string()));
///         Ok(())
///     })?;
/// }
/// reader.finish(&mut |_, _| Ok(()))?;
/// assert_eq!(functions, [(1, "read".to_string())]);
/// # Ok::<(), consistency::Error>(())
/// ```
#[derive(Debug)]
pub struct Reader {
    pieces: Pieces,
}

impl Reader {
    /// Creates a reader of this format.
    #[must_use]
    pub fn new(format: Format) -> Self {
        Self { pieces: Pieces::new(format) }
    }

    /// Parses the next chunk, and passes each complete event with its line to `take`. An error of
    /// `take` stops the parser and is returned.
    ///
    /// # Errors
    /// [`Error::Parse`], [`Error::ElementTooLong`], or [`Error::Transaction`] for a file of transactions, which
    /// [`RecordedReader`] supports. After an error every call returns it again.
    pub fn feed(
        &mut self,
        bytes: &[u8],
        take: &mut dyn FnMut(u64, Event) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.pieces.feed(bytes, &mut |taken: Taken| only_events(taken, take))
    }

    /// Ends the input.
    ///
    /// # Errors
    /// As [`Reader::feed`].
    pub fn finish(
        &mut self,
        take: &mut dyn FnMut(u64, Event) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.pieces.finish(&mut |taken: Taken| only_events(taken, take))
    }

    /// The number of skipped events or lines. See [`History::skipped`](crate::History::skipped).
    #[must_use]
    pub const fn skipped(&self) -> u64 {
        self.pieces.state.skipped
    }
}

/// A streaming parser that builds a whole history, with the same result as
/// [`parse_recorded`](crate::parse_recorded). Besides the result, it needs the memory of a
/// [`Reader`].
///
/// ```
/// # use consistency_history as consistency;
/// use consistency::{Format, Recorded, RecordedReader};
///
/// let mut reader = RecordedReader::new(Format::Plume);
/// for byte in b"w(0,1,0,0)\nr(0,1,1,1)\n" {
///     reader.feed(&[*byte])?;
/// }
/// assert!(matches!(reader.finish()?, Recorded::Transactions(history) if history.len() == 2));
/// # Ok::<(), consistency::Error>(())
/// ```
#[derive(Debug)]
pub struct RecordedReader {
    pieces: Pieces,
    gathering: Gathering,
}

impl RecordedReader {
    /// Creates a reader of this format.
    #[must_use]
    pub fn new(format: Format) -> Self {
        Self { pieces: Pieces::new(format), gathering: Gathering::new(format) }
    }

    /// Parses the next chunk.
    ///
    /// # Errors
    /// As [`parse_recorded`](crate::parse_recorded), and [`Error::ElementTooLong`]. After an error every call returns
    /// it again.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.pieces.feed(bytes, &mut self.gathering)
    }

    /// Parses the next chunk of a file of single operations, and keeps only the operations whose
    /// invocation `is_wanted`, with their original lines. This allows a history that does not fit
    /// in memory to be read in several passes. Use it instead of [`RecordedReader::feed`] for all
    /// chunks of a file, and end with [`RecordedReader::finish_selected`]. O(kept operations +
    /// processes) memory.
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// use consistency::{Format, Recorded, RecordedReader};
    ///
    /// let text = br#"{"process":0,"type":"invoke","f":"put","key":"x","value":1}
    /// {"process":1,"type":"invoke","f":"get","key":"y"}
    /// {"process":0,"type":"ok","f":"put","key":"x","value":1}
    /// "#;
    /// let mut is_wanted = |call: &consistency::Event| call.key == Some("x".into());
    /// let mut reader = RecordedReader::new(Format::JsonLines);
    /// reader.feed_selected(text, &mut is_wanted)?;
    /// let Recorded::Operations(history) = reader.finish_selected(&mut is_wanted)? else { panic!() };
    /// assert_eq!((history.operations_count(), history.line(1)), (1, Some(3)));
    /// # Ok::<(), consistency::Error>(())
    /// ```
    ///
    /// # Errors
    /// As [`Reader::feed`], and [`Error::ProcessBusy`] or [`Error::NeverInvoked`] for any
    /// operation, kept or not. A file with only completions is therefore rejected: its inferred
    /// invocations would depend on all operations.
    pub fn feed_selected(
        &mut self,
        bytes: &[u8],
        is_wanted: &mut dyn FnMut(&Event) -> bool,
    ) -> Result<(), Error> {
        let gathering = &mut self.gathering;
        let mut take = |taken: Taken| gathering.select(taken, is_wanted);
        self.pieces.feed(bytes, &mut take)
    }

    /// Ends the input of [`RecordedReader::feed_selected`].
    ///
    /// # Errors
    /// As [`RecordedReader::feed_selected`].
    pub fn finish_selected(
        mut self,
        is_wanted: &mut dyn FnMut(&Event) -> bool,
    ) -> Result<Recorded, Error> {
        let gathering = &mut self.gathering;
        let mut take = |taken: Taken| gathering.select(taken, is_wanted);
        self.pieces.finish(&mut take)?;
        self.gathering.finish(self.pieces.state.read())
    }

    /// The approximate memory of the history so far, in bytes. A caller with little memory can stop here.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.gathering.bytes()
    }

    /// The number of events of single operations so far; 0 for transactions.
    #[must_use]
    pub const fn events_count(&self) -> usize {
        self.gathering.events_count()
    }

    /// The length of the longest event so far, in bytes. Events of simple values may not count.
    #[must_use]
    pub const fn longest_element(&self) -> usize {
        self.pieces.state.longest_element
    }

    /// Lowers the maximum length of one event from 64 MiB. While it is parsed, an event can take
    /// about 50 times the memory of its text.
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// use consistency::{Error, Format, RecordedReader};
    ///
    /// let mut reader = RecordedReader::new(Format::JepsenEdn).with_element_limit(16);
    /// let fed = reader.feed(b"{:process 0, :type :invoke, :f :read}");
    /// assert_eq!(fed, Err(Error::ElementTooLong { line: 1, bytes_max: 16 }));
    /// ```
    #[must_use]
    pub fn with_element_limit(mut self, bytes_max: usize) -> Self {
        self.pieces.state.element_bytes_max = bytes_max.min(ELEMENT_BYTES_MAX);
        self
    }

    /// The names of fields that events have and this crate ignores, at most 16. One of them may be a misspelled `key`.
    #[must_use]
    pub fn other_fields(&self) -> &[String] {
        &self.pieces.state.memory.other_fields
    }

    /// The names of the clients, if the file uses names instead of numbers. The index of a name is
    /// its process ID.
    #[must_use]
    pub fn clients(&self) -> &[String] {
        &self.pieces.state.memory.clients
    }

    /// Whether each line is a whole operation, with its start and its end.
    #[must_use]
    pub fn has_whole_operations(&self) -> bool {
        self.pieces.state.memory.are_whole == Some(true)
    }

    /// Orders events by line and ignores their timestamps. Use it if the clocks of the clients are
    /// skewed.
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// use consistency::{Format, Recorded, RecordedReader};
    ///
    /// let text = b"{:process 0, :type :invoke, :f :read, :time 9} {:process 0, :type :ok, :f :read, :time 7}";
    /// let mut reader = RecordedReader::new(Format::JepsenEdn).in_order_of_lines();
    /// reader.feed(text)?;
    /// let Recorded::Operations(history) = reader.finish()? else { panic!() };
    /// assert!(!history.is_sorted_by_time());
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn in_order_of_lines(mut self) -> Self {
        self.pieces.state.is_in_order = true;
        self
    }

    /// Reports a completion with a different number of steps than its invocation as
    /// [`Error::StepsDiffer`], with both numbers. Call it before the first chunk.
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// use consistency::{Format, RecordedReader};
    ///
    /// let mut reader = RecordedReader::new(Format::JepsenEdn).counting_steps();
    /// let text = b"{:type :invoke, :value [[:r 1 nil] [:w 1 5]]}\n{:type :ok, :value [[:w 1 5]]}\n";
    /// let error = reader.feed(text).and_then(|()| reader.finish()).unwrap_err();
    /// assert_eq!(error.to_string(), "line 2: the call in line 1 has 2 steps, and this answer has 1");
    /// ```
    #[must_use]
    pub fn counting_steps(mut self) -> Self {
        if let Gathering::Nothing { counts_steps } = &mut self.gathering {
            *counts_steps = true;
        }
        self
    }

    /// Ends the input.
    ///
    /// # Errors
    /// As [`RecordedReader::feed`].
    pub fn finish(self) -> Result<Recorded, Error> {
        self.finish_annotated().map(|(recorded, _)| recorded)
    }

    /// Also collects the [`Annotations`] of the file. Events with a `node` field are then read
    /// more slowly.
    #[must_use]
    pub fn annotating(mut self) -> Self {
        self.pieces.state.memory.annotations.get_or_insert_default();
        self
    }

    /// Like [`finish`](Self::finish), and returns the annotations. They are empty unless the
    /// reader is [`annotating`](Self::annotating).
    ///
    /// # Errors
    /// As [`finish`](Self::finish).
    pub fn finish_annotated(mut self) -> Result<(Recorded, Annotations), Error> {
        self.pieces.finish(&mut self.gathering)?;
        let annotations = self.pieces.state.memory.annotations.take().unwrap_or_default();
        Ok((self.gathering.finish(self.pieces.state.read())?, annotations))
    }
}

/// Reads all of these bytes and passes on every piece.
pub(super) fn read(bytes: &[u8], format: Format, sink: &mut dyn Sink) -> Result<Read, Error> {
    let mut state = State::new(format);
    state.run(bytes, true, sink)?;
    Ok(state.read())
}

/// The unfinished end of the bytes fed so far.
#[derive(Debug)]
struct Pieces {
    state: State,
    buffer: Vec<u8>,
    /// Bytes that may still be parsed without a result.
    credit: usize,
    failure: Option<Error>,
}

impl Pieces {
    fn new(format: Format) -> Self {
        Self { state: State::new(format), buffer: Vec::new(), credit: 0, failure: None }
    }

    fn feed(&mut self, bytes: &[u8], sink: &mut dyn Sink) -> Result<(), Error> {
        for piece in bytes.chunks(PIECE_BYTES) {
            let paid = piece.len().saturating_mul(ATTEMPTS);
            self.credit = self.credit.saturating_add(paid);
            // The unfinished element usually ends with its line. The rest of the piece is then read where it is.
            let near = piece.get(..PROMPT_BYTES).unwrap_or(piece);
            let line = near.iter().position(|byte| *byte == b'\n');
            let line = line.map_or(0, |place| place.saturating_add(1));
            let (line, mut rest) = piece.split_at_checked(line).unwrap_or((piece, &[]));
            if !line.is_empty() && !self.buffer.is_empty() && self.buffer.len() <= PROMPT_BYTES {
                self.buffer.extend_from_slice(line);
                self.advance(false, sink)?;
            } else {
                rest = piece;
            }
            if self.buffer.is_empty() && self.failure.is_none() {
                let used = self.run(rest, false, sink)?;
                let unused = rest.get(used..).unwrap_or_default();
                self.buffer.extend_from_slice(unused);
                self.credit = self.credit.saturating_sub(unused.len());
                continue;
            }
            self.buffer.extend_from_slice(rest);
            let waiting = self.buffer.len().saturating_sub(rest.len());
            let is_long = waiting > PROMPT_BYTES && waiting <= self.state.element_bytes_max;
            if !is_long || self.credit >= waiting {
                self.advance(false, sink)?;
            }
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    fn finish(&mut self, sink: &mut dyn Sink) -> Result<(), Error> {
        self.advance(true, sink)
    }

    fn advance(&mut self, is_last: bool, sink: &mut dyn Sink) -> Result<(), Error> {
        let buffer = core::mem::take(&mut self.buffer);
        let used = self.run(&buffer, is_last, sink)?;
        self.buffer = buffer;
        self.buffer.drain(..used.min(self.buffer.len()));
        self.credit = self.credit.saturating_sub(self.buffer.len());
        Ok(())
    }

    /// Reads the complete elements of these bytes, and returns their length.
    fn run(&mut self, bytes: &[u8], is_last: bool, sink: &mut dyn Sink) -> Result<usize, Error> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let used = self.state.run(bytes, is_last, sink);
        if let Err(error) = &used {
            self.failure = Some(error.clone());
        }
        used
    }
}

/// The state of a reader between two elements.
#[derive(Debug)]
struct State {
    format: Format,
    place: Place,
    is_start: bool,
    stage: Stage,
    memory: Memory,
    forms: Forms,
    log: jepsen_log::Stage,
    skipped: u64,
    /// Whether the order of the lines counts, whatever the times say.
    is_in_order: bool,
    element_bytes_max: usize,
    longest_element: usize,
}

/// The state that an unsuccessful attempt must leave unchanged.
#[derive(Clone, Copy, Debug, Default)]
struct Stage {
    last_index: Option<i64>,
    edn: edn::Stage,
    json: json::Stage,
    dbcop: dbcop::Stage,
}

impl State {
    fn new(format: Format) -> Self {
        Self {
            format,
            place: Place::START,
            is_start: true,
            stage: Stage::default(),
            memory: Memory::default(),
            forms: Forms::default(),
            log: jepsen_log::Stage::default(),
            skipped: 0,
            is_in_order: false,
            element_bytes_max: ELEMENT_BYTES_MAX,
            longest_element: 0,
        }
    }

    const fn read(&self) -> Read {
        let layout = match self.memory.are_whole {
            _ if self.is_in_order => Layout::Indexed,
            Some(true) => Layout::WholeOperations,
            _ if self.stage.last_index.is_some() => Layout::Indexed,
            _ => Layout::Events,
        };
        Read { skipped: self.skipped, layout }
    }

    /// Reads all complete elements. Returns the number of bytes consumed.
    fn run(&mut self, bytes: &[u8], is_last: bool, sink: &mut dyn Sink) -> Result<usize, Error> {
        let (text, stranger) = valid(bytes, is_last);
        let has_mark = self.is_start && text.starts_with('\u{feff}');
        self.is_start &= text.is_empty();
        let text_start = if has_mark { 3 } else { 0 };
        let text = text.get(text_start..).unwrap_or_default();
        let may_meet_end = is_last && stranger.is_none();
        let mut cursor = if may_meet_end {
            Cursor::new(text, self.place)
        } else {
            Cursor::of_piece(text, self.place)
        };
        let used = loop {
            self.events_of_known_forms(&mut cursor, sink)?;
            let start = cursor.offset();
            let stage = self.stage;
            let taken = self.next(&mut cursor);
            if cursor.has_met_end() && !may_meet_end {
                if let Some(stranger) = stranger {
                    let place = self.place.after(text);
                    return Err(cursor::error(place, "UTF-8 text", stranger));
                }
                self.stage = stage;
                break cursor.settled().max(start);
            }
            let taken = taken?;
            if let Some(annotations) = &mut self.memory.annotations {
                annotations.commit();
            }
            if self.format == Format::JepsenLog {
                self.log.note(&taken, cursor.since(start));
            }
            match taken {
                Taken::End => break cursor.offset(),
                Taken::Skipped => self.skipped = self.skipped.saturating_add(1),
                Taken::Both(both) => {
                    for taken in *both {
                        sink.take(taken)?;
                    }
                }
                taken => sink.take(taken)?,
            }
            self.check_length(&mut cursor, start, 0)?;
        };
        self.check_length(&mut cursor, used, text.len())?;
        self.place = cursor.place(used);
        Ok(used.saturating_add(text_start))
    }

    /// Rejects an oversized element that extends from `start` to the cursor, or to `end`.
    fn check_length(
        &mut self,
        cursor: &mut Cursor<'_>,
        start: usize,
        end: usize,
    ) -> Result<(), Error> {
        let end = end.max(cursor.offset());
        let bytes_max = self.element_bytes_max;
        let length = end.saturating_sub(start);
        self.longest_element = self.longest_element.max(length);
        if length <= bytes_max {
            return Ok(());
        }
        Err(Error::ElementTooLong { line: cursor.place(start).line, bytes_max })
    }

    fn events_of_known_forms(
        &mut self,
        cursor: &mut Cursor<'_>,
        sink: &mut dyn Sink,
    ) -> Result<(), Error> {
        let separator = match self.format {
            Format::JsonLines => self.stage.json.separator(),
            Format::JepsenEdn | Format::KeyValueLog => self.stage.edn.separator(),
            _ => None,
        };
        let Some(separator) = separator else {
            return Ok(());
        };
        let index = &mut self.stage.last_index;
        let memory = &mut self.memory;
        self.forms.read(cursor, separator, index, sink, memory)
    }

    fn next(&mut self, cursor: &mut Cursor<'_>) -> Result<Taken, Error> {
        let (stage, memory) = (&mut self.stage, &mut self.memory);
        match self.format {
            Format::JsonLines | Format::JepsenEdn | Format::KeyValueLog => self.event(cursor),
            Format::JepsenLog => jepsen_log::line(cursor, &self.log, memory),
            Format::Plume => plume::line(cursor),
            Format::DbcopJson => dbcop::piece(cursor, &mut stage.dbcop, &mut memory.texts),
            Format::Sessions => sessions::line(cursor, &mut memory.texts),
        }
    }

    fn event(&mut self, cursor: &mut Cursor<'_>) -> Result<Taken, Error> {
        let (stage, memory) = (&mut self.stage, &mut self.memory);
        let is_json = self.format == Format::JsonLines;
        let is_there = if is_json {
            json::find_event(cursor, &mut stage.json)?
        } else {
            edn::find_event(cursor, &mut stage.edn)?
        };
        if !is_there {
            return Ok(Taken::End);
        }
        let start = cursor.offset();
        let mut fields = Fields::new();
        if is_json {
            json::event(cursor, &stage.json, &mut fields)?;
        } else {
            edn::event(cursor, &mut fields)?;
        }
        let text = cursor.since(start);
        if is_json {
            json::end_event(cursor, &mut stage.json)?;
        }
        let taken = fields::taken(cursor, &fields, is_json, &mut stage.last_index, memory)?;
        // The fast path for known forms does not collect annotations.
        if memory.is_plain() && (fields.server.is_none() || memory.annotations.is_none()) {
            self.forms.learn(text, is_json);
        }
        Ok(taken)
    }
}

/// The valid text at the start of these bytes, and the first invalid byte after it. A character that may only be
/// incomplete is left for later.
fn valid(bytes: &[u8], is_last: bool) -> (&str, Option<String>) {
    let error = match core::str::from_utf8(bytes) {
        Ok(text) => return (text, None),
        Err(error) => error,
    };
    let (valid, rest) = bytes.split_at_checked(error.valid_up_to()).unwrap_or_default();
    let text = core::str::from_utf8(valid).unwrap_or_default();
    if error.error_len().is_none() && !is_last {
        return (text, None);
    }
    let byte = rest.first().copied().unwrap_or_default();
    (text, Some(format!("the byte 0x{byte:02x}")))
}
