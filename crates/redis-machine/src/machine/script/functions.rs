//! Libraries of functions: `FUNCTION` and `FCALL`.
//!
//! A library is a script that registers functions. Each call runs that script anew before its function, so nothing of a call is left for the
//! next one but the keys. Snapshots have the libraries.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use super::super::dump;
use super::super::keyspace::Keyspace;
use super::super::{Args, Done, SYNTAX, glob, is, number};
use super::budget::{self, Budget, Failure, Limit};
use super::flags::{self, Flags, NAMES as FLAGS};
use super::store::TEXT_MAX;
use super::{MAY_WRITE, api};
use crate::Replies;
use crate::lua::{Chunk, Host, Run, Stop, Value, Vm};

/// The name of a library in errors.
pub(super) const PLACE: &str = "user_function";

/// All libraries have so many bytes together.
const BYTES_MAX: usize = 8 << 20;

const NAME: &str = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one \
                    character long";
pub(super) const NO_COMMANDS: &str =
    "ERR redis.call and redis.pcall work in functions, and not while their library is loaded";

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(in crate::machine) struct Functions(Arc<BTreeMap<Box<str>, Library>>);

#[derive(Clone, Debug)]
struct Library {
    text: Arc<[u8]>,
    functions: Vec<Function>,
    /// Compiled when it is used first: after a snapshot, many are not used.
    chunk: OnceLock<Option<Chunk>>,
}

/// The same libraries, whether they are compiled or not.
impl PartialEq for Library {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text && self.functions == other.functions
    }
}

impl Eq for Library {}

#[derive(Clone, Debug, Eq, PartialEq)]
struct Function {
    name: Box<str>,
    description: Option<Box<str>>,
    flags: Vec<&'static str>,
}

/// A function that a library registers while it is loaded.
#[derive(Clone, Debug)]
pub(crate) struct Registered {
    function: Function,
    callback: Value,
}

/// `redis.register_function(name, callback)`, or with a table of named arguments.
pub(super) fn register(vm: &mut Vm<'_>, arguments: crate::lua::Arguments) -> Run<usize> {
    let (first, second) = (vm.argument(arguments, 0), vm.argument(arguments, 1));
    let outcome = match (arguments.count, first) {
        (1, Value::Table(table)) => named(vm, table)?,
        (1, _) => Err(
            "calling redis.register_function with a single argument is only applicable to Lua table (representing named \
             arguments).",
        ),
        (2, _) => match (text(vm, first), second.is_function()) {
            (None, _) => Err("first argument to redis.register_function must be a string"),
            (_, false) => Err("second argument to redis.register_function must be a function"),
            (Some(name), _) => {
                let function = Function { name, description: None, flags: Vec::new() };
                Ok(Registered { function, callback: second })
            }
        },
        _ => Err("wrong number of arguments to redis.register_function"),
    };
    let known = vm.registered.get_or_insert_default();
    let outcome = outcome.and_then(|new| match () {
        () if !is_name(&new.function.name) => Err(&NAME[4..]),
        () if known.iter().any(|old| old.function.name == new.function.name) => {
            Err("Function already exists in the library")
        }
        () => Ok(new),
    });
    match outcome {
        Ok(new) => {
            known.push(new);
            Ok(0)
        }
        Err(reason) => api::raise(vm, &format!("ERR {reason}")),
    }
}

fn text(vm: &mut Vm<'_>, value: Value) -> Option<Box<str>> {
    match value {
        Value::Text(_) | Value::Number(_) => {
            Some(String::from_utf8_lossy(&vm.text_of(value)).into())
        }
        _ => None,
    }
}

