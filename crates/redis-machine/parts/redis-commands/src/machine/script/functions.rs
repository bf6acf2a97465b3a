//! `FUNCTION` and `FCALL`.
//!
//! A library is a script that registers functions. Each call starts from the library's freshly
//! loaded state, so variables do not persist between calls. Each call is also charged for loading
//! the library, whether or not this node has its heap cached.

use std::sync::Arc;

use redis_lua::{Function, Host, Registry, Run, Stop, Vm};

use super::super::history::ClusterVersion;
use super::super::keyspace::Keyspace;
use super::super::{Args, Done, SYNTAX, dump, glob, is_keyword, number};
use super::budget::{self, Budget, Failure, Limit};
use super::flags::{self, Flags};
use super::libraries::{Functions, Library, SOURCE_NAME};
use super::registry::{self, INVALID_NAME, NO_COMMANDS, is_name};
use super::store::TEXT_MAX;
use super::{MAY_WRITE, api, reply};
use crate::Replies;

/// The order in which Redis lists flags.
const LISTED_FLAGS: [&str; 5] =
    ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];

/// Parses the library name from the shebang line: `#!lua name=shop`.
fn name(text: &[u8], version: ClusterVersion) -> Result<Box<str>, String> {
    let line = text.strip_prefix(b"#!").ok_or("ERR Missing library metadata")?;
    let end = line.iter().position(|&byte| byte == b'\n').ok_or("ERR Invalid library metadata")?;
    let words = flags::words(&line[..end], version).ok_or("ERR Invalid library metadata")?;
    let mut words = words.iter().map(String::as_str);
    let engine = words.next().unwrap_or_default();
    if !engine.eq_ignore_ascii_case("lua") {
        return Err(format!("ERR Engine '{engine}' not found"));
    }
    let mut name = None;
    for word in words {
        match word.split_once('=') {
            Some((key, _)) if key.eq_ignore_ascii_case("name") && name.is_some() => {
                return Err(
                    "ERR Invalid metadata value, name argument was given multiple times".into()
                );
            }
            Some((key, value)) if key.eq_ignore_ascii_case("name") => name = Some(value),
            _ => return Err(format!("ERR Invalid metadata value given: {word}")),
        }
    }
    let name = name.ok_or("ERR Library name was not given")?;
    if is_name(name) { Ok(name.into()) } else { Err(INVALID_NAME.into()) }
}

/// The host used while a library is being loaded. It rejects all commands.
struct Loading;

impl Host for Loading {
    fn call(
        &mut self,
        _: &mut [&[u8]],
        _: &mut Vec<u8>,
        _: u8,
        _: u64,
    ) -> Result<u64, &'static str> {
        Err(NO_COMMANDS)
    }
}

/// Compiles a library, and runs it to collect the functions that it registers.
fn compile(
    version: ClusterVersion,
    budget: &mut Budget,
    text: &[u8],
) -> Result<(Box<str>, Library), Failure> {
    let name = name(text, version)?;
    if text.len() > TEXT_MAX {
        let error = format!("ERR the library has {} bytes, and may have {TEXT_MAX}", text.len());
        return Err(Failure::Limit(Limit::Size(error)));
    }

    let before = budget.left;
    budget.compile(text)?;
    let chunk = super::compile_chunk(SOURCE_NAME, text, version).map_err(|error| {
        if !version.charges_failed_compilation() {
            budget.left = before;
        }
        format!("ERR Error compiling function: {error}")
    })?;

    let mut host = Loading;
    let mut vm = Vm::begin(&api::LIBRARY, &mut host, &chunk, budget.allowance());
    vm.place = SOURCE_NAME;
    let outcome = match vm.load_once(load) {
        Ok(registry) => Ok(Ok(registry.functions.clone())),
        Err(Stop::Error(error)) => reply::error_text(&mut vm, error).map(Err),
        Err(stop) => Err(stop),
    };
    let functions = budget.settle(vm, outcome)?.map_err(|text| {
        format!("ERR Error registering functions: {}", String::from_utf8_lossy(&text))
    })?;
    if functions.is_empty() {
        return Err("ERR No functions registered".into());
    }
    Ok((name, Library::new(text, functions).with_chunk(chunk, version)))
}

