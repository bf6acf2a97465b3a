//! The options of `cjson`, and `cjson.new`, which creates an instance with separate options.

use super::json::{CONSTANTS, FUNCTIONS};
use crate::heap::Value;
use crate::setup::add_constants;
use crate::vm::{Arguments, Run, Vm};

/// Redis' default nesting limit. Here it is also a hard limit, because the thread's stack is
/// bounded.
const DEPTH_MAX: usize = 1_000;

const INTEGER_MAX: i64 = i32::MAX as i64;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    pub(super) digits: usize,
    /// Whether an excessively sparse array is encoded as an object instead of raising an error.
    pub(super) converts_sparse: bool,
    pub(super) sparse_ratio: f64,
    pub(super) sparse_safe: f64,
    pub(super) encode_invalid: Switch,
    decode_invalid: Switch,
    keep_buffer: Switch,
    encode_depth: usize,
    decode_depth: usize,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Switch {
    Off,
    On,
    /// Infinity and NaN are encoded as `null`.
    Null,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            digits: 14,
            converts_sparse: false,
            sparse_ratio: 2.0,
            sparse_safe: 10.0,
            encode_invalid: Switch::Off,
            decode_invalid: Switch::On,
            keep_buffer: Switch::On,
            encode_depth: DEPTH_MAX,
            decode_depth: DEPTH_MAX,
        }
    }
}

impl Options {
    pub(super) fn encode_depth_max(&self) -> usize {
        self.encode_depth.min(DEPTH_MAX)
    }

    pub(super) fn decode_depth_max(&self) -> usize {
        self.decode_depth.min(DEPTH_MAX)
    }

    pub(super) fn decodes_invalid_numbers(&self) -> bool {
        self.decode_invalid == Switch::On
    }
}

pub(super) fn decode_invalid_numbers(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    switch(vm, arguments, false, |options| &mut options.decode_invalid)
}

pub(super) fn encode_invalid_numbers(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    switch(vm, arguments, true, |options| &mut options.encode_invalid)
}

pub(super) fn encode_keep_buffer(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    switch(vm, arguments, false, |options| &mut options.keep_buffer)
}

pub(super) fn decode_max_depth(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    depth(vm, arguments, |options| &mut options.decode_depth)
}

pub(super) fn encode_max_depth(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    depth(vm, arguments, |options| &mut options.encode_depth)
}

/// Sets an option if there is an argument, and returns its value. The legacy dialect ignores the
/// argument.
fn switch(
    vm: &mut Vm<'_>,
    arguments: Arguments,
    allows_null: bool,
    option: fn(&mut Options) -> &mut Switch,
) -> Run<usize> {
    if !vm.is_legacy()
        && let Some(new) = switch_argument(vm, arguments, allows_null)?
    {
        *option(&mut vm.state.json) = new;
    }
    match *option(&mut vm.state.json) {
        Switch::Null => vm.give_text("null"),
        switch => vm.give(Value::Bool(switch == Switch::On)),
    }
}

fn switch_argument(
    vm: &mut Vm<'_>,
    arguments: Arguments,
    allows_null: bool,
) -> Run<Option<Switch>> {
    Ok(Some(match vm.argument(arguments, 0) {
        Value::Nil => return Ok(None),
        Value::Bool(false) => Switch::Off,
        Value::Bool(true) => Switch::On,
        _ => match &*vm.text_argument(arguments, 0)? {
            b"off" => Switch::Off,
            b"on" => Switch::On,
            b"null" if allows_null => Switch::Null,
            other => {
                let error = format!("invalid option '{}'", String::from_utf8_lossy(other));
                return Err(vm.wrong_argument(0, &error));
            }
        },
    }))
}

/// Like [`switch`], but for a nesting depth option.
fn depth(
    vm: &mut Vm<'_>,
    arguments: Arguments,
    option: fn(&mut Options) -> &mut usize,
) -> Run<usize> {
    let mut depth = *option(&mut vm.state.json);
    if !vm.is_legacy() {
        depth = integer(vm, arguments, 0, depth as i64, (1, INTEGER_MAX))? as usize;
        *option(&mut vm.state.json) = depth;
    }
    vm.give(Value::Number(depth as f64))
}

fn integer(
    vm: &mut Vm<'_>,
    arguments: Arguments,
    at: usize,
    old: i64,
    (min, max): (i64, i64),
) -> Run<i64> {
    let new = vm.optional_integer(arguments, at, old)?;
    if !(min..=max).contains(&new) {
        return Err(vm.wrong_argument(0, &format!("expected integer between {min} and {max}")));
    }
    Ok(new)
}

pub(super) fn encode_number_precision(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let digits = integer(vm, arguments, 0, vm.state.json.digits as i64, (1, 14))?;
    vm.state.json.digits = digits as usize;
    vm.give(Value::Number(digits as f64))
}

pub(super) fn encode_sparse_array(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let mut options = vm.state.json;
    let converts = match vm.is_legacy() {
        true => (arguments.count > 0).then(|| vm.argument(arguments, 0).is_true()),
        false => switch_argument(vm, arguments, false)?.map(|switch| switch == Switch::On),
    };
    options.converts_sparse = converts.unwrap_or(options.converts_sparse);
    let range = if vm.is_legacy() { (i64::MIN, i64::MAX) } else { (0, INTEGER_MAX) };
    options.sparse_ratio = integer(vm, arguments, 1, options.sparse_ratio as i64, range)? as f64;
    options.sparse_safe = integer(vm, arguments, 2, options.sparse_safe as i64, range)? as f64;
    vm.state.json = options;
    let numbers = [options.sparse_ratio, options.sparse_safe].map(Value::Number);
    vm.stack.push(Value::Bool(options.converts_sparse));
    vm.stack.extend_from_slice(&numbers);
    Ok(3)
}

/// Creates an instance with default options. Each function is bound to a number that encodes the
/// instance and the function index.
pub(super) fn new(vm: &mut Vm<'_>, _: Arguments) -> Run<usize> {
    let Some(dispatch) = vm.hidden(" instance").filter(|_| !vm.is_legacy()) else {
        let library = vm.heap.get_named(vm.image.globals, "cjson");
        return vm.give(library);
    };
    vm.spend(80)?;
    vm.allocate(128)?;
    let (library, first) = (vm.new_table()?, vm.state.json_instances.len() * FUNCTIONS.len());
    vm.state.json_instances.push(Options::default());
    for (number, (name, _)) in (first..).zip(FUNCTIONS) {
        if !name.starts_with(' ') {
            let function = vm.heap.bind(dispatch, Value::Number(number as f64));
            vm.heap.set_named(library, name, function);
        }
    }
    add_constants(&mut vm.heap, library, CONSTANTS);
    vm.give(Value::Table(library))
}

/// Calls a function of an instance created by [`new`].
pub(super) fn call_instance(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let number = vm.integer_argument(arguments, 0)? as usize;
    let (instance, function) = (number / FUNCTIONS.len(), FUNCTIONS[number % FUNCTIONS.len()].1);
    std::mem::swap(&mut vm.state.json, &mut vm.state.json_instances[instance]);
    let outcome = function(vm, Arguments { at: arguments.at + 1, count: arguments.count - 1 });
    std::mem::swap(&mut vm.state.json, &mut vm.state.json_instances[instance]);
    outcome
}
