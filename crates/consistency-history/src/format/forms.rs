//! Parser fast path: matches events against templates learned from earlier events.
//!
//! A recorder writes the same fields in the same order for most events. The text between the values
//! of an event is therefore stored as a template (a *form*), and an event with the same text and
//! simple values is matched directly. Any other event falls back to the general parser of its
//! format, so the result is always the same.
//!
//! Invariant: the fast path accepts an event only if its closing brace and the following separator
//! are in the buffer. So the result never depends on later input.

use alloc::{string::String, vec::Vec};

use super::{
    cursor::{Cursor, ELEMENT_BYTES_MAX},
    edn_bytes,
    found::Found,
    memory::Memory,
    scan::{Held, Scan, Simple},
    separator::Separator,
    taken::Sink,
};
use crate::{Error, EventKind, ProcessId, history::has_result};

/// The number of forms that are remembered: a call and its completion may differ, and so may functions.
const FORMS_MAX: usize = 4;
/// A file whose events keep changing their form is not worth the effort.
const LEARNED_MAX: u32 = 64;
const PARTS_MAX: usize = 16;

/// The forms of earlier events.
#[derive(Clone, Debug, Default)]
pub(super) struct Forms {
    forms: Vec<Form>,
    learned: u32,
}

/// The texts before the values of an event, each with the field to which the value belongs. A brace ends the event.
#[derive(Clone, Debug)]
struct Form {
    parts: Vec<Part>,
    line_breaks: u64,
}

#[derive(Clone, Debug)]
struct Part {
    before: String,
    /// The first 16 bytes of `before`, and a mask of those that it has.
    head: u128,
    mask: u128,
    field: Field,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    Process,
    Kind,
    Function,
    Key,
    Value,
    Time,
    Index,
    /// A field that no event has, which is skipped.
    Other,
}

impl Forms {
    /// Passes on the events from the cursor on that have a known form, up to the first other one.
    ///
    /// # Errors
    /// Those of `sink`.
    pub(super) fn read(
        &self,
        cursor: &mut Cursor<'_>,
        separator: Separator,
        last_index: &mut Option<i64>,
        sink: &mut dyn Sink,
        memory: &mut Memory,
    ) -> Result<(), Error> {
        if self.forms.is_empty() {
            return Ok(());
        }
        let text = cursor.rest();
        let is_json = separator != Separator::SpaceOfEdn;
        // The reader of the format stops in front of white space or behind it.
        let is_space =
            |byte: &u8| matches!(byte, b'\n' | b'\r' | b' ') || !is_json && *byte == b',';
        let mut start = text.bytes().take_while(is_space).count();
        let mut found =
            Found { line: cursor.line(cursor.offset().saturating_add(start)), ..Found::EMPTY };
        loop {
            let mut forms = self.forms.iter();
            let read = forms.find_map(|form| {
                let end = found.read(form, text, start, is_json)?;
                Some((end, form.line_breaks))
            });
            let Some((end, line_breaks)) = read else {
                break;
            };
            let does_rise = match (found.index, *last_index) {
                (Some(index), Some(last)) => index > last,
                _ => true,
            };
            let Some((next, breaks_behind)) = separator.end(text.as_bytes(), end) else {
                break;
            };
            if !does_rise || end.saturating_sub(start) > ELEMENT_BYTES_MAX {
                break;
            }
            *last_index = found.index.or(*last_index);
            sink.take_found(&found, memory)?;
            found.line = found.line.saturating_add(line_breaks.saturating_add(breaks_behind));
            start = next;
        }
        cursor.advance_to_line(start, found.line);
        Ok(())
    }

    /// Remembers the form of an event that the reader of its format accepted.
    pub(super) fn learn(&mut self, event: &str, is_json: bool) {
        if self.learned >= LEARNED_MAX {
            return;
        }
        let Some(form) = form_of(event, is_json) else {
            return;
        };
        let place = self.learned as usize % FORMS_MAX;
        self.learned = self.learned.saturating_add(1);
        match self.forms.get_mut(place) {
            Some(old) => *old = form,
            None => self.forms.push(form),
        }
    }
}

