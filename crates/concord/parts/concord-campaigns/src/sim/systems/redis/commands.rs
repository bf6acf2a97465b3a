//! Random command generator. It draws from the whole command table, so new commands are covered
//! automatically.
//!
//! The table gives the number of arguments and the positions of the keys. The other arguments are
//! small integers, which serve as members, scores, counts and indexes alike. [`TEMPLATES`] adds the
//! keywords that random arguments would never produce.

use std::sync::LazyLock;

use raft_core::Index;
use redis_machine::{Access, Calls, Command, CommandSpec, Machine, commands};
use simulator::Mix;
use transport::environment::Choose;

use super::features::{COMMAND_BYTES_MAX, Features};
use super::keys::Key;

/// A command with its arguments.
pub(super) type Call = Vec<String>;

/// For each value type: its two keys, and a command that populates a key.
pub(super) const TYPES: [([&str; 2], &str); 7] = [
    (["text1", "text2"], "SET K V"),
    (["list1", "list2"], "RPUSH K N"),
    (["zset1", "zset2"], "ZADD K N N"),
    (["stream1", "stream2"], "XADD K * N N"),
    (["hash1", "hash2"], "HSET K N N"),
    (["set1", "set2"], "SADD K N"),
    (["hll1", "hll2"], "PFADD K N"),
];
pub(super) const LOCKS: [&str; 2] = ["lock1", "lock2"];

/// Command templates. `K` is a key, `N` a small integer, `V` a value, `T` milliseconds, `W` a Unix
/// time, and `A|B` a random alternative.
const TEMPLATES: &[&str] = &[
    "APPEND K V",
    "BITFIELD K SET|INCRBY u8|i5 N N",
    "BITOP AND|OR|XOR K K K",
    "BLMOVE K K LEFT|RIGHT LEFT|RIGHT 0",
    "BLMPOP 0 2 K K LEFT|RIGHT COUNT N",
    "BLPOP K K 0",
    "BRPOP K K 0",
    "BZMPOP 0 2 K K MIN|MAX COUNT N",
    "BZPOPMIN K K 0",
    "COPY K K REPLACE",
    "GEORADIUS K N N 500 km",
    "GEORADIUSBYMEMBER K N 500 km",
    "GEORADIUSBYMEMBER_RO K N 500 km",
    "GEORADIUS_RO K N N 500 km",
    "GEOSEARCH K FROMLONLAT N N BYRADIUS 500 km",
    "GEOSEARCHSTORE K K FROMLONLAT N N BYBOX 900 900 km",
    "GETEX K PERSIST",
    "GETEX K PX T",
    "KEYS *",
    "LINSERT K BEFORE|AFTER N N",
    "LMOVE K K LEFT|RIGHT LEFT|RIGHT",
    "LMPOP 2 K K LEFT|RIGHT",
    "MEMORY USAGE K",
    "OBJECT ENCODING|REVISION K",
    "PEXPIRE K T",
    "PEXPIRE K T NX|XX|GT|LT",
    "PEXPIREAT K W",
    "PSETEX K T V",
    "SET K V NX|XX|GET|KEEPTTL",
    "SET K V PX T",
    "SET K V PXAT W",
    "SETBIT K N|9999 0|1",
    "SINTERCARD 2 K K",
    "SORT K ALPHA STORE K",
    "XACK K g N",
    "XADD K MAXLEN N * N N",
    "XAUTOCLAIM K g N 0|T 0",
    "XCLAIM K g N 0 N FORCE",
    "XGROUP CREATE K g 0|$ MKSTREAM",
    "XGROUP CREATECONSUMER|DELCONSUMER|SETID K g N",
    "XGROUP DESTROY K g",
    "XINFO STREAM|GROUPS K",
    "XPENDING K g - + N",
    "XRANGE K - +",
    "XREAD STREAMS K 0",
    "XREADGROUP GROUP g N COUNT N STREAMS K >|0",
    "XSETID K 99999999999999",
    "XTRIM K MAXLEN N",
    "ZDIFF 2 K K",
    "ZDIFFSTORE K 2 K K",
    "ZINTER 2 K K",
    "ZINTERCARD 2 K K",
    "ZINTERSTORE K 2 K K",
    "ZLEXCOUNT K - +",
    "ZMPOP 2 K K MIN|MAX",
    "ZRANGEBYLEX K - +",
    "ZREMRANGEBYLEX K - [2",
    "ZREVRANGEBYLEX K + -",
    "ZUNION 2 K K",
    "ZUNIONSTORE K 2 K K",
];

