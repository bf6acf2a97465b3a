//! `redis.register_function`: the functions that a library registers while it is loaded.

use redis_lua::{Arguments, Function, Registry, Run, Value, Vm};

use super::api;
use super::flags::NAMES as FLAGS;

pub(super) const INVALID_NAME: &str = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one \
                    character long";
pub(super) const NO_COMMANDS: &str =
    "ERR redis.call and redis.pcall work in functions, and not while their library is loaded";

/// The cost of a registration in steps, and in memory excluding its strings.
const REGISTER_STEPS: usize = 10;
const REGISTER_BYTES: usize = 256;

struct Registered {
    function: Function,
    callback: Value,
}

/// Runs a library and collects the functions that it registers.
pub(super) fn load(vm: &mut Vm<'_>) -> Run<Registry> {
    vm.registry = Some(Registry::default());
    vm.offer(" register_function", "register_function");
    vm.run()?;
    vm.withdraw("register_function");
    Ok(vm.registry.take().unwrap_or_default())
}

/// `redis.register_function(name, callback)`, or with a table of named arguments.
pub(super) fn register(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    if vm.registry.is_none() && !vm.is_legacy() {
        return api::raise(
            vm,
            "ERR redis.register_function can only be called on FUNCTION LOAD command",
        );
    }

    vm.surcharge(REGISTER_STEPS)?;
    vm.allocate(REGISTER_BYTES)?;
    let (first, second) = (vm.argument(arguments, 0), vm.argument(arguments, 1));
    let outcome = match (arguments.count, first) {
        (1, Value::Table(table)) => parse_named_arguments(vm, table)?,
        (1, _) => Err(
            "calling redis.register_function with a single argument is only applicable to Lua table (representing named \
             arguments).",
        ),
        (2, _) => match (text(vm, first)?, second.is_function()) {
            (None, _) => Err("first argument to redis.register_function must be a string"),
            (_, false) => Err("second argument to redis.register_function must be a function"),
            (Some(name), _) => {
                let function = Function { name, description: None, flags: Vec::new() };
                Ok(Registered { function, callback: second })
            }
        },
        _ => Err("wrong number of arguments to redis.register_function"),
    };

    let registry = vm.registry.get_or_insert_default();
    let outcome = outcome.and_then(|new| match () {
        () if !is_name(&new.function.name) => Err(&INVALID_NAME[4..]),
        () if registry.callbacks.contains_key(&new.function.name) => {
            Err("Function already exists in the library")
        }
        () => Ok(new),
    });
    match outcome {
        Ok(new) => {
            registry.callbacks.insert(new.function.name.clone(), new.callback);
            registry.functions.push(new.function);
            Ok(0)
        }
        Err(reason) => api::raise(vm, &format!("ERR {reason}")),
    }
}

fn text(vm: &mut Vm<'_>, value: Value) -> Run<Option<Box<str>>> {
    if !matches!(value, Value::Text(_) | Value::Number(_)) {
        return Ok(None);
    }
    let text = vm.text_of(value);
    // Names and descriptions outlive the script, so they are charged as stored data.
    vm.surcharge(1 + text.len() / 2)?;
    vm.allocate(2 * text.len())?;
    Ok(Some(String::from_utf8_lossy(&text).into()))
}

fn parse_named_arguments(vm: &mut Vm<'_>, table: u32) -> Run<Result<Registered, &'static str>> {
    let (mut name, mut callback, mut description, mut flags) = (None, None, None, Vec::new());
    for (key, value) in vm.entries(table)? {
        match (text(vm, key)?.as_deref(), value) {
            (Some("function_name"), _) => match text(vm, value)? {
                None => {
                    return Ok(Err(
                        "function_name argument given to redis.register_function must be a string",
                    ));
                }
                found => name = found,
            },
            (Some("description"), _) => match text(vm, value)? {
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
                    let flag = text(vm, flag)?.unwrap_or_default();
                    let flag = if vm.is_legacy() { flag } else { flag.to_ascii_lowercase().into() };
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
    if !vm.is_legacy() {
        // Normalize the flags as restoring a snapshot does.
        flags = super::flags::canonical(&flags);
    }
    Ok(match (name, callback) {
        (None, _) => Err("redis.register_function must get a function name argument"),
        (_, None) => Err("redis.register_function must get a callback argument"),
        (Some(name), Some(callback)) => {
            Ok(Registered { function: Function { name, description, flags }, callback })
        }
    })
}

pub(super) fn is_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
