//! The Lua library `redis`: `redis.call` and the other functions that scripts use.

use redis_lua::{Arguments, Constant, Library, Run, Stop, Value, Vm};

use super::store::sha1;
use super::{registry, reply};

pub(super) static LIBRARY: Library = Library {
    name: "redis",
    functions: &[
        // Available only while a library is being loaded.
        (" register_function", registry::register),
        ("acl_check_cmd", |vm, _| vm.give(Value::Bool(true))),
        ("breakpoint", |vm, _| vm.give(Value::Bool(false))),
        ("call", |vm, arguments| call(vm, arguments, true)),
        ("debug", |_, _| Ok(0)),
        ("error_reply", error_reply),
        ("log", |_, _| Ok(0)),
        ("pcall", |vm, arguments| call(vm, arguments, false)),
        // Scripts are always replicated verbatim, never as their effects.
        ("replicate_commands", |vm, _| vm.give(Value::Bool(true))),
        ("set_repl", |_, _| Ok(0)),
        ("setresp", setresp),
        ("sha1hex", sha1hex),
        ("status_reply", status_reply),
    ],
    constants: &[
        ("LOG_DEBUG", Constant::Number(0.0)),
        ("LOG_VERBOSE", Constant::Number(1.0)),
        ("LOG_NOTICE", Constant::Number(2.0)),
        ("LOG_WARNING", Constant::Number(3.0)),
        ("REDIS_VERSION", Constant::Text("7.0.15")),
        ("REDIS_VERSION_NUM", Constant::Number(458_767.0)),
        ("REPL_ALL", Constant::Number(3.0)),
        ("REPL_AOF", Constant::Number(1.0)),
        ("REPL_NONE", Constant::Number(0.0)),
        ("REPL_REPLICA", Constant::Number(2.0)),
        ("REPL_SLAVE", Constant::Number(2.0)),
    ],
};

/// `redis.call` and `redis.pcall`. An error is raised, or returned as a table.
fn call(vm: &mut Vm<'_>, arguments: Arguments, raises: bool) -> Run<usize> {
    let result = match execute(vm, arguments)? {
        Ok(result) => result,
        Err(text) => {
            vm.surcharge(10)?;
            reply::named(vm, "err", text)?
        }
    };
    let is_error = match result {
        Value::Table(table) => !matches!(vm.heap.get_named(table, "err"), Value::Nil),
        _ => false,
    };
    if raises && is_error { Err(Stop::Error(result)) } else { vm.give(result) }
}

fn execute(vm: &mut Vm<'_>, arguments: Arguments) -> Run<Result<Value, &'static str>> {
    if vm.registry.is_some() {
        return Ok(Err(registry::NO_COMMANDS));
    }
    if arguments.count == 0 {
        return Ok(Err("ERR Please specify at least one argument for this redis lib call"));
    }

    let mut args = Vec::with_capacity(arguments.count);
    for at in 0..arguments.count {
        args.push(match vm.argument(arguments, at) {
            Value::Text(text) => {
                vm.spend_bytes(vm.heap.bytes(text).len())?;
                vm.heap.shared(text)
            }
            Value::Number(number) => {
                vm.spend(10)?;
                vm.surcharge_number(number)?;
                redis_lua::exact(number)[..].into()
            }
            _ => return Ok(Err("ERR Lua redis lib command arguments must be strings or integers")),
        });
    }

    let mut args: Vec<&[u8]> = args.iter().map(|word| &**word).collect();
    let mut out = std::mem::take(&mut vm.reply);
    out.clear();
    let protocol = vm.state.protocol;
    let steps_left = vm.steps_left();
    match vm.host.call(&mut args, &mut out, protocol, steps_left) {
        Ok(steps) => vm.spend_long(steps)?,
        Err(text) => return Ok(Err(text)),
    }
    vm.spend_bytes(out.len())?;
    let value = vm.holding(out.len(), |vm| reply::read(vm, &mut &out[..]))?;
    vm.reply = out;
    Ok(Ok(value))
}

pub(super) fn raise(vm: &mut Vm<'_>, text: &str) -> Run<usize> {
    let error = reply::named(vm, "err", text)?;
    Err(Stop::Error(error))
}

/// The only argument of `error_reply` and `status_reply`.
fn text(vm: &mut Vm<'_>, arguments: Arguments) -> Run<Option<Vec<u8>>> {
    let (Value::Text(text), 1) = (vm.argument(arguments, 0), arguments.count) else {
        return Ok(None);
    };
    vm.surcharge(4 + vm.heap.bytes(text).len() / 8)?;
    Ok(Some(vm.message(vm.heap.bytes(text)).into_owned()))
}

const WRONG_ARGUMENTS: &[u8] = b"ERR wrong number or type of arguments";

fn error_reply(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let text = text(vm, arguments)?.map(|text| {
        let text = text.strip_prefix(b"-").unwrap_or(&text);
        let text = std::str::from_utf8(text)
            .map_or(text.trim_ascii_end(), |text| text.trim_end().as_bytes());
        // If there are several words, the first is the error code.
        if text.contains(&b' ') { text.to_vec() } else { [b"ERR ", text].concat() }
    });
    let error = reply::named(vm, "err", text.as_deref().unwrap_or(WRONG_ARGUMENTS))?;
    vm.give(error)
}

fn status_reply(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let status = match text(vm, arguments)? {
        Some(text) => reply::named(vm, "ok", &text)?,
        None => reply::named(vm, "err", WRONG_ARGUMENTS)?,
    };
    vm.give(status)
}

fn setresp(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    if arguments.count != 1 {
        return raise(vm, "ERR redis.setresp() requires one argument.");
    }
    match vm.number(vm.argument(arguments, 0))? {
        Some(2.0) => vm.state.protocol = 2,
        Some(3.0) => vm.state.protocol = 3,
        _ => return raise(vm, "ERR RESP version must be 2 or 3."),
    }
    Ok(0)
}

fn sha1hex(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    if arguments.count != 1 {
        return raise(vm, "ERR wrong number of arguments");
    }
    let text = match vm.argument(arguments, 0) {
        Value::Text(_) | Value::Number(_) => vm.text_argument(arguments, 0)?,
        _ if vm.is_legacy() => vm.text_argument(arguments, 0)?,
        _ => [][..].into(),
    };
    vm.surcharge(16)?;
    // Hashing a byte costs more than copying it.
    vm.spend(text.len() / 8)?;
    vm.give_text(sha1(&text))
}