/// Blocking commands, and the type of their keys. `?` stands for the timeout.
const BLOCKING: [(&str, usize); 9] = [
    ("BLPOP K ?", 1),
    ("BLPOP K K ?", 1),
    ("BRPOP K K ?", 1),
    ("BLMPOP ? 2 K K LEFT|RIGHT COUNT N", 1),
    ("BLMOVE K K LEFT RIGHT ?", 1),
    ("BZPOPMIN K K ?", 2),
    ("BZMPOP ? 1 K MIN|MAX COUNT N", 2),
    ("XREAD BLOCK ? STREAMS K $", 3),
    ("XREADGROUP GROUP g N COUNT N BLOCK ? STREAMS K >", 3),
];

/// Commands that move or copy a key of any type, so that they interact with its active feature.
const MOVES: [&str; 4] = ["RENAME K K", "RENAME K K", "RENAMENX K K", "COPY K K REPLACE"];

/// The step budget of a script. Generated scripts exceed it by up to a third.
pub(super) const SCRIPT_STEPS: u64 = 3_000;

/// A script that calls a command, and then loops as often as its first argument says.
pub(super) const SCRIPT: &str =
    "local r = redis.pcall(unpack(ARGV, 2)) for i = 1, ARGV[1] + 0 do end return r";
const LIBRARY: &str = "#!lua name=lib\nredis.register_function('f', function(_, a) \
                       local r = redis.pcall(unpack(a, 2)) for i = 1, a[1] + 0 do end return r end)";
pub(super) const RELEASE: &str =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end";

/// A command template, with a bit mask of the value types that it accepts.
struct CommandTemplate {
    spec: &'static CommandSpec,
    template: String,
    types: u8,
}

impl CommandTemplate {
    /// The relative frequency. Writes drive the state, and those that move values between keys
    /// interact with the most features.
    fn weight(&self) -> usize {
        let keys = self.template.split(' ').filter(|word| *word == "K").count();
        match self.spec.access() {
            Access::Write if keys > 1 && self.types.count_ones() > 1 => 6,
            Access::Write => 2,
            _ => 1,
        }
    }
}

/// All commands of the state machine, except those that run Lua.
static COMMAND_TEMPLATES: LazyLock<Vec<CommandTemplate>> = LazyLock::new(|| {
    let mut sample = Machine::newest();
    for (keys, fill) in TYPES {
        apply(&mut sample, &fixed(fill, keys[0]));
    }

    let is_lua =
        |name: &str| ["EVAL", "FCALL", "FUNCTION", "SCRIPT"].iter().any(|it| name.starts_with(it));
    let mut candidates = Vec::new();
    for spec in commands().iter().filter(|it| it.access() != Access::Connection && !is_lua(it.name))
    {
        let templates =
            TEMPLATES.iter().filter(|template| template.split(' ').next() == Some(spec.name));
        for template in
            templates.map(|&template| template.to_owned()).chain([minimal_template(spec)])
        {
            let accepts = |(keys, _): &([&str; 2], &str)| {
                !apply(&mut sample.clone(), &fixed(&template, keys[0])).starts_with(b"-WRONGTYPE")
            };
            let types = TYPES.iter().rev().fold(0, |bits, it| bits << 1 | u8::from(accepts(it)));
            candidates.push(CommandTemplate { spec, template, types });
        }
    }
    candidates
});

/// The shortest call that the table allows.
fn minimal_template(spec: &CommandSpec) -> String {
    let len = spec.arity.unsigned_abs() as i8;
    let (first, last, step) = spec.keys;
    let last = if last < 0 { len + last } else { last };
    let is_key = |at: i8| first > 0 && (first..=last).contains(&at) && (at - first) % step == 0;
    let words = (1..len).map(|at| if is_key(at) { "K" } else { "N" });
    [spec.name].into_iter().chain(words).collect::<Vec<_>>().join(" ")
}

/// Instantiates a template deterministically.
fn fixed(template: &str, key: &str) -> Call {
    let word = |word: &str| match word.split('|').next() {
        Some("K") => key.to_owned(),
        Some("N" | "V" | "T" | "W") => "1".to_owned(),
        word => word.unwrap_or_default().to_owned(),
    };
    template.split(' ').map(word).collect()
}

fn apply(machine: &mut Machine, call: &Call) -> Vec<u8> {
    let (command, mut reply) = (Command { time_ms: 1, calls: calls([call]) }, Vec::new());
    machine.apply(Index(machine.applied().0 + 1), &command, Some(&mut reply));
    reply
}

pub(super) fn calls<'a>(calls: impl IntoIterator<Item = &'a Call>) -> Calls {
    let words = |call: &'a Call| call.iter().map(String::as_str).collect();
    let calls: Vec<Vec<&str>> = calls.into_iter().map(words).collect();
    Calls::new(calls.iter().map(Vec::as_slice))
}

pub(super) fn call(words: &[&str]) -> Call {
    words.iter().map(|&word| word.to_owned()).collect()
}

