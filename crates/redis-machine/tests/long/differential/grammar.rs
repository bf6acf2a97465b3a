//! Grammar-based generator of random commands.
//!
//! | pattern syntax | generates |
//! |---|---|
//! | `WORD`, `0` | this word, sometimes in lowercase |
//! | `'two words'` | this text |
//! | `name` | an argument of this kind: see [`argument`] |
//! | `[A | b c]` | one of these, or none |
//! | `(A | b c)` | one of these |
//! | `name+`, `(a b)+` | one to four of these |
//! | `#set` | one to three keys, preceded by their count |

use std::collections::VecDeque;

use redis_machine::find_command;
use transport::environment::{Choose, Seeded};

use super::commands::FREQUENT_WRITES;
use super::ours::is_comparable;
use super::reply::Compare;

/// A command with its arguments, or the marker `# a snapshot`, at which the state machine is
/// reloaded from a snapshot.
pub(super) type Call = Vec<Vec<u8>>;

/// The random number generator. Its sequence must not change: the tests' seeds avoid a known
/// difference from Redis 7.0, in the `lag` of a group that is behind the first entry of its stream.
pub(super) struct Random(Seeded);

impl Random {
    pub(super) const fn new(seed: u64) -> Self {
        Self(Seeded::new(seed))
    }

    fn below(&mut self, end: usize) -> usize {
        // Recover the raw 64-bit output, because `choose(end)` would yield a different sequence.
        let raw = self.0.choose(u64::MAX) + 1;
        (raw % end as u64) as usize
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn pick<'a, T: ?Sized>(&mut self, from: &[&'a T]) -> &'a T {
        from[self.below(from.len())]
    }
}

enum Part {
    Word(String),
    Kind(String),
    Keys(String),
    /// One of several alternatives. If the flag is `true`, the choice is optional.
    Choice(Vec<Vec<Self>>, bool),
    Many(Box<Self>),
}

struct Pattern {
    parts: Vec<Part>,
    text: &'static str,
    compare: Compare,
}

pub(super) struct Grammar {
    patterns: Vec<Pattern>,
}

/// The value types. Each has its own keys, which commands for other types occasionally use too.
const TYPES: [&str; 7] = ["string", "list", "hash", "set", "zset", "stream", "geo"];

impl Grammar {
    pub(super) fn new(patterns: &'static [(&'static str, Compare)]) -> Self {
        let parse = |&(text, compare): &(&'static str, Compare)| {
            let parts = alternatives(&mut tokens(text)).remove(0);
            Pattern { parts, text, compare }
        };
        let is_known = |pattern: &Pattern| find_command(pattern.name().as_bytes()).is_some();
        Self { patterns: patterns.iter().map(parse).filter(is_known).collect() }
    }

    pub(super) fn has_pattern(&self, name: &str) -> bool {
        self.patterns.iter().any(|pattern| pattern.name() == name)
    }

    /// Generates calls that focus on one or two value types, so that their keys are populated.
    pub(super) fn sequence(&self, len: usize, random: &mut Random) -> Vec<Call> {
        let types = [random.pick(&TYPES), random.pick(&TYPES)];
        let is_relevant = |pattern: &&Pattern| {
            let is_of = |name: &&str| pattern.has_keys_of(name);
            types.iter().any(is_of) || !TYPES.iter().any(is_of)
        };
        let patterns: Vec<&Pattern> = self.patterns.iter().filter(is_relevant).collect();
        let is_filling = |pattern: &&&Pattern| FREQUENT_WRITES.contains(&pattern.name());
        let filling: Vec<&Pattern> = patterns.iter().filter(is_filling).copied().collect();

        let mut calls = Vec::new();
        while calls.len() < len {
            let draw = |calls: &mut Vec<Call>, random: &mut Random, is_queued: bool| {
                let is_filling = random.below(10) < 3;
                let pattern = random.pick(if is_filling { &filling } else { &patterns });
                if pattern.is_blocking() && !is_queued {
                    calls.push(vec![b"MULTI".to_vec()]);
                    pattern.draw(calls, random);
                    calls.push(vec![b"EXEC".to_vec()]);
                } else {
                    pattern.draw(calls, random);
                }
            };

            if random.one_in(40) {
                calls.push(vec![b"# a snapshot".to_vec()]);
            }
            if !random.one_in(25) {
                draw(&mut calls, random, false);
                continue;
            }

            // Occasionally generate a transaction, half of the time with `WATCH`.
            if random.one_in(2) {
                let keys = (0..=random.below(2)).map(|_| argument("key", random));
                calls.push([b"WATCH".to_vec()].into_iter().chain(keys).collect());
                (0..random.below(4)).for_each(|_| draw(&mut calls, random, false));
            }
            calls.push(vec![b"MULTI".to_vec()]);
            (0..random.below(4)).for_each(|_| draw(&mut calls, random, true));
            calls.push(vec![b"EXEC".to_vec()]);
        }
        calls
    }
}