/// Runs a library with a fixed random seed, so that every call starts from the same state.
fn load(vm: &mut Vm<'_>) -> Run<Registry> {
    vm.seed(0);
    registry::load(vm)
}

/// `FCALL` and `FCALL_RO`.
pub(super) fn call(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    const NOT_FOUND: &str = "ERR Function not found";
    let (library, function) = keys.functions.find(args[1], keys.version()).ok_or(NOT_FOUND)?;
    let count = number(args[2]).map_err(|_| "ERR Bad number of keys provided")?;
    let (names, values) = super::split_keys(count, &args[3..])?;
    let (name, flags) = (function.name.clone(), Flags::declared(&function.flags));
    let chunk = library.chunk(keys.version()).ok_or(NOT_FOUND)?.clone();
    let is_read_only = args[0].ends_with(b"_RO");
    super::admit(keys, flags, is_read_only)?;
    if is_read_only && !flags.is_read_only {
        return Err(MAY_WRITE);
    }

    budget::within(keys, out, |keys, budget, out| {
        super::run(
            keys,
            budget,
            (name.as_bytes(), SOURCE_NAME),
            (&chunk, flags),
            out,
            |vm, seed| {
                let registry =
                    if vm.is_legacy() { registry::load(vm)?.into() } else { vm.load_once(load)? };
                if !vm.is_legacy() {
                    vm.seed(seed);
                }
                let callback = registry.callbacks.get(&name).copied().unwrap_or_default();
                let arguments = [super::string_table(vm, names)?, super::string_table(vm, values)?];
                vm.call_first(callback, &arguments)
            },
        )
    });
    Ok(())
}