/// Draws the commands of one run.
pub(super) struct Generator {
    features: Features,
    types: Vec<usize>,
    /// The templates that accept the run's value types. Some are listed several times.
    candidates: Vec<&'static CommandTemplate>,
    /// The mix of `candidates` in commands that may write.
    mix: Mix,
    /// The key that the next request uses, if its type fits the command.
    pub(super) favoured: Option<Key>,
    /// The cluster's wall clock, for deadlines that are Unix times.
    pub(super) wall_ms: u64,
    /// Whether [`SCRIPT_STEPS`] is in force. Exceeding a larger budget would take too long for a
    /// campaign.
    pub(super) has_budget: bool,
}

impl Generator {
    pub(super) fn new(features: &Features) -> Self {
        let mut types: Vec<usize> =
            (0..TYPES.len()).filter(|at| features.types_left_out >> at & 1 == 0).collect();
        if types.is_empty() || features.blocking && !types.iter().any(|it| (1..=3).contains(it)) {
            types.push(1);
        }

        let is_used = |candidate: &&CommandTemplate| {
            let sets_deadline =
                ["EXPIRE", "SETEX", " PX"].iter().any(|it| candidate.template.contains(it));
            types.iter().any(|at| candidate.types >> at & 1 == 1)
                && (features.expiry || !sets_deadline)
        };
        let candidates = COMMAND_TEMPLATES.iter().filter(is_used);
        let candidates = candidates
            .flat_map(|candidate| std::iter::repeat_n(candidate, candidate.weight()))
            .collect();

        let mix = Mix::default();
        Self {
            features: features.clone(),
            types,
            candidates,
            mix,
            favoured: None,
            wall_ms: 0,
            has_budget: false,
        }
    }

    /// Selects the run's favoured commands, so that some runs apply a rare command to a rare state.
    pub(super) fn favour(&mut self, choices: &mut impl Choose) {
        self.mix = Mix::favoured(choices, self.candidates.len());
    }

    /// The type of the favoured key, or else a random type of this run.
    fn kind(&self, choices: &mut impl Choose) -> usize {
        self.favoured.and_then(Key::kind).unwrap_or_else(|| *any(&self.types, choices))
    }

    fn fill(&self, template: &str, kind: usize, choices: &mut impl Choose) -> Call {
        // Alternate between the two keys of the type, so that the favoured key can be either the
        // source or the target.
        let favoured = self.favoured.filter(|key| key.kind() == Some(kind));
        let mut favoured = favoured.map(|key| {
            let keys_len = template.split(' ').filter(|word| *word == "K").count();
            let first = key.0 + choices.choose(keys_len.max(1) as u64) as usize;
            TYPES[kind].0.iter().cycle().skip(first)
        });

        let words = template.split(' ').map(|word| {
            let options: Vec<&str> = word.split('|').collect();
            match *any(&options, choices) {
                "K" => {
                    let key = favoured.as_mut().and_then(Iterator::next);
                    (*key.unwrap_or_else(|| any(&TYPES[kind].0, choices))).to_owned()
                }
                "V" if choices.choose(2) == 1 => {
                    let upper =
                        if self.features.large_values { COMMAND_BYTES_MAX + 200 } else { 1_500 };
                    "v".repeat(upper - choices.choose(500) as usize)
                }
                "N" | "V" => choices.choose(5).to_string(),
                "T" => duration_ms(choices).to_string(),
                "W" => (self.wall_ms + duration_ms(choices)).to_string(),
                word => word.to_owned(),
            }
        });
        words.collect()
    }

    /// A command that runs no Lua.
    pub(super) fn plain(&self, choices: &mut impl Choose) -> Call {
        let kind = self.kind(choices);
        let template = match choices.choose(if self.favoured.is_some() { 20 } else { 16 }) {
            0..=3 => TYPES[kind].1,
            4 | 5 if self.features.expiry => *any(&["PEXPIRE K T", "PERSIST K"], choices),
            6 | 9 if self.features.messages => "PUBLISH N N",
            7 if kind == 3 => "XGROUP CREATE K g 0 MKSTREAM",
            7 => "DEL K",
            8 if kind == 0 => "APPEND K N",
            8 if kind == 3 => "XREADGROUP GROUP g N COUNT N STREAMS K >",
            10 if kind == 3 => "XTRIM K MAXLEN N",
            16 | 17 => *any(&MOVES, choices),
            // The key often expires while the other feature is still active.
            18 | 19 if self.features.expiry => "PEXPIRE K 2|20|T|T",
            _ => {
                let candidate = self.candidates[self.mix.draw(choices, self.candidates.len())];
                let own = self.types.iter().copied().filter(|at| candidate.types >> at & 1 == 1);
                // Occasionally use a key of the wrong type.
                let is_wrong = choices.choose(16) == 15;
                let keeps_type = is_wrong || candidate.types >> kind & 1 == 1;
                let kind = if keeps_type { kind } else { *any(&own.collect::<Vec<_>>(), choices) };
                return self.fill(&candidate.template, kind, choices);
            }
        };
        self.fill(template, kind, choices)
    }

