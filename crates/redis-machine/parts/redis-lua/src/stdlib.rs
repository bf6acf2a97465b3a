//! The standard libraries, and helpers for the arguments and results of native functions.

pub(super) mod base;
pub(super) mod bits;
pub(super) mod format;
pub(super) mod json;
pub(super) mod json_options;
pub(super) mod math;
pub(super) mod msgpack;
pub(super) mod pattern;
pub(super) mod strings;
pub(super) mod structs;
pub(super) mod tables;

use super::code::Source;
use super::heap::{Id, Value};
use super::number;
use super::texts::Text;
use super::vm::{Arguments, Run, Stop, Vm};

/// A native function. It pushes its results onto the stack, and returns their count.
pub(crate) type Native = fn(&mut Vm<'_>, Arguments) -> Run<usize>;

/// The limit on the results of a call, matching the stack limit of the reference implementation.
pub(super) const RESULTS_MAX: usize = 8_000;

impl Vm<'_> {
    /// Returns the argument at index `at`, or nil.
    #[inline]
    pub fn argument(&self, arguments: Arguments, at: usize) -> Value {
        if at < arguments.count { self.stack[arguments.at + at] } else { Value::Nil }
    }

    /// The bit pattern of a number as scripts observe it. The sign and payload of a NaN depend on
    /// the processor, so every NaN is replaced by the one that x86-64 computes for `0/0`.
    fn double_bits(&self, number: f64) -> u64 {
        if self.needs_canonical_nan(number) { 0xFFF8_0000_0000_0000 } else { number.to_bits() }
    }

    /// Like [`Self::double_bits`], in single precision.
    fn float_bits(&self, number: f64) -> u32 {
        if self.needs_canonical_nan(number) { 0xFFC0_0000 } else { (number as f32).to_bits() }
    }

    const fn needs_canonical_nan(&self, number: f64) -> bool {
        number.is_nan() && self.image.chunk.has_canonical_nan
    }

    /// Returns the arguments from index `from` on.
    #[inline]
    pub fn rest(&self, arguments: Arguments, from: usize) -> &[Value] {
        let end = arguments.at + arguments.count;
        &self.stack[arguments.at.saturating_add(from).min(end)..end]
    }

    /// Pushes the single result of a native function.
    #[inline]
    pub fn give(&mut self, value: Value) -> Run<usize> {
        self.stack.push(value);
        Ok(1)
    }

    /// Pushes a string as the single result of a native function.
    pub fn give_text(&mut self, bytes: impl AsRef<[u8]>) -> Run<usize> {
        let text = self.new_text(bytes)?;
        self.give(text)
    }

    /// Pushes a hidden library function, bound to its first argument, as the single result.
    pub(super) fn push_bound(&mut self, name: &str, first: Value) -> Run<usize> {
        self.spend(4)?;
        self.surcharge(10)?;
        let Some(function) = self.hidden(name) else {
            return self.give(Value::Nil);
        };
        let bound = self.heap.bind(function, first);
        self.give(bound)
    }

    /// Creates a "bad argument" error for the zero-based index `at`.
    pub(crate) fn wrong_argument(&mut self, at: usize, text: &str) -> Stop {
        let callee_name = self.callee_name();
        let (kind, name) = callee_name.unwrap_or(("", "?".to_owned()));
        if kind == "method" && at == 0 {
            return self.fail(&format!("calling '{name}' on bad self ({text})"));
        }
        let number = if kind == "method" { at } else { at + 1 };
        self.fail(&format!("bad argument #{number} to '{name}' ({text})"))
    }

    /// The kind and name of the running function at its call site.
    fn callee_name(&self) -> Option<(&'static str, String)> {
        use super::code::Instruction::{Call, TailCall};
        let frame = self.frames.last().filter(|_| !self.caller_is_native)?;
        match frame.function.code.instructions.get(self.at)? {
            Call { at, .. } | TailCall { at, .. } => self.name_of(Source::from(*at)),
            _ => None,
        }
    }

    fn wrong_type(&mut self, arguments: Arguments, at: usize, expected: &str) -> Stop {
        let is_present = at < arguments.count;
        let given = if is_present { self.argument(arguments, at).type_name() } else { "no value" };
        self.wrong_argument(at, &format!("{expected} expected, got {given}"))
    }

    /// Returns the argument at index `at` as a string, or raises a type error.
    pub fn text_argument(&mut self, arguments: Arguments, at: usize) -> Run<Text> {
        let value = self.argument(arguments, at);
        match value {
            Value::Text(text) => Ok(self.heap.shared(text)),
            Value::Number(number) => {
                self.surcharge_number(number)?;
                Ok(self.stringify(value)[..].into())
            }
            _ => Err(self.wrong_type(arguments, at, "string")),
        }
    }

    pub(crate) fn number_argument(&mut self, arguments: Arguments, at: usize) -> Run<f64> {
        let number = self.number(self.argument(arguments, at))?;
        number.ok_or_else(|| self.wrong_type(arguments, at, "number"))
    }

    pub(crate) fn integer_argument(&mut self, arguments: Arguments, at: usize) -> Run<i64> {
        self.number_argument(arguments, at).map(number::whole)
    }

    pub(super) fn optional_integer(
        &mut self,
        arguments: Arguments,
        at: usize,
        default: i64,
    ) -> Run<i64> {
        if self.argument(arguments, at).is_nil() {
            return Ok(default);
        }
        self.integer_argument(arguments, at)
    }

    pub(crate) fn table_argument(&mut self, arguments: Arguments, at: usize) -> Run<Id> {
        match self.argument(arguments, at) {
            Value::Table(table) => Ok(table),
            _ => Err(self.wrong_type(arguments, at, "table")),
        }
    }

    pub(super) fn function_argument(&mut self, arguments: Arguments, at: usize) -> Run<Value> {
        let value = self.argument(arguments, at);
        if value.is_function() {
            Ok(value)
        } else {
            Err(self.wrong_type(arguments, at, "function"))
        }
    }

    pub(super) fn any_argument(&mut self, arguments: Arguments, at: usize) -> Run<Value> {
        if at < arguments.count {
            return Ok(self.argument(arguments, at));
        }
        Err(self.wrong_argument(at, "value expected"))
    }
}