pub(super) fn function(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    match &args[1..] {
        [word, options @ .., text] if is_keyword(word, "LOAD") => {
            if let Some(option) = options.iter().find(|option| !is_keyword(option, "REPLACE")) {
                let option = String::from_utf8_lossy(option);
                out.error(&format!("ERR Unknown option given: {option}"));
                return Ok(());
            }
            budget::within(keys, out, |keys, budget, out| {
                let (name, library) = compile(keys.version(), budget, text)?;
                if options.is_empty() && keys.functions.libraries.contains_key(&name) {
                    return Err(format!("ERR Library '{name}' already exists").into());
                }
                add(keys, &name, library)?;
                out.bulk(name.as_bytes());
                Ok(())
            });
        }
        [word, name] if is_keyword(word, "DELETE") => {
            let name = String::from_utf8_lossy(name);
            if !keys.functions.libraries.contains_key(&*name) {
                return Err("ERR Library not found");
            }
            keys.replace_library(&name, None);
            out.ok();
        }
        [word, mode @ ..] if is_keyword(word, "FLUSH") && mode.len() < 2 => {
            if !mode.iter().all(|mode| is_keyword(mode, "SYNC") || is_keyword(mode, "ASYNC")) {
                return Err("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
            }
            keys.clear_libraries();
            out.ok();
        }
        [word, options @ ..] if is_keyword(word, "LIST") => return list(keys, options, out),
        [word] if is_keyword(word, "STATS") => stats(&keys.functions, out),
        // Functions run to completion, so none can be running now.
        [word] if is_keyword(word, "KILL") => {
            return Err("NOTBUSY No scripts in execution right now.");
        }
        [word] if is_keyword(word, "DUMP") => {
            let texts = keys.functions.libraries.values().map(|library| &*library.text);
            out.bulk(&dump::libraries(texts));
        }
        [word, payload, policy @ ..] if is_keyword(word, "RESTORE") && policy.len() < 2 => {
            return restore(keys, payload, policy.first().copied().unwrap_or(b"APPEND"), out);
        }
        _ => return Err(SYNTAX),
    }
    Ok(())
}

fn add(keys: &mut Keyspace, name: &str, library: Library) -> Result<(), Failure> {
    keys.functions.admit(name, &library, keys.version())?;
    keys.replace_library(name, Some(Arc::new(library)));
    Ok(())
}

/// `FUNCTION RESTORE payload [FLUSH|APPEND|REPLACE]`. Restores the libraries atomically.
fn restore(keys: &mut Keyspace, payload: &[u8], policy: &[u8], out: &mut Replies<'_>) -> Done {
    if !["FLUSH", "APPEND", "REPLACE"].iter().any(|known| is_keyword(policy, known)) {
        return Err(
            "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
        );
    }
    let texts = dump::read_libraries(payload)?;
    budget::within(keys, out, |keys, budget, out| {
        let checkpoint = keys.script_checkpoint();
        if is_keyword(policy, "FLUSH") {
            keys.clear_libraries();
        }
        let outcome = texts.iter().try_for_each(|text| {
            let (name, library) = compile(keys.version(), budget, text)?;
            if keys.functions.libraries.contains_key(&name) && !is_keyword(policy, "REPLACE") {
                // Unlike in `FUNCTION LOAD`, the name is not quoted.
                return Err(format!("ERR Library {name} already exists").into());
            }
            add(keys, &name, library)
        });
        outcome.inspect_err(|_| keys.roll_back_scripts(checkpoint))?;
        out.ok();
        Ok(())
    });
    Ok(())
}

/// `FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]`.
fn list(keys: &Keyspace, options: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (mut pattern, mut has_code, mut rest) = (None, false, options.iter());
    while let Some(option) = rest.next() {
        match () {
            () if is_keyword(option, "WITHCODE") && !has_code => has_code = true,
            () if is_keyword(option, "LIBRARYNAME") && pattern.is_none() => {
                pattern = Some(rest.next().ok_or("ERR library name argument was not given")?);
            }
            () => {
                let option = String::from_utf8_lossy(option);
                out.error(&format!("ERR Unknown argument {option}"));
                return Ok(());
            }
        }
    }

    let is_match =
        |name: &str| pattern.is_none_or(|pattern| glob::matches(pattern, name.as_bytes()));
    let found: Vec<_> =
        keys.functions.libraries.iter().filter(|(name, _)| is_match(name)).collect();
    out.array(found.len());
    for (name, library) in found {
        out.map(if has_code { 4 } else { 3 });
        out.bulk(b"library_name");
        out.bulk(name.as_bytes());
        out.bulk(b"engine");
        out.bulk(b"LUA");
        out.bulk(b"functions");
        out.array(library.functions.len());
        for Function { name, description, flags } in &library.functions {
            out.map(3);
            out.bulk(b"name");
            out.bulk(name.as_bytes());
            out.bulk(b"description");
            out.optional(description.as_ref().map(|text| text.as_bytes()));
            out.bulk(b"flags");
            let listed = || LISTED_FLAGS.into_iter().filter(|flag| flags.contains(flag)).collect();
            let flags =
                if keys.version().lists_flags_like_redis() { listed() } else { flags.clone() };
            out.set(flags.len());
            flags.iter().for_each(|flag| out.status(flag));
        }
        if has_code {
            out.bulk(b"library_code");
            out.bulk(&library.text);
        }
    }
    Ok(())
}

fn stats(functions: &Functions, out: &mut Replies<'_>) {
    let count: usize = functions.libraries.values().map(|library| library.functions.len()).sum();
    out.map(2);
    out.bulk(b"running_script");
    out.null();
    out.bulk(b"engines");
    out.map(1);
    out.bulk(b"LUA");
    out.map(2);
    out.bulk(b"libraries_count");
    out.integer(functions.libraries.len() as i64);
    out.bulk(b"functions_count");
    out.integer(count as i64);
}
