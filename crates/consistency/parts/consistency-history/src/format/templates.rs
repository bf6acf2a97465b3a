//! Parser fast path: matches events against templates learned from earlier events.
//!
//! A recorder writes the same fields in the same order for most events. The text between the values
//! of an event is therefore stored as a template, and an event with the same text and simple values
//! is matched directly. Any other event falls back to the general parser of its format, so the
//! result is always the same.
//!
//! Invariant: the fast path accepts an event only if its closing brace and the following separator
//! are in the buffer. So the result never depends on later input.

use alloc::{string::String, vec::Vec};

use super::{
    aliases::{Alias, is_short_key},
    claim::{Claim, Role},
    context::Context,
    cursor::{Cursor, ELEMENT_BYTES_MAX},
    edn_bytes,
    item::Sink,
    scan::{Scanner, Simple, SimpleOrPair},
    separator::Separator,
    simple_event::SimpleEvent,
};
use crate::{Error, EventKind, ProcessId, history::has_result};

/// The number of cached templates. Invocations, completions and functions may each need their own.
const TEMPLATES_MAX: usize = 4;
/// Learning stops after this many templates: it does not pay off if the layout keeps changing.
const LEARNED_MAX: u32 = 64;
const SEGMENTS_MAX: usize = 16;

/// The templates learned from earlier events.
#[derive(Clone, Debug, Default)]
pub(super) struct Templates {
    templates: Vec<Template>,
    learned: u32,
    /// The number of templates that were stored so far.
    stored: usize,
}

/// The literal text before each value of an event, with the value's field. A closing brace follows
/// the last value.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Template {
    segments: Vec<Segment>,
    line_breaks: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Segment {
    before: String,
    /// The first 16 bytes of `before`, zero-padded. `mask` excludes the padding.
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
    /// A field that may state the outcome. It must agree with the type.
    Outcome(Role),
    /// An alias of `time` that holds a string, which is skipped.
    Date,
    /// An unknown field, which is skipped.
    Other,
}

impl Templates {
    /// Passes events to `sink` until one matches no template.
    ///
    /// # Errors
    /// Any error of `sink`.
    pub(super) fn read(
        &self,
        cursor: &mut Cursor<'_>,
        separator: Separator,
        last_index: &mut Option<i64>,
        sink: &mut dyn Sink,
        context: &mut Context,
    ) -> Result<(), Error> {
        if self.templates.is_empty() {
            return Ok(());
        }

        let text = cursor.rest();
        let is_json = separator != Separator::EdnSpace;

        // The general parser may have stopped before or after the whitespace.
        let is_space =
            |byte: &u8| matches!(byte, b'\n' | b'\r' | b' ') || !is_json && *byte == b',';
        let mut start = text.bytes().take_while(is_space).count();
        let mut event = SimpleEvent {
            line: cursor.line(cursor.offset().saturating_add(start)),
            ..SimpleEvent::EMPTY
        };

        loop {
            let mut templates = self.templates.iter();
            let read = templates.find_map(|template| {
                let end = event.read(template, text, start, is_json)?;
                Some((end, template.line_breaks))
            });
            let Some((end, line_breaks)) = read else {
                break;
            };

            let index_increases = match (event.index, *last_index) {
                (Some(index), Some(last)) => index > last,
                _ => true,
            };
            let Some((next, breaks_after)) = separator.end(text.as_bytes(), end) else {
                break;
            };
            if !index_increases || end.saturating_sub(start) > ELEMENT_BYTES_MAX {
                break;
            }
            // Only the general parser determines the unit of time, and converts seconds.
            if context.is_in_seconds != Some(false) && event.time_ns > Some(0) {
                break;
            }

            *last_index = event.index.or(*last_index);
            sink.take_simple(&event, context)?;
            event.line = event.line.saturating_add(line_breaks.saturating_add(breaks_after));
            start = next;
        }

        cursor.advance_to_line(start, event.line);
        Ok(())
    }

    /// Learns the template of an event that the general parser accepted.
    pub(super) fn learn(&mut self, event: &str, is_json: bool) {
        if self.learned >= LEARNED_MAX {
            return;
        }
        let Some(template) = template_of(event, is_json) else {
            return;
        };

        // A template that is known already must not displace another.
        let is_new = !self.templates.contains(&template);
        self.learned = self.learned.saturating_add(1);
        if !is_new {
            return;
        }

        let slot = self.stored % TEMPLATES_MAX;
        self.stored += 1;
        match self.templates.get_mut(slot) {
            Some(old) => *old = template,
            None => self.templates.push(template),
        }
    }
}