fn named(vm: &mut Vm<'_>, table: u32) -> Run<Result<Registered, &'static str>> {
    let (mut name, mut callback, mut description, mut flags) = (None, None, None, Vec::new());
    for (key, value) in vm.entries(table)? {
        match (text(vm, key).as_deref(), value) {
            (Some("function_name"), _) => match text(vm, value) {
                None => {
                    return Ok(Err(
                        "function_name argument given to redis.register_function must be a string",
                    ));
                }
                found => name = found,
            },
            (Some("description"), _) => match text(vm, value) {
                None => {
                    return Ok(Err(
                        "description argument given to redis.register_function must be a string",
                    ));
                }
                found => description = found,
            },
            (Some("callback"), _) if value.is_function() => callback = Some(value),
            (Some("callback"), _) => {
                return Ok(Err(
                    "callback argument given to redis.register_function must be a function",
                ));
            }
            (Some("flags"), Value::Table(given)) => {
                for flag in vm.values(given)? {
                    let flag = text(vm, flag).unwrap_or_default();
                    match FLAGS.into_iter().find(|known| **known == *flag) {
                        Some(flag) => flags.push(flag),
                        None => return Ok(Err("unknown flag given")),
                    }
                }
            }
            (Some("flags"), _) => {
                return Ok(Err(
                    "flags argument to redis.register_function must be a table representing function flags",
                ));
            }
            _ => return Ok(Err("unknown argument given to redis.register_function")),
        }
    }
    Ok(match (name, callback) {
        (None, _) => Err("redis.register_function must get a function name argument"),
        (_, None) => Err("redis.register_function must get a callback argument"),
        (Some(name), Some(callback)) => {
            Ok(Registered { function: Function { name, description, flags }, callback })
        }
    })
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// The name of a library, which its first line gives: `#!lua name=shop`.
fn name(text: &[u8], version: u32) -> Result<Box<str>, String> {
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
    if is_name(name) { Ok(name.into()) } else { Err(NAME.into()) }
}

/// A library that is loaded has no commands.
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

/// Compiles a library, and asks it for its functions.
fn compile(version: u32, budget: &mut Budget, text: &[u8]) -> Result<(Box<str>, Library), Failure> {
    let name = name(text, version)?;
    if text.len() > TEXT_MAX {
        let error = format!("ERR the library has {} bytes, and may have {TEXT_MAX}", text.len());
        return Err(Failure::Limit(Limit::Size(error)));
    }
    let before = budget.left;
    budget.compile(text)?;
    let chunk = Chunk::compile_as(PLACE, text).map_err(|fault| {
        if version < super::METERED {
            budget.left = before;
        }
        format!("ERR Error compiling function: {fault}")
    })?;
    let mut host = Loading;
    let mut vm = Vm::begin(&api::LIBRARY, &mut host, budget.left, 0);
    let outcome = load(&mut vm, &chunk);
    budget.left = vm.steps_left();
    match outcome {
        Err(Stop::Error(error)) => {
            let text = super::reply::error_text(&mut vm, error);
            return Err(format!("ERR Error registering functions: {text}").into());
        }
        Err(_) => return Err(Failure::Limit(Limit::Steps)),
        Ok(()) => {}
    }
    let functions = vm.registered.take().unwrap_or_default();
    let functions: Vec<Function> = functions.into_iter().map(|it| it.function).collect();
    if functions.is_empty() {
        return Err("ERR No functions registered".into());
    }
    Ok((name, Library { text: text.into(), functions, chunk: OnceLock::from(Some(chunk)) }))
}

/// Runs the script of a library, which may register functions meanwhile.
fn load(vm: &mut Vm<'_>, chunk: &Chunk) -> Run<()> {
    vm.place = PLACE;
    vm.registered = Some(Vec::new());
    vm.offer(" register_function", "register_function");
    vm.run(chunk)?;
    vm.withdraw("register_function");
    Ok(())
}

impl Functions {
    fn find(&self, name: &[u8]) -> Option<(&Library, &Function)> {
        self.0.values().find_map(|library| {
            let mut functions = library.functions.iter();
            Some((library, functions.find(|function| function.name.as_bytes() == name)?))
        })
    }

    /// The flags of a function.
    #[cfg(feature = "server")]
    pub(super) fn flags(&self, name: &[u8], _version: u32) -> Option<Flags> {
        self.find(name).map(|(_, function)| Flags::declared(&function.flags))
    }

    /// Adds a library, unless a function of another one has the same name.
    fn add(&mut self, name: Box<str>, library: Library, replaces: bool) -> Result<(), Failure> {
        if !replaces && self.0.contains_key(&name) {
            return Err(format!("ERR Library '{name}' already exists").into());
        }
        let others = || self.0.iter().filter(|(other, _)| **other != name).map(|(_, it)| it);
        let is_taken = |function: &&Function| {
            others().any(|other| other.functions.iter().any(|it| it.name == function.name))
        };
        if let Some(taken) = library.functions.iter().find(is_taken) {
            return Err(format!("ERR Function {} already exists", taken.name).into());
        }
        let bytes: usize = others().map(|other| other.text.len()).sum();
        if bytes + library.text.len() > BYTES_MAX {
            let error = format!("ERR all libraries together may have {BYTES_MAX} bytes");
            return Err(Failure::Limit(Limit::Size(error)));
        }
        Arc::make_mut(&mut self.0).insert(name, library);
        Ok(())
    }

    /// The arguments of `LIBRARY` in a snapshot: a name, the text, and for each function its name, its flags and its description.
    pub(in crate::machine) fn all(&self) -> Vec<Vec<Arc<[u8]>>> {
        let libraries = self.0.iter();
        libraries
            .map(|(name, library)| {
                let mut words: Vec<Arc<[u8]>> =
                    vec![name.as_bytes().into(), Arc::clone(&library.text)];
                for Function { name, description, flags } in &library.functions {
                    // An empty description is one.
                    let description = description.as_ref().map(|text| format!("={text}"));
                    words.push(name.as_bytes().into());
                    words.push(flags.join(",").into_bytes().into());
                    words.push(description.unwrap_or_default().into_bytes().into());
                }
                words
            })
            .collect()
    }

    /// Puts a library of a snapshot back.
    pub(in crate::machine) fn restore(&mut self, words: &[&[u8]]) {
        let [name, text, functions @ ..] = words else {
            return;
        };
        let string = |word: &[u8]| -> Box<str> { String::from_utf8_lossy(word).into() };
        let functions = functions.chunks_exact(3).map(|words| Function {
            name: string(words[0]),
            description: words[2].strip_prefix(b"=").map(string),
            flags: FLAGS
                .into_iter()
                .filter(|flag| words[1].split(|&byte| byte == b',').any(|it| it == flag.as_bytes()))
                .collect(),
        });
        let functions = functions.collect();
        let library = Library { text: (*text).into(), functions, chunk: OnceLock::new() };
        Arc::make_mut(&mut self.0).insert(string(name), library);
    }
}

/// `FCALL` and `FCALL_RO`.
pub(super) fn call(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (library, function) = keys.functions.find(args[1]).ok_or("ERR Function not found")?;
    let count = number(args[2]).map_err(|_| "ERR Bad number of keys provided")?;
    let (names, values) = super::split_keys(count, &args[3..])?;
    let flags = Flags::declared(&function.flags);
    let compile = || Chunk::compile_as(PLACE, &library.text).ok();
    let chunk = library.chunk.get_or_init(compile).clone().ok_or("ERR Function not found")?;
    let name = String::from_utf8_lossy(args[1]);
    let is_read_only = args[0].ends_with(b"_RO");
    super::admit(keys, flags, is_read_only)?;
    if is_read_only && !flags.is_read_only {
        return Err(MAY_WRITE);
    }
    let act = |vm: &mut Vm<'_>| {
        load(vm, &chunk)?;
        let mut registered = vm.registered.take().unwrap_or_default().into_iter();
        let found = registered.find(|it| *it.function.name == *name);
        let callback = found.map_or(Value::Nil, |it| it.callback);
        let arguments = [super::texts(vm, names)?, super::texts(vm, values)?];
        Ok(vm.call_value(callback, &arguments)?.first().copied().unwrap_or_default())
    };
    budget::within(keys, out, |keys, budget, out| {
        super::run(keys, budget, (args[1], PLACE), flags, out, act)
    });
    Ok(())
}

pub(super) fn function(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    match &args[1..] {
        [word, options @ .., text] if is(word, "LOAD") => {
            if let Some(option) = options.iter().find(|option| !is(option, "REPLACE")) {
                let option = String::from_utf8_lossy(option);
                out.error(&format!("ERR Unknown option given: {option}"));
                return Ok(());
            }
            budget::within(keys, out, |keys, budget, out| {
                let (name, library) = compile(keys.rules(), budget, text)?;
                keys.functions.add(name.clone(), library, !options.is_empty())?;
                out.bulk(name.as_bytes());
                Ok(())
            });
        }
        [word, name] if is(word, "DELETE") => {
            let name = String::from_utf8_lossy(name);
            Arc::make_mut(&mut keys.functions.0).remove(&*name).ok_or("ERR Library not found")?;
            out.ok();
        }
        [word, mode @ ..] if is(word, "FLUSH") && mode.len() < 2 => {
            if !mode.iter().all(|mode| is(mode, "SYNC") || is(mode, "ASYNC")) {
                return Err("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
            }
            keys.functions = Functions::default();
            out.ok();
        }
        [word, options @ ..] if is(word, "LIST") => return list(&keys.functions, options, out),
        [word] if is(word, "STATS") => stats(&keys.functions, out),
        // A function has ended before any other command is executed.
        [word] if is(word, "KILL") => return Err("NOTBUSY No scripts in execution right now."),
        [word] if is(word, "DUMP") => {
            let texts = keys.functions.0.values().map(|library| &*library.text);
            out.bulk(&dump::libraries(texts));
        }
        [word, payload, policy @ ..] if is(word, "RESTORE") && policy.len() < 2 => {
            return restore(keys, payload, policy.first().copied().unwrap_or(b"APPEND"), out);
        }
        _ => return Err(SYNTAX),
    }
    Ok(())
}

/// `FUNCTION RESTORE payload [FLUSH|APPEND|REPLACE]`: all libraries of the payload, or none.
fn restore(keys: &mut Keyspace, payload: &[u8], policy: &[u8], out: &mut Replies<'_>) -> Done {
    if !["FLUSH", "APPEND", "REPLACE"].iter().any(|known| is(policy, known)) {
        return Err(
            "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
        );
    }
    let texts = dump::read_libraries(payload)?;
    budget::within(keys, out, |keys, budget, out| {
        let mut functions =
            if is(policy, "FLUSH") { Functions::default() } else { keys.functions.clone() };
        for text in texts {
            let (name, library) = compile(keys.rules(), budget, &text)?;
            if functions.0.contains_key(&name) && !is(policy, "REPLACE") {
                // The error has no quotes here.
                return Err(format!("ERR Library {name} already exists").into());
            }
            functions.add(name, library, true)?;
        }
        keys.functions = functions;
        out.ok();
        Ok(())
    });
    Ok(())
}

/// `FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]`.
fn list(functions: &Functions, options: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (mut pattern, mut has_code, mut rest) = (None, false, options.iter());
    while let Some(option) = rest.next() {
        match () {
            () if is(option, "WITHCODE") && !has_code => has_code = true,
            () if is(option, "LIBRARYNAME") && pattern.is_none() => {
                pattern = Some(rest.next().ok_or("ERR library name argument was not given")?);
            }
            () => {
                let option = String::from_utf8_lossy(option);
                out.error(&format!("ERR Unknown argument {option}"));
                return Ok(());
            }
        }
    }
    let is_asked =
        |name: &str| pattern.is_none_or(|pattern| glob::matches(pattern, name.as_bytes()));
    let found: Vec<_> = functions.0.iter().filter(|(name, _)| is_asked(name)).collect();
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
    let count: usize = functions.0.values().map(|library| library.functions.len()).sum();
    out.map(2);
    out.bulk(b"running_script");
    out.null();
    out.bulk(b"engines");
    out.map(1);
    out.bulk(b"LUA");
    out.map(2);
    out.bulk(b"libraries_count");
    out.integer(functions.0.len() as i64);
    out.bulk(b"functions_count");
    out.integer(count as i64);
}