impl Pattern {
    fn name(&self) -> &'static str {
        self.text.split(' ').next().unwrap()
    }

    fn is_blocking(&self) -> bool {
        is_blocking(self.name().as_bytes())
    }

    /// Whether the pattern takes a key of this value type.
    fn has_keys_of(&self, name: &str) -> bool {
        let mut words = self.text.split(|character: char| !character.is_ascii_alphabetic());
        words.any(|word| word == name || name == "zset" && word == "lex")
    }

    fn draw(&self, calls: &mut Vec<Call>, random: &mut Random) {
        // Flush rarely, because an empty store exercises little code.
        if self.name().starts_with("FLUSH") && !random.one_in(5) {
            return;
        }

        let mut call = Vec::new();
        self.parts.iter().for_each(|part| part.draw(&mut call, random));
        // Do not mutate scans, whose cursor may have a sign in Redis, or `lex`, whose scores must
        // stay equal.
        if random.one_in(20)
            && !self.is_blocking()
            && !self.text.contains(" lex ")
            && !self.name().ends_with("SCAN")
        {
            mutate(&mut call, random);
        }
        if !is_comparable(&call) {
            return;
        }

        let key = call.get(1).cloned();
        calls.push(call);
        // After a random removal the two servers hold different elements, so delete the key.
        if let Compare::Removed(_) = self.compare {
            calls.push([b"DEL".to_vec()].into_iter().chain(key).collect());
        }
    }
}

fn is_blocking(name: &[u8]) -> bool {
    ["BL", "BR", "BZ"]
        .iter()
        .any(|start| name.get(..2).is_some_and(|name| name.eq_ignore_ascii_case(start.as_bytes())))
}

/// Whether a sequence has a blocking command outside a transaction.
pub(super) fn can_block(calls: &[Call]) -> bool {
    let mut is_queued = false;
    calls.iter().any(|call| {
        match &call[0][..] {
            b"MULTI" => is_queued = true,
            b"EXEC" => is_queued = false,
            _ => {}
        }
        !is_queued && is_blocking(&call[0])
    })
}

/// Removes, adds or replaces one argument.
fn mutate(call: &mut Call, random: &mut Random) {
    let unusual = argument("odd", random);
    let at = 1 + random.below(call.len());
    match random.below(4) {
        0 if at < call.len() => drop(call.remove(at)),
        1 => call.push(unusual),
        2 => call.insert(at, unusual),
        _ if at < call.len() => call[at] = unusual,
        _ => {}
    }
}

impl Part {
    fn draw(&self, call: &mut Call, random: &mut Random) {
        match self {
            Self::Word(word) if random.one_in(8) && !word.contains(' ') => {
                call.push(word.to_lowercase().into_bytes())
            }
            Self::Word(word) => call.push(word.clone().into_bytes()),
            Self::Kind(kind) => call.push(argument(kind, random)),
            Self::Keys(kind) => {
                let count = 1 + random.below(3);
                call.push(count.to_string().into_bytes());
                call.extend((0..count).map(|_| argument(kind, random)));
            }
            Self::Choice(parts, is_optional) => {
                if !is_optional || random.one_in(3) {
                    let parts = &parts[random.below(parts.len())];
                    parts.iter().for_each(|part| part.draw(call, random));
                }
            }
            Self::Many(part) => (0..=random.below(4)).for_each(|_| part.draw(call, random)),
        }
    }
}