fn template_of(event: &str, is_json: bool) -> Option<Template> {
    let mut template: Vec<Segment> = Vec::new();
    let mut aliases = Vec::new();
    let mut rest = event;
    loop {
        // The text up to the name of the next field: brackets, tags and whitespace.
        let mark = if is_json { '"' } else { ':' };
        let start = rest.find(mark)?;
        let is_plain = |byte: u8| !matches!(byte, b';' | b'_' | b'^' | b'"' | b'\\' | b'}');
        if !rest.get(..start)?.bytes().all(is_plain) {
            return None;
        }

        let named = rest.get(start.checked_add(1)?..)?;
        let (name, value) = if is_json {
            let (name, after) = named.split_once('"')?;
            (name, after.trim_start().strip_prefix(':')?.trim_start())
        } else {
            let length = named.bytes().position(|byte| !edn_bytes::is_word(byte))?;
            let (name, after) = named.split_at_checked(length)?;
            let is_space = |letter: char| letter == ',' || letter.is_ascii_whitespace();
            (name, after.trim_start_matches(is_space))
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
            // These fields are rare, or their meaning depends on other fields.
            "error" | "result" | "output" | "final?" => return None,
            _ => {
                let is_text = value.starts_with('"');
                aliases.extend(Alias::of(name).map(|alias| (template.len(), name, alias, is_text)));
                Field::Other
            }
        };
        template.push(Segment::new(before, field));

        let mut scan = Scanner { text: value, offset: 0, is_json };
        scan.simple_or_pair()?;
        rest = value.get(scan.offset..)?;
        if rest == "}" {
            let has_short_key = aliases.iter().any(|(_, name, ..)| is_short_key(name));
            for (index, _, alias, is_text) in aliases {
                let field = field_of(alias, is_text, has_short_key, &template)?;
                template.get_mut(index)?.field = field;
            }

            let has = |wanted| template.iter().any(|segment| segment.field == wanted);
            let is_complete = has(Field::Process) && has(Field::Kind) && has(Field::Function);
            let line_breaks = event.bytes().filter(|byte| *byte == b'\n').count() as u64;
            return is_complete.then_some(Template { segments: template, line_breaks });
        }
        if template.len() >= SEGMENTS_MAX {
            return None;
        }
    }
}

/// How to read an alias in an event with these segments. `None` if that needs the general parser.
fn field_of(
    alias: Alias,
    is_text: bool,
    has_short_key: bool,
    segments: &[Segment],
) -> Option<Field> {
    let lacks = |wanted| !segments.iter().any(|segment| segment.field == wanted);
    Some(match alias {
        // Beside a failure, `found` is an observation, which only the general reader keeps.
        Alias::Outcome(Role::Found) => return None,
        // A reason adds nothing to a type.
        Alias::Outcome(Role::Reason) => Field::Other,
        Alias::Outcome(role) => Field::Outcome(role),
        Alias::Key if lacks(Field::Key) => Field::Key,
        Alias::Value if lacks(Field::Value) => Field::Value,
        Alias::ShortValue if has_short_key && lacks(Field::Value) => Field::Value,
        Alias::Time if lacks(Field::Time) && is_text => Field::Date,
        Alias::Time if lacks(Field::Time) => Field::Time,
        Alias::Argument if lacks(Field::Value) => return None,
        Alias::Result | Alias::Output => return None,
        _ => Field::Other,
    })
}

/// The claims of the fields of one event about its outcome.
#[derive(Clone, Copy, Default)]
struct Claims {
    has_any: bool,
    has_failure: bool,
}

impl Claims {
    const fn add(&mut self, claim: Claim) {
        self.has_any |= !matches!(claim, Claim::Nothing);
        self.has_failure |= !matches!(claim, Claim::Nothing | Claim::Ok | Claim::Unclear);
    }

    /// Whether they add nothing to an event of this kind.
    const fn agree_with(self, kind: EventKind) -> bool {
        match kind {
            _ if !self.has_any => true,
            EventKind::Invoke => true,
            EventKind::Ok => !self.has_failure,
            EventKind::Fail | EventKind::Info => false,
        }
    }
}

impl Segment {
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