fn form_of(event: &str, is_json: bool) -> Option<Form> {
    let mut form: Vec<Part> = Vec::new();
    let mut rest = event;
    loop {
        // The text up to the name of the next field: brackets, tags and white space.
        let mark = if is_json { '"' } else { ':' };
        let start = rest.find(mark)?;
        let is_plain = |byte: u8| !matches!(byte, b';' | b'_' | b'^' | b'"' | b'\\' | b'}');
        if !rest.get(..start)?.bytes().all(is_plain) {
            return None;
        }
        let named = rest.get(start.checked_add(1)?..)?;
        let (name, value) = if is_json {
            let (name, behind) = named.split_once('"')?;
            (name, behind.trim_start().strip_prefix(':')?.trim_start())
        } else {
            let length = named.bytes().position(|byte| !edn_bytes::is_word(byte))?;
            let (name, behind) = named.split_at_checked(length)?;
            let is_space = |letter: char| letter == ',' || letter.is_ascii_whitespace();
            (name, behind.trim_start_matches(is_space))
        };
        if name.contains('\\') {
            return None;
        }
        let before = rest.get(..rest.len().checked_sub(value.len())?)?;
        let field = match name {
            "process" => Field::Process,
            "type" => Field::Kind,
            "f" => Field::Function,
            "key" => Field::Key,
            "value" => Field::Value,
            "time" => Field::Time,
            "index" => Field::Index,
            // Their meaning depends on other fields, or few events have them.
            "error" | "result" | "output" | "final?" => return None,
            _ => Field::Other,
        };
        form.push(Part::new(before, field));
        let mut scan = Scan { text: value, place: 0, is_json };
        scan.held()?;
        rest = value.get(scan.place..)?;
        if rest == "}" {
            let has = |wanted| form.iter().any(|part| part.field == wanted);
            let is_whole = has(Field::Process) && has(Field::Kind) && has(Field::Function);
            let line_breaks = event.bytes().filter(|byte| *byte == b'\n').count() as u64;
            return is_whole.then_some(Form { parts: form, line_breaks });
        }
        if form.len() >= PARTS_MAX {
            return None;
        }
    }
}

impl Part {
    fn new(before: &str, field: Field) -> Self {
        let mut head = [0; 16];
        let mut mask = [0; 16];
        for ((head, mask), byte) in head.iter_mut().zip(&mut mask).zip(before.bytes()) {
            (*head, *mask) = (byte, 0xff);
        }
        Self {
            before: before.into(),
            head: u128::from_le_bytes(head),
            mask: u128::from_le_bytes(mask),
            field,
        }
    }

    /// The end of this text, if it stands here.
    #[inline]
    fn end(&self, text: &[u8], start: usize) -> Option<usize> {
        let rest = text.get(start..)?;
        let end = start.checked_add(self.before.len())?;
        match rest.first_chunk() {
            Some(head) if (u128::from_le_bytes(*head) ^ self.head) & self.mask != 0 => None,
            Some(_) if self.before.len() <= 16 => Some(end),
            _ => rest.starts_with(self.before.as_bytes()).then_some(end),
        }
    }
}

