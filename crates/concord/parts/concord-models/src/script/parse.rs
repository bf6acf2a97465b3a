//! Parser for Raft scripts: one command per line, in words that are separated by spaces.

use std::ops::RangeInclusive;

use transport::NodeId;

use super::{BYTES_MAX, Command, Link, Location, Script, ScriptError, Setup};

const NODES_MAX: u64 = 9;
const TERM_MAX: u64 = 1_000;
/// The maximum length of an initial log, and the maximum number of proposed commands.
const ENTRIES_MAX: u64 = 100;
const CHAPTERS_MAX: usize = 20;
const RUN_MS_MAX: u64 = 60_000;
/// The number of characters of a word that an error quotes.
const QUOTED_MAX: usize = 24;

const COMMANDS: &str = "a command: log, term, catch-up, timeout, propose, deliver, drop, partition, \
                        heal, crash, restart, run or chapter";

pub(super) fn script(bytes: &[u8]) -> Result<Script, ScriptError> {
    let text = text_of(bytes)?;
    let mut lines = (1..).zip(text.lines()).map(Line::new).filter(|line| !line.is_at_end());

    let expected = "`nodes` and the size of the cluster, as the first command";
    let mut first = lines.next().ok_or(end_of(text).error(expected, "found the end"))?;
    first.keyword("nodes", expected)?;
    let nodes = first.number("a number of nodes", 1..=NODES_MAX)?;
    first.finish()?;

    let setup = Setup { logs: vec![Vec::new(); nodes as usize], term: 0, has_catch_up: true };
    let mut parser = Parser { setup, commands: Vec::new(), proposals: 0, chapters: 0 };
    for mut line in lines {
        parser.line(&mut line)?;
        line.finish()?;
    }
    Ok(Script { setup: parser.setup, commands: parser.commands })
}

/// Checks the length and the encoding, and removes a byte order mark.
fn text_of(bytes: &[u8]) -> Result<&str, ScriptError> {
    let head = &bytes[..bytes.len().min(BYTES_MAX)];
    let valid = head.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let text = valid.trim_start_matches('\u{feff}');
    if bytes.len() > BYTES_MAX {
        return Err(end_of(text).error(format!("at most {BYTES_MAX} bytes"), "found more"));
    }
    match bytes.get(valid.len()) {
        Some(byte) => Err(end_of(text).error("UTF-8 text", format!("found the byte {byte:#04x}"))),
        None => Ok(text),
    }
}

fn end_of(text: &str) -> Location {
    let last_line = text.rsplit('\n').next().unwrap_or_default();
    Location { line: text.matches('\n').count() + 1, column: last_line.chars().count() + 1 }
}

struct Parser {
    setup: Setup,
    commands: Vec<(Location, Command)>,
    proposals: u64,
    chapters: usize,
}

impl Parser {
    fn line(&mut self, line: &mut Line<'_>) -> Result<(), ScriptError> {
        let verb = line.word();
        let command = match verb.text.to_lowercase().as_str() {
            "log" | "term" | "catch-up" if !self.commands.is_empty() => {
                return Err(verb.error("an event, because the setup must come first"));
            }
            "log" => return self.log(line),
            "term" => return self.term(line),
            "catch-up" => {
                self.setup.has_catch_up = line.accept("on");
                return match self.setup.has_catch_up {
                    true => Ok(()),
                    false => line.keyword("off", "`on` or `off`"),
                };
            }
            "timeout" => Command::Timeout(self.node(line)?),
            "propose" => self.propose(line)?,
            "deliver" => self.deliver(line)?,
            "drop" if line.is_at_end() => Command::DropAll,
            "drop" => Command::Drop(self.link(line)?),
            "partition" => self.partition(line)?,
            "heal" => Command::Heal,
            "crash" => Command::Crash(self.node(line)?),
            "restart" => Command::Restart(self.node(line)?),
            "run" => {
                let duration_ms = line.number("a number of milliseconds", 1..=RUN_MS_MAX)?;
                line.accept("ms");
                Command::Run { duration_ms }
            }
            "chapter" => self.chapter(&verb, line)?,
            _ => return Err(verb.error(COMMANDS)),
        };
        self.commands.push((verb.location, command));
        Ok(())
    }

    /// Parses an initial log, which must be one that Raft could have produced beside the others.
    fn log(&mut self, line: &mut Line<'_>) -> Result<(), ScriptError> {
        let name = line.peek();
        let node = self.node(line)?.0 as usize;
        if !self.setup.logs[node].is_empty() {
            return Err(name.error("a node without a log so far"));
        }

        let mut log: Vec<u64> = Vec::new();
        while !line.is_at_end() {
            let word = line.peek();
            if log.len() as u64 == ENTRIES_MAX {
                return Err(word.error(format!("at most {ENTRIES_MAX} entries")));
            }

            let lowest = log.last().copied().unwrap_or(1);
            let term = line.number("the term of an entry", 1..=TERM_MAX)?;
            if term < lowest {
                return Err(word.error(format!("{lowest} or more: terms never decrease in a log")));
            }
            if log.last() != Some(&term) {
                self.check_first_entry(&log, term, &word)?;
            }
            log.push(term);
            self.setup.term = self.setup.term.max(term);
        }
        self.setup.logs[node] = log;
        Ok(())
    }

    /// A term has one leader, so its entries follow the same `prefix` in every log (§5.3).
    fn check_first_entry(
        &self,
        prefix: &[u64],
        term: u64,
        word: &Word<'_>,
    ) -> Result<(), ScriptError> {
        for (node, other) in (0..).map(NodeId).zip(&self.setup.logs) {
            if other.iter().position(|it| *it == term).is_some_and(|at| other[..at] != *prefix) {
                return Err(word.location.error(
                    format!("the same entries before term {term} as in the log of {node}"),
                    "but they differ, which violates log matching",
                ));
            }
        }
        Ok(())
    }