    /// Matches the literal text at `start`, and returns its end offset.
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

impl<'a> SimpleEvent<'a> {
    /// Parses the event at `start`, and returns its end offset. Also returns `None` for events that
    /// need special handling: the nemesis, a reason instead of a value, a missing result, or a
    /// transaction.
    #[inline]
    fn read(
        &mut self,
        template: &Template,
        text: &'a str,
        start: usize,
        is_json: bool,
    ) -> Option<usize> {
        *self = Self { line: self.line, ..Self::EMPTY };
        let mut scan = Scanner { text, offset: start, is_json };
        let mut claims = Claims::default();
        for segment in &template.segments {
            scan.offset = segment.end(text.as_bytes(), scan.offset)?;
            match segment.field {
                Field::Process => {
                    self.process = ProcessId(u64::try_from(scan.number()?).ok()?);
                }
                Field::Kind => self.kind = scan.kind()?,
                Field::Function => self.function = scan.word()?,
                Field::Key => self.key = scan.simple()?,
                Field::Value => (self.value, self.has_value) = (scan.simple_or_pair()?, true),
                Field::Outcome(role) => claims.add(role.claim_of_scalar(scan.simple()?)),
                Field::Date => drop(scan.word()?),
                Field::Other => drop(scan.simple_or_pair()?),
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
        let is_keyword = matches!(self.value, SimpleOrPair::One(Simple::Keyword(_)));
        let is_reason = may_be_reason && is_keyword;
        let is_unrecorded = self.is_bare() && has_result(self.function);
        (!is_reason && !is_unrecorded && claims.agree_with(self.kind) && self.function != "txn")
            .then_some(scan.offset.saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Format, History,
        format::{item::Item, parse},
    };
    use alloc::{format, string::ToString};

    fn read(events: &[&str], format: Format) -> History {
        parse(events.join("\n").as_bytes(), format).expect("valid history")
    }

    /// The first event of a file has no template, so it goes through the general parser.
    #[test]
    fn fast_path_matches_general_parser() {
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
            assert_same_event(&json("1"), &json(value), Format::JsonLines);
        }
        for value in
            both.chain(&["nil", ":word", "[nil 4]", "#{1 2}", "010", "7N", "[:a, :b]", "{:a 1}"])
        {
            assert_same_event(
                &edn("1").replace("x:y", ":x"),
                &edn(value).replace("x:y", ":x"),
                Format::JepsenEdn,
            );
        }
    }

    fn assert_same_event(first: &str, event: &str, format: Format) {
        // Use distinct processes, since each may have only one open operation.
        let event = |process: usize| match format {
            Format::JsonLines => event.replacen(":0,", &format!(":{process},"), 1),
            _ => event.replacen(":process 0", &format!(":process {process}"), 1),
        };
        let alone = read(&[&event(1)], format);
        let after = read(&[first, &event(1), &event(2)], format);
        assert_eq!(after.events().get(1), alone.events().first(), "{}", event(1));
    }

    #[test]
    fn learned_template_matches_later_events() {
        let mut templates = Templates::default();
        let text = r#"{"process":3,"type":"ok","f":"read","value":[1,"x"],"index":5}"#;
        templates.learn(text, true);
        assert_eq!(templates.templates.len(), 1);

        let location = super::super::cursor::Location::START;
        let read = |text: &str, last: Option<i64>| {
            let (mut cursor, mut last) = (Cursor::new(text, location), last);
            let (mut events, mut context) = (Vec::new(), Context::default());
            let mut sink = |item| {
                events.push(item);
                Ok(())
            };
            let separator = Separator::LineBreak;
            let read = templates.read(&mut cursor, separator, &mut last, &mut sink, &mut context);
            assert_eq!(read, Ok(()));
            (events, last, cursor.offset(), cursor.line(cursor.offset()))
        };

        let twice = format!("{text}\n{}\r\n", text.replace(":5", ":6"));
        let (events, last, offset, line) = read(&twice, Some(4));
        let [Item::Event(1, ..), Item::Event(2, event, _)] = events.as_slice() else {
            panic!("{events:?}")
        };
        assert_eq!(event.value.to_string(), r#"[1,"x"]"#);
        assert_eq!((last, offset, line), (Some(6), twice.len(), 3));

        assert!(read(&twice, Some(5)).0.is_empty(), "non-increasing index was accepted");
        for other in ["", ",\n", "{", " "] {
            let events = read(&format!("{text}{other}"), None).0;
            assert!(events.is_empty(), "no line break in {other:?}");
        }
    }
}