impl<'a> Found<'a> {
    /// Reads the event that begins at this place, and returns its end. `None` also if a value has a meaning of its own: a
    /// nemesis, a reason in place of a value, a missing result, a transaction.
    #[inline]
    fn read(&mut self, form: &Form, text: &'a str, start: usize, is_json: bool) -> Option<usize> {
        *self = Self { line: self.line, ..Self::EMPTY };
        let mut scan = Scan { text, place: start, is_json };
        for part in &form.parts {
            scan.place = part.end(text.as_bytes(), scan.place)?;
            match part.field {
                Field::Process => {
                    self.process = ProcessId(u64::try_from(scan.number()?).ok()?);
                }
                Field::Kind => self.kind = scan.kind()?,
                Field::Function => self.function = scan.word()?,
                Field::Key => self.key = scan.simple()?,
                Field::Value => (self.value, self.has_value) = (scan.held()?, true),
                Field::Other => drop(scan.held()?),
                Field::Time => {
                    let time = scan.number_or_nil()?;
                    self.time_ns = time.and_then(|time| u64::try_from(time).ok());
                }
                Field::Index => self.index = scan.number_or_nil()?,
            }
        }
        if scan.peek()? != b'}' {
            return None;
        }
        let may_be_reason = matches!(self.kind, EventKind::Fail | EventKind::Info);
        let is_reason = may_be_reason && matches!(self.value, Held::One(Simple::Keyword(_)));
        let is_unrecorded = self.is_bare() && has_result(self.function);
        (!is_reason && !is_unrecorded && self.function != "txn")
            .then_some(scan.place.saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Format, History,
        format::{parse, taken::Taken},
    };
    use alloc::{format, string::ToString};

    fn read(events: &[&str], format: Format) -> History {
        parse(events.join("\n").as_bytes(), format).expect("a history")
    }

    /// Each event alone has no form before it, so the reader of its format takes it.
    #[test]
    fn an_event_is_the_same_with_and_without_a_known_form() {
        let json = |value: &str| {
            format!(
                r#"{{"process":0,"type":"invoke","f":"cas","key":"x","value":{value},"time":7,"n":1}}"#
            )
        };
        let edn = |value: &str| {
            format!(
                "{{:process 0, :type :invoke, :f :cas, :key x:y, :value {value}, :time -1, :n? nil}}"
            )
        };
        let numbers =
            ["0", "-7", "123456789012345678", "9223372036854775807", "[1,2]", "[3]", "[]"];
        let both =
            numbers.iter().chain(&["true", "false", r#""text""#, r#""a \" b""#, r#"[1,[2,3]]"#]);
        for value in both.clone().chain(&["null", r#"{"a":1}"#, r#"[ 1 , "x" ]"#, "[null, 4]"]) {
            same(&json("1"), &json(value), Format::JsonLines);
        }
        for value in
            both.chain(&["nil", ":word", "[nil 4]", "#{1 2}", "010", "7N", "[:a, :b]", "{:a 1}"])
        {
            same(
                &edn("1").replace("x:y", ":x"),
                &edn(value).replace("x:y", ":x"),
                Format::JepsenEdn,
            );
        }
    }

    fn same(first: &str, event: &str, format: Format) {
        // A process has one open operation.
        let event = |process: usize| match format {
            Format::JsonLines => event.replacen(":0,", &format!(":{process},"), 1),
            _ => event.replacen(":process 0", &format!(":process {process}"), 1),
        };
        let alone = read(&[&event(1)], format);
        let after = read(&[first, &event(1), &event(2)], format);
        assert_eq!(after.events().get(1), alone.events().first(), "{}", event(1));
    }

    #[test]
    fn forms_are_learned_and_used() {
        let mut forms = Forms::default();
        let text = r#"{"process":3,"type":"ok","f":"read","value":[1,"x"],"index":5}"#;
        forms.learn(text, true);
        assert_eq!(forms.forms.len(), 1);
        let place = super::super::cursor::Place::START;
        let read = |text: &str, last: Option<i64>| {
            let (mut cursor, mut last) = (Cursor::new(text, place), last);
            let (mut events, mut memory) = (Vec::new(), Memory::default());
            let mut sink = |taken| {
                events.push(taken);
                Ok(())
            };
            let separator = Separator::LineBreak;
            let read = forms.read(&mut cursor, separator, &mut last, &mut sink, &mut memory);
            assert_eq!(read, Ok(()));
            (events, last, cursor.offset(), cursor.line(cursor.offset()))
        };
        let twice = format!("{text}\n{}\r\n", text.replace(":5", ":6"));
        let (events, last, offset, line) = read(&twice, Some(4));
        let [Taken::Event(1, ..), Taken::Event(2, event, _)] = events.as_slice() else {
            panic!("{events:?}")
        };
        assert_eq!(event.value.to_string(), r#"[1,"x"]"#);
        assert_eq!((last, offset, line), (Some(6), twice.len(), 3));
        assert!(read(&twice, Some(5)).0.is_empty(), "the index did not rise");
        for other in ["", ",\n", "{", " "] {
            let events = read(&format!("{text}{other}"), None).0;
            assert!(events.is_empty(), "no line break in {other:?}");
        }
    }
}
