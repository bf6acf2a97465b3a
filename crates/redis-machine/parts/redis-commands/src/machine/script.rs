//! Script commands: `EVAL`, `EVALSHA` and `SCRIPT`. See `functions` for `FCALL` and `FUNCTION`.
//!
//! Every node executes a script when it applies the script's log entry. A script ends in one of
//! three ways:
//!
//! | outcome | its writes |
//! |---|---|
//! | it returns, or raises an error | are kept, as in Redis |
//! | it exceeds a limit of `budget`, or its growth bound | are rolled back, as is its entry in the script cache |
//! | its flags prevent it from starting | there are none |

mod api;
mod budget;
mod commands;
mod flags;
mod functions;
mod legacy;
mod libraries;
mod registry;
mod reply;
mod store;

use redis_lua::{CHUNK, Chunk, Dialect, Run, Stop, Value, Vm};

use super::history::ClusterVersion;
use super::keyspace::Keyspace;
use super::table::{CommandSpec, NONE, write};
use super::{Args, Done, Error, OUT_OF_MEMORY, SYNTAX, V3, V4, is_keyword, non_negative, number};
use crate::Replies;
use budget::{Budget, Failure};
use commands::Commands;
use flags::Flags;
pub(super) use libraries::Functions;
pub(super) use store::Scripts;
use store::{Script, Sha1, Usage, parse_sha1, sha1};

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("EVAL", -3, NONE, eval).since(V3),
    write("EVALSHA", -3, NONE, eval).since(V3),
    write("EVALSHA_RO", -3, NONE, eval).since(V3),
    write("EVAL_RO", -3, NONE, eval).since(V3),
    write("FCALL", -3, NONE, functions::call).since(V4),
    write("FCALL_RO", -3, NONE, functions::call).since(V4),
    write("FUNCTION", -2, NONE, functions::function).since(V4),
    write("SCRIPT", -2, NONE, script).since(V3),
];

const NO_SCRIPT: Error = "NOSCRIPT No matching script. Please use EVAL.";
const MAY_WRITE: Error = "ERR Can not execute a script with write flag using *_ro command.";

/// `EVAL`, `EVALSHA` and their read-only variants.
fn eval(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (names, values) = split_keys(number(args[2])?, &args[3..])?;
    budget::within(keys, out, |keys, budget, out| {
        let usage = Usage::new(keys, false);
        let (sha1, Script { chunk, mut flags }) = match args[0].starts_with(b"EVALSHA") {
            true => {
                let sha1 = parse_sha1(args[1]).ok_or(NO_SCRIPT)?;
                (sha1, keys.scripts.find(&sha1, usage).ok_or(NO_SCRIPT)?)
            }
            false => load(keys, budget, args[1], usage)?,
        };
        let is_read_only = args[0].ends_with(b"_RO");
        admit(keys, flags, is_read_only)?;
        flags.is_read_only |= is_read_only;
        run(keys, budget, (&sha1, CHUNK), (&chunk, flags), out, |vm, _| {
            for (name, strings) in [("KEYS", names), ("ARGV", values)] {
                let table = string_table(vm, strings)?;
                vm.set_global(name, table);
            }
            vm.run()
        })
    });
    Ok(())
}

const fn dialect(version: ClusterVersion) -> Dialect {
    if version.has_current_lua() { Dialect::Current } else { Dialect::Legacy }
}

/// Compiles a script or a library as this cluster version does.
fn compile_chunk(name: &str, text: &[u8], version: ClusterVersion) -> Result<Chunk, String> {
    let chunk = Chunk::compile(name, text, dialect(version))?;
    let alias = version.has_server_global().then_some("server");
    Ok(chunk.with_alias(alias).with_canonical_nan(version.has_canonical_nan()))
}

/// Splits the keys of a script from its other arguments.
fn split_keys(count: i64, args: Args<'_>) -> Result<(Args<'_>, Args<'_>), Error> {
    let count = non_negative(count).ok_or("ERR Number of keys can't be negative")?;
    args.split_at_checked(count).ok_or("ERR Number of keys can't be greater than number of args")
}

/// Adds a script to the cache. Compilation is charged only if it is new to the replicated cache.
fn load(
    keys: &mut Keyspace,
    budget: &mut Budget,
    text: &[u8],
    usage: Usage,
) -> Result<(Sha1, Script), Failure> {
    let sha1 = sha1(text);
    if let Some(known) = keys.scripts.find(&sha1, usage) {
        return Ok((sha1, known));
    }
    budget.compile(text)?;
    Ok((sha1, keys.scripts.add(&sha1, text, usage)?))
}