    fn term(&mut self, line: &mut Line<'_>) -> Result<(), ScriptError> {
        let range = self.setup.term..=TERM_MAX;
        self.setup.term = line.number("a term that is not below that of any entry,", range)?;
        Ok(())
    }

    fn propose(&mut self, line: &mut Line<'_>) -> Result<Command, ScriptError> {
        let name = line.peek();
        let node = self.node(line)?;
        let count = match line.is_at_end() {
            true => 1,
            false => line.number("a number of commands", 1..=ENTRIES_MAX)?,
        };

        self.proposals += count;
        if self.proposals > ENTRIES_MAX {
            let expected = format!("at most {ENTRIES_MAX} proposals in a script");
            return Err(name.location.error(expected, "found more"));
        }
        Ok(Command::Propose { node, count })
    }

    fn deliver(&self, line: &mut Line<'_>) -> Result<Command, ScriptError> {
        if line.is_at_end() {
            return Ok(Command::DeliverAll);
        }
        if !line.accept("until") {
            return self.link(line).map(Command::DeliverOldest);
        }

        let node = self.node(line)?;
        line.keyword("leads", "`leads`")?;
        Ok(Command::DeliverUntilLeads(node))
    }

    fn partition(&self, line: &mut Line<'_>) -> Result<Command, ScriptError> {
        let mut side = vec![self.node(line)?];
        while !line.is_at_end() {
            let name = line.peek();
            let node = self.node(line)?;
            if side.contains(&node) {
                return Err(name.error("a node that is not listed yet"));
            }
            side.push(node);
        }

        if side.len() == self.setup.logs.len() {
            return Err(line.peek().location.error("the nodes of only one side", "found all"));
        }
        Ok(Command::Partition(side))
    }

    fn chapter(&mut self, verb: &Word<'_>, line: &mut Line<'_>) -> Result<Command, ScriptError> {
        self.chapters += 1;
        if self.chapters > CHAPTERS_MAX {
            let expected = format!("at most {CHAPTERS_MAX} chapters");
            return Err(verb.location.error(expected, "found more"));
        }

        let first = line.peek();
        let title = std::mem::take(&mut line.rest).trim().replace('\t', " ");
        if title.is_empty() || title.contains(char::is_control) {
            return Err(first.error("a title without control characters"));
        }
        Ok(Command::Chapter(title))
    }

    fn link(&self, line: &mut Line<'_>) -> Result<Link, ScriptError> {
        let source = self.node(line)?;
        line.accept("->");
        Ok(Link { source, target: self.node(line)? })
    }

    /// A node, as `n2` or `2`.
    fn node(&self, line: &mut Line<'_>) -> Result<NodeId, ScriptError> {
        let word = line.word();
        let nodes = self.setup.logs.len() as u32;
        let digits = word.text.strip_prefix(['n', 'N']).unwrap_or(word.text);
        let node = digits.parse().ok().filter(|number| *number < nodes);
        node.map(NodeId).ok_or_else(|| word.error(format!("a node from n0 to n{}", nodes - 1)))
    }
}

/// The unread part of a line, without its comment.
#[derive(Clone, Copy)]
struct Line<'a> {
    rest: &'a str,
    location: Location,
}

/// A word, which is empty at the end of its line.
struct Word<'a> {
    text: &'a str,
    location: Location,
}

impl<'a> Line<'a> {
    fn new((line, text): (usize, &'a str)) -> Self {
        let rest = text.split('#').next().unwrap_or_default();
        Self { rest, location: Location { line, column: 1 } }
    }

    fn word(&mut self) -> Word<'a> {
        let is_separator = |letter: char| letter.is_whitespace() || matches!(letter, ',' | ':');
        self.take_while(is_separator);
        let location = self.location;
        Word { text: self.take_while(|letter| !is_separator(letter)), location }
    }

    fn take_while(&mut self, is_taken: impl Fn(char) -> bool) -> &'a str {
        let length = self.rest.find(|letter| !is_taken(letter)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        self.location.column += taken.chars().count();
        taken
    }

    fn peek(&self) -> Word<'a> {
        let mut copy = *self;
        copy.word()
    }

    fn is_at_end(&self) -> bool {
        self.peek().text.is_empty()
    }

    /// Reads the next word if it is `keyword`.
    fn accept(&mut self, keyword: &str) -> bool {
        let is_next = self.peek().text.eq_ignore_ascii_case(keyword);
        if is_next {
            self.word();
        }
        is_next
    }

    fn keyword(&mut self, keyword: &str, expected: &str) -> Result<(), ScriptError> {
        if self.accept(keyword) { Ok(()) } else { Err(self.peek().error(expected)) }
    }

    fn number(&mut self, what: &str, range: RangeInclusive<u64>) -> Result<u64, ScriptError> {
        let word = self.word();
        let number = word.text.parse().ok().filter(|number| range.contains(number));
        number
            .ok_or_else(|| word.error(format!("{what} from {} to {}", range.start(), range.end())))
    }

    fn finish(&self) -> Result<(), ScriptError> {
        if self.is_at_end() { Ok(()) } else { Err(self.peek().error("the end of the line")) }
    }
}

impl Word<'_> {
    fn error(&self, expected: impl Into<String>) -> ScriptError {
        let quoted: String = self.text.chars().take(QUOTED_MAX).collect();
        let found = match quoted.is_empty() {
            true => "found the end of the line".to_owned(),
            false => format!("found `{}`", quoted.escape_debug()),
        };
        self.location.error(expected, found)
    }
}