fn tokens(text: &str) -> VecDeque<String> {
    let mut tokens = VecDeque::new();
    for (at, part) in text.split('\'').enumerate() {
        if at % 2 == 1 {
            tokens.push_back(format!("'{part}"));
            continue;
        }
        let mut part = part.to_owned();
        for sign in ["[", "]", "(", ")", "|", "+"] {
            part = part.replace(sign, &format!(" {sign} "));
        }
        tokens.extend(part.split_whitespace().map(str::to_owned));
    }
    tokens
}

fn alternatives(tokens: &mut VecDeque<String>) -> Vec<Vec<Part>> {
    let mut all = vec![Vec::new()];
    while let Some(token) = tokens.pop_front() {
        let last = all.len() - 1;
        let part = match &token[..] {
            "]" | ")" => break,
            "|" => {
                all.push(Vec::new());
                continue;
            }
            "[" => Part::Choice(alternatives(tokens), true),
            "(" => Part::Choice(alternatives(tokens), false),
            "+" => Part::Many(Box::new(all[last].pop().unwrap())),
            word => match word.split_at(1) {
                ("'", text) => Part::Word(text.to_owned()),
                ("#", kind) => Part::Keys(kind.to_owned()),
                (first, _) if first.starts_with(|first: char| first.is_ascii_lowercase()) => {
                    Part::Kind(token)
                }
                _ => Part::Word(token),
            },
        };
        all[last].push(part);
    }
    all
}

/// Unusual arguments. Small positive integers are excluded: as TTLs, they would expire at different
/// moments on the two servers.
const UNUSUAL: [&[u8]; 14] = [
    b"",
    b"x",
    b"0",
    b"-1",
    b"+1",
    b" 1",
    b"01",
    b"1.5",
    b"nan",
    b"NX",
    b"COUNT",
    b"9223372036854775807",
    b"-9223372036854775808",
    b"99999999999999999999",
];

const MEMBERS: [&[u8]; 14] = [
    b"a",
    b"b",
    b"c",
    b"d",
    b"e",
    b"f",
    b"ab",
    b"abc",
    b"A",
    b"",
    b"10",
    b"-5",
    b"7.5",
    b"\xff\0\r\n",
];

const SCORES: [&[u8]; 18] = [
    b"0",
    b"1",
    b"2",
    b"3",
    b"-1",
    b"10",
    b"1.5",
    b"-0.5",
    b"0.1",
    b"1e3",
    b"1e17",
    b"1e-7",
    b"inf",
    b"-inf",
    b"-0",
    b"+2",
    b"12345678901234567890",
    b"2.98023223876953125e-8",
];