    /// A command that only reads.
    pub(super) fn read(&self, choices: &mut impl Choose) -> Call {
        let kind = self.kind(choices);
        let fits = |candidate: &&&CommandTemplate| {
            candidate.spec.access() == Access::Read && candidate.types >> kind & 1 == 1
        };
        let candidates: Vec<_> = self.candidates.iter().filter(fits).collect();
        let template = match choices.choose(2) {
            0 => "OBJECT REVISION K",
            _ => &any(&candidates, choices).template,
        };
        self.fill(template, kind, choices)
    }

    /// Any command of a pipeline or a transaction.
    pub(super) fn command(&self, choices: &mut impl Choose) -> Call {
        match choices.choose(12) {
            8 if self.features.expiry => self.lease(choices),
            9.. if self.features.scripts => self.script(choices),
            _ => self.plain(choices),
        }
    }

    fn lease(&self, choices: &mut impl Choose) -> Call {
        let (lock, owner) = (*any(&LOCKS, choices), choices.choose(3).to_string());
        match choices.choose(4) {
            3 if self.features.scripts => call(&["EVAL", RELEASE, "1", lock, &owner]),
            _ => call(&["SET", lock, &owner, "NX", "PX", &(4 * duration_ms(choices)).to_string()]),
        }
    }

    fn script(&self, choices: &mut impl Choose) -> Call {
        let head = match choices.choose(16) {
            0..=9 => ["EVAL", SCRIPT, "0"],
            10..=12 => ["FCALL", "f", "0"],
            13 => return call(&["FUNCTION", "LOAD", "REPLACE", LIBRARY]),
            14 => return call(&["SCRIPT", "LOAD", RELEASE]),
            _ => return call(&[*any(&["SCRIPT", "FUNCTION"], choices), "FLUSH"]),
        };

        // Close to the budget, a small difference in costs decides whether a script is rejected.
        let count = match choices.choose(3) {
            _ if !self.has_budget => 0,
            0 => choices.choose(SCRIPT_STEPS * 4 / 3),
            _ => SCRIPT_STEPS - 500 - choices.choose(400),
        };
        [call(&head), vec![count.to_string()], self.plain(choices)].concat()
    }

    /// A blocking command. The state machine ignores its timeout argument, so that argument carries
    /// the request's `tag`.
    pub(super) fn blocking(&self, tag: &str, choices: &mut impl Choose) -> Call {
        let mut templates: Vec<_> =
            BLOCKING.iter().filter(|it| self.types.contains(&it.1)).collect();
        let favoured = self.favoured.and_then(Key::kind);
        if templates.iter().any(|(_, kind)| Some(*kind) == favoured) {
            templates.retain(|(_, kind)| Some(*kind) == favoured);
        }
        let (template, kind) = **any(&templates, choices);
        self.fill(&template.replace('?', tag), kind, choices)
    }

    pub(super) fn key(&self, choices: &mut impl Choose) -> &'static str {
        if let Some(key) = self.favoured.filter(|_| choices.choose(4) < 3) {
            return key.name();
        }
        if self.features.expiry && choices.choose(6) == 5 {
            return LOCKS[choices.choose(2) as usize];
        }
        TYPES[*any(&self.types, choices)].0[choices.choose(2) as usize]
    }
}

fn duration_ms(choices: &mut impl Choose) -> u64 {
    let upper = *any(&[3_000, 300, 40_000], choices);
    1 + choices.choose(upper)
}

pub(super) fn any<'a, T>(options: &'a [T], choices: &mut impl Choose) -> &'a T {
    &options[choices.choose(options.len() as u64) as usize]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use transport::environment::Seeded;

    use super::*;

    #[test]
    fn generator_covers_every_command() {
        let generator = Generator::new(&Features { expiry: true, ..Features::default() });
        let mut uncovered: BTreeSet<&str> =
            COMMAND_TEMPLATES.iter().map(|candidate| candidate.spec.name).collect();
        assert!(uncovered.len() > 150);

        let (mut machine, mut choices) = (Machine::newest(), Seeded::new(1));
        for _ in 0..20_000 {
            let call = generator.plain(&mut choices);
            if !apply(&mut machine, &call).starts_with(b"-") {
                uncovered.remove(call[0].as_str());
            }
        }

        // Random arguments never form a valid `RESTORE` payload.
        assert_eq!(uncovered, BTreeSet::from(["RESTORE"]), "these need an entry in `TEMPLATES`");
    }
}