/// Rejects a script up front if its flags declare writes that are currently not allowed.
fn admit(keys: &mut Keyspace, flags: Flags, is_read_only: bool) -> Done {
    if !keys.version().admits_scripts_by_flags() || !flags.is_declared || flags.is_read_only {
        return Ok(());
    }
    if keys.scripts.is_memory_full && !flags.allows_oom {
        keys.scripts.lacked_memory = true;
        return Err(OUT_OF_MEMORY);
    }
    if is_read_only { Err(MAY_WRITE) } else { Ok(()) }
}

/// Runs a script or a function, and writes its result. Error replies include `name` and `source`.
/// `body` receives the random seed.
fn run(
    keys: &mut Keyspace,
    budget: &mut Budget,
    (name, source): (&[u8], &'static str),
    (chunk, flags): (&Chunk, Flags),
    out: &mut Replies<'_>,
    body: impl FnOnce(&mut Vm<'_>, u32) -> Run<Value>,
) -> Result<(), Failure> {
    keys.begin_undoable();
    keys.scripts.is_running = true;
    let seed = keys.scripts.seed(keys.entry());
    let bound = keys.growth_bound(out);
    let mut commands = Commands::new(keys, flags, bound);
    let mut vm = Vm::begin(&api::LIBRARY, &mut commands, chunk, budget.allowance());
    vm.place = source;
    vm.seed(seed);

    let begin = out.len();
    let outcome = match body(&mut vm, seed).and_then(|result| reply::write(&mut vm, result, out, 0))
    {
        Err(Stop::Error(error)) => reply::error_text(&mut vm, error).map(|text| {
            let location = format!(", on @{source}:{}.", vm.line());
            out.truncate(begin);
            reply::write_line(
                b'-',
                &[&text, &b" script: "[..], name, location.as_bytes()].concat(),
                out,
            );
        }),
        outcome => outcome,
    };

    let outcome = budget.settle(vm, outcome).inspect_err(|_| out.truncate(begin));
    keys.scripts.is_running = false;
    keys.end_undoable(outcome.is_err());
    outcome
}

/// Builds the Lua table of a script's keys or arguments.
fn string_table(vm: &mut Vm<'_>, strings: Args<'_>) -> Run<Value> {
    let table = vm.new_table()?;
    for (number, word) in (1..).zip(strings) {
        let text = vm.new_text(word)?;
        vm.set(table, Value::Number(f64::from(number)), text)?;
    }
    Ok(Value::Table(table))
}

fn script(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    match args[1..] {
        [word, text] if is_keyword(word, "LOAD") => {
            budget::within(keys, out, |keys, budget, out| {
                let (sha1, _) = load(keys, budget, text, Usage::new(keys, true))?;
                out.bulk(&sha1);
                Ok(())
            })
        }
        [word, ref names @ ..] if is_keyword(word, "EXISTS") && !names.is_empty() => {
            out.array(names.len());
            for name in names {
                out.integer(keys.scripts.text(name).is_some().into());
            }
        }
        [word, ref mode @ ..] if is_keyword(word, "FLUSH") && mode.len() < 2 => {
            if !mode.iter().all(|mode| is_keyword(mode, "SYNC") || is_keyword(mode, "ASYNC")) {
                return Err("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
            }
            keys.scripts.clear();
            out.ok();
        }
        // Scripts run to completion, so none can be running now.
        [word] if is_keyword(word, "KILL") => {
            return Err("NOTBUSY No scripts in execution right now.");
        }
        [word, ..]
            if ["LOAD", "EXISTS", "FLUSH", "KILL"].iter().any(|own| is_keyword(word, own)) =>
        {
            return Err(SYNTAX);
        }
        _ => {
            let word = String::from_utf8_lossy(args[1]);
            out.error(&format!("ERR unknown subcommand '{word:.128}'. Try SCRIPT HELP."));
        }
    }
    Ok(())
}

impl super::Machine {
    /// Whether a call of `EVAL`, `EVALSHA` or `FCALL` names a script with the flag `no-writes`.
    #[doc(hidden)]
    pub fn is_read_only_script(&self, call: Args<'_>) -> bool {
        let (keys, [name, script, ..]) = (&self.keys, call) else {
            return false;
        };
        let of_text = |text: &[u8]| Flags::of_script(text, keys.version()).ok();
        let flags = match () {
            () if is_keyword(name, "EVAL") => of_text(script),
            () if is_keyword(name, "FCALL") => keys
                .functions
                .find(script, keys.version())
                .map(|(_, it)| Flags::declared(&it.flags)),
            () => keys.scripts.text(script).and_then(of_text),
        };
        flags.is_some_and(|flags| flags.is_read_only)
    }
}