/// Generates an argument of the given kind.
fn argument(kind: &str, random: &mut Random) -> Vec<u8> {
    // Beyond 64 bytes, Redis switches from listpacks to other encodings.
    let is_long = random.one_in(30);
    let long = |text: &[u8]| if is_long { text.repeat(70) } else { text.to_vec() };
    match kind {
        "key" => {
            let kind = random.pick(&TYPES);
            argument(kind, random)
        }
        kind if TYPES.contains(&kind) => {
            let kind = if random.one_in(20) { random.pick(&TYPES) } else { kind };
            format!("{kind}{}", 1 + random.below(2)).into_bytes()
        }
        // Lexicographic ranges are defined only if all scores are equal.
        "lex" => b"lex".to_vec(),
        "hll" => format!("hll{}", 1 + random.below(2)).into_bytes(),
        "word" => random.below(100_000).to_string().into_bytes(),
        "group" => random.pick(&["g", "h"]).into(),
        "consumer" => random.pick(&["one", "two", "a"]).into(),
        "id" | "newid" | "edge" if random.one_in(40) => random.pick(&UNUSUAL).to_vec(),
        "id" => format!("{}-{}", random.pick(&["3", "3", "1"]), random.below(12)).into_bytes(),
        // Most of these IDs are greater than the stream's last ID.
        "newid" => random.pick(&["3-*", "3-*", "3-*", "2-*", "3-7", "3-40", "1-1"]).into(),
        "edge" => match random.below(6) {
            0 => b"+".to_vec(),
            1 | 2 => b"-".to_vec(),
            3 => [&b"("[..], &argument("id", random)].concat(),
            4 => b"3".to_vec(),
            _ => argument("id", random),
        },
        "idle" => random.pick(&["0", "0", "10000000", "-1"]).into(),
        "east" if random.one_in(8) => random.pick(&["-179.9", "180", "181", "x"]).into(),
        "east" => format!("{}.{}", random.pick(&["13", "14", "-2"]), random.below(10_000)).into(),
        // Avoid points at equal distances, whose order is unspecified.
        "north" if random.one_in(20) => random.pick(&["90", "x"]).into(),
        "north" => {
            format!("{}.{}", random.pick(&["38", "37", "0", "-84"]), random.below(1_000_000)).into()
        }
        "radius" => random.pick(&["0", "1", "100", "200.5", "3000", "20000", "-1"]).into(),
        "unit" => random.pick(&["m", "km", "km", "mi", "ft"]).into(),
        "odd" => random.pick(&UNUSUAL).to_vec(),
        "text" if random.one_in(3) => random.pick(&SCORES).to_vec(),
        "text" | "member" => long(random.pick(&MEMBERS)),
        "int" => number(-3, 1, &UNUSUAL, random),
        "count" => number(0, 1, &UNUSUAL, random),
        "score" | "float" if random.one_in(20) => random.pick(&UNUSUAL).to_vec(),
        "score" | "float" => random.pick(&SCORES).to_vec(),
        "bits" => {
            let sign = random.pick(&["u", "i"]);
            format!("{sign}{}", random.pick(&["1", "4", "8", "13", "63", "64", "0"])).into_bytes()
        }
        "offset" if random.one_in(4) => format!("#{}", random.below(5)).into_bytes(),
        "offset" => number(0, 2, &UNUSUAL, random),
        "bound" => match random.below(6) {
            0 => b"-inf".to_vec(),
            1 => b"+inf".to_vec(),
            2 => [&b"("[..], random.pick(&SCORES)].concat(),
            _ => argument("score", random),
        },
        "lexbound" => match random.below(12) {
            0 | 1 => b"-".to_vec(),
            2 | 3 => b"+".to_vec(),
            4 => random.pick(&UNUSUAL).to_vec(),
            at => [if at % 2 == 0 { &b"["[..] } else { b"(" }, random.pick(&MEMBERS)].concat(),
        },
        // Durations and dates are far away, so that nothing depends on the speed of this test.
        "seconds" => number(1_000, 8, &TIME_BOUNDARIES, random),
        "ms" => number(1_000_000, 11, &TIME_BOUNDARIES, random),
        "date" => number(5_000_000_000, 8, &TIME_BOUNDARIES, random),
        "datems" => number(5_000_000_000_000, 11, &TIME_BOUNDARIES, random),
        "pattern" => random.pick(&PATTERNS).to_vec(),
        "type" => random.pick(&TYPES).as_bytes().to_vec(),
        _ => panic!("unknown argument kind `{kind}`"),
    }
}

/// Returns `min` plus an offset of up to `digits` digits, or occasionally one of `unusual`.
fn number(min: i64, digits: usize, unusual: &[&[u8]], random: &mut Random) -> Vec<u8> {
    if random.one_in(10) {
        return random.pick(unusual).to_vec();
    }
    let spread = 10_usize.pow(1 + random.below(digits) as u32);
    (min + random.below(spread) as i64).to_string().into_bytes()
}

const PATTERNS: [&[u8]; 9] = [b"*", b"*1", b"[a-c]*", b"s*", b"?", b"[^a]", b"\\a", b"", b"{a,b}*"];

/// Boundary values for times.
const TIME_BOUNDARIES: [&[u8]; 7] = [
    b"0",
    b"-1",
    b"x",
    b"9223372036854775807",
    b"9223372036854775",
    b"9223372036854774000",
    b"-9223372036854775808",
];

/// Formats a call as a line for `redis-cli`.
pub(super) fn line(call: &Call) -> String {
    if super::is_snapshot(call) {
        return String::from_utf8_lossy(&call[0]).into_owned();
    }
    let is_plain = |byte: &u8| byte.is_ascii_graphic() && !b"\"'\\".contains(byte);
    let word = |word: &Vec<u8>| match word.iter().all(is_plain) && !word.is_empty() {
        true => String::from_utf8_lossy(word).into_owned(),
        false => format!("\"{}\"", word.escape_ascii().to_string().replace("\\'", "'")),
    };
    call.iter().map(word).collect::<Vec<_>>().join(" ")
}
