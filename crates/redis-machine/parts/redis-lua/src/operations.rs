//! The semantics of operators and calls, with their metamethods and errors.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::code::{Operator, Source};
use super::heap::{Id, SLOT_BYTES, Value};
use super::number;
use super::vm::{Run, Stop, Vm};

/// The maximum length of an `__index` or `__newindex` chain.
const CHAIN_MAX: usize = 100;

/// The maximum depth of nested native-to-Lua calls: Redis' limit, and the legacy dialect's.
const NESTING_MAX: u32 = 200;
const LEGACY_NESTING_MAX: u32 = 100;

/// The minimum length at which the left operand of `..` is extended in place.
const APPEND_BYTES_MIN: usize = 128;

impl Vm<'_> {
    /// Creates an error prefixed with the source location of the calling Lua code.
    pub(crate) fn fail(&mut self, text: &str) -> Stop {
        self.fail_with(text.as_bytes())
    }

    /// Like [`Self::fail`], for a message that need not be UTF-8.
    pub(super) fn fail_with(&mut self, text: &[u8]) -> Stop {
        // Charge for the variable name lookup that building the message may have needed.
        let names = self.frames.last().map_or(0, |frame| frame.function.code.names.len());
        self.heap.meter.surcharge(names / 16);
        let location = if self.caller_is_native { None } else { self.location(1) };
        self.raise([location.unwrap_or_default().as_bytes(), &self.message(text)].concat())
    }

    /// Returns a message as a script or client receives it. The legacy dialect replaces invalid
    /// UTF-8.
    pub fn message<'t>(&self, text: &'t [u8]) -> Cow<'t, [u8]> {
        if self.is_legacy()
            && let Cow::Owned(replaced) = String::from_utf8_lossy(text)
        {
            return replaced.into_bytes().into();
        }
        text.into()
    }

    /// Fails if nested native-to-Lua calls could overflow the thread's stack.
    pub(super) fn check_nesting(&mut self) -> Run<()> {
        match self.is_legacy() {
            true if self.nesting >= LEGACY_NESTING_MAX => Err(self.fail("stack overflow")),
            false if self.nesting >= NESTING_MAX => Err(self.raise("C stack overflow")),
            _ => Ok(()),
        }
    }

    /// Runs `body` like a C function of the reference implementation: errors have no source
    /// location.
    pub(super) fn as_native<T>(&mut self, body: impl FnOnce(&mut Self) -> T) -> T {
        let was_native = std::mem::replace(&mut self.caller_is_native, true);
        let result = body(self);
        self.caller_is_native = was_native;
        result
    }

    /// Creates an error whose value is this string.
    pub fn raise(&mut self, text: impl AsRef<[u8]>) -> Stop {
        self.heap.meter.surcharge(20 + text.as_ref().len() / 8);
        Stop::Error(self.heap.text(text.as_ref()))
    }

    /// The `chunk:line: ` prefix for a level of the call stack. Level 1 is the running function.
    pub(super) fn location(&self, level: usize) -> Option<String> {
        let at = self.frames.len().checked_sub(level)?;
        let frame = self.frames.get(at)?;
        let instruction = if level == 1 { self.at } else { frame.at.saturating_sub(1) };
        let line = frame.function.code.lines.get(instruction)?;
        Some(format!("{}:{line}: ", self.place))
    }

    /// The line that is being executed.
    pub fn line(&self) -> u32 {
        let frame = self.frames.last();
        frame.and_then(|frame| frame.function.code.lines.get(self.at)).copied().unwrap_or(1)
    }

    /// The kind and name of an operand of the current instruction, for error messages.
    pub(super) fn name_of(&self, source: Source) -> Option<(&'static str, String)> {
        let names = &self.frames.last()?.function.code.names;
        let is_operand =
            |name: &&(u32, Source, _, _)| name.0 as usize == self.at && name.1 == source;
        let (_, _, kind, name) = names.iter().find(is_operand)?;
        Some((kind, String::from_utf8_lossy(name).into_owned()))
    }

    pub(super) fn wrong_operand(&mut self, action: &str, source: Source, value: Value) -> Stop {
        let kind = value.type_name();
        let name = if self.caller_is_native { None } else { self.name_of(source) };
        self.fail(&match name {
            Some((role, name)) => format!("attempt to {action} {role} '{name}' (a {kind} value)"),
            None => format!("attempt to {action} a {kind} value"),
        })
    }

    /// Calls a function from a library or an operator, and returns its results.
    pub(crate) fn call_value(&mut self, function: Value, arguments: &[Value]) -> Run<Vec<Value>> {
        self.call_with(function, arguments, <[Value]>::to_vec)
    }

    /// Calls a function and returns its first result.
    pub fn call_first(&mut self, function: Value, arguments: &[Value]) -> Run<Value> {
        self.call_with(function, arguments, |results| results.first().copied().unwrap_or_default())
    }

    fn call_with<T>(
        &mut self,
        function: Value,
        arguments: &[Value],
        take: impl FnOnce(&[Value]) -> T,
    ) -> Run<T> {
        self.check_nesting()?;
        self.spend(6)?;
        let (len, at, frames) = (self.stack.len(), self.at, self.frames.len());
        self.stack.push(function);
        self.stack.extend_from_slice(arguments);

        let was_native = self.caller_is_native;
        self.caller_is_native = !matches!(function, Value::Function(_));
        self.nesting += 1;
        let called = self.call(len, arguments.len(), 0);
        let outcome = called.and_then(|is_new| if is_new { self.execute(frames) } else { Ok(()) });
        self.nesting -= 1;
        self.caller_is_native = was_native;
        outcome?;

        let results = take(&self.stack[len..self.top]);
        self.stack.truncate(len);
        self.at = at;
        Ok(results)
    }

    /// Evaluates `value[key]`. `source` is the operand that holds `value`, for error messages.
    pub(super) fn index(&mut self, value: Value, key: Value, source: Source) -> Run<Value> {
        let mut owner = value;
        for _ in 0..CHAIN_MAX {
            if let Value::Table(table) = owner {
                let found = self.heap.get(table, key);
                if !found.is_nil() || self.heap.tables[table as usize].metatable.is_none() {
                    return Ok(found);
                }
            }
            let handler = self.heap.metafield(owner, self.strings, "__index");
            match (handler, owner) {
                (Value::Nil, Value::Table(_)) => return Ok(Value::Nil),
                (Value::Nil, _) => return Err(self.wrong_operand("index", source, owner)),
                (handler, _) if handler.is_function() => {
                    return self.call_first(handler, &[owner, key]);
                }
                _ => owner = handler,
            }
            self.spend(1)?;
        }
        Err(self.fail("loop in gettable"))
    }

    pub(super) fn set_index(
        &mut self,
        value: Value,
        key: Value,
        new: Value,
        source: Source,
    ) -> Run<()> {
        let mut owner = value;
        for _ in 0..CHAIN_MAX {
            let mut handler = Value::Nil;
            if let Value::Table(table) = owner {
                let has_metatable = self.heap.tables[table as usize].metatable.is_some();
                if has_metatable && self.heap.get(table, key).is_nil() {
                    handler = self.heap.metafield(owner, self.strings, "__newindex");
                }
                if handler.is_nil() {
                    return self.set(table, key, new);
                }
            } else {
                handler = self.heap.metafield(owner, self.strings, "__newindex");
            }
            match handler {
                Value::Nil => return Err(self.wrong_operand("index", source, owner)),
                handler if handler.is_function() => {
                    return self.call_first(handler, &[owner, key, new]).map(drop);
                }
                _ => owner = handler,
            }
            self.spend(1)?;
        }
        Err(self.fail("loop in settable"))
    }

    /// Sets a key, without metatables.
    pub fn set(&mut self, table: Id, key: Value, value: Value) -> Run<()> {
        if self.heap.tables[table as usize].is_readonly {
            return Err(self.fail("Attempt to modify a readonly table"));
        }
        match key {
            Value::Nil => return Err(self.fail("table index is nil")),
            Value::Number(number) if number.is_nan() => return Err(self.fail("table index is NaN")),
            _ => {}
        }
        if self.heap.set(table, key, value) {
            self.spend(2)?;
        }
        Ok(())
    }

    /// The general case of a binary operator, which the interpreter loop does not handle inline.
    pub(super) fn binary(
        &mut self,
        operator: Operator,
        left: Value,
        right: Value,
        sources: (Source, Source),
    ) -> Run<Value> {
        Ok(Value::Bool(match operator {
            Operator::Equal => self.equal(left, right)?,
            Operator::Unequal => !self.equal(left, right)?,
            Operator::Less => self.less(left, right, false)?,
            Operator::LessOrEqual => self.less(left, right, true)?,
            Operator::Greater => self.less(right, left, false)?,
            Operator::GreaterOrEqual => self.less(right, left, true)?,
            _ => return self.arithmetic(operator, left, right, sources),
        }))
    }

    fn arithmetic(
        &mut self,
        operator: Operator,
        left: Value,
        right: Value,
        sources: (Source, Source),
    ) -> Run<Value> {
        if let (Some(first), Some(second)) = (self.number(left)?, self.number(right)?) {
            return Ok(Value::Number(match operator {
                Operator::Add => first + second,
                Operator::Subtract => first - second,
                Operator::Multiply => first * second,
                Operator::Divide => first / second,
                Operator::Modulo => first - (first / second).floor() * second,
                _ => {
                    self.surcharge(3)?;
                    libm::pow(first, second)
                }
            }));
        }

        let name = match operator {
            Operator::Add => "__add",
            Operator::Subtract => "__sub",
            Operator::Multiply => "__mul",
            Operator::Divide => "__div",
            Operator::Modulo => "__mod",
            _ => "__pow",
        };
        let handler = self.handler(left, right, name);
        if !handler.is_nil() {
            return self.call_first(handler, &[left, right]);
        }

        let is_left = self.number(left)?.is_none();
        let (source, value) = if is_left { (sources.0, left) } else { (sources.1, right) };
        Err(self.wrong_operand("perform arithmetic on", source, value))
    }

    /// The metamethod of the first operand that has it.
    fn handler(&self, left: Value, right: Value, name: &str) -> Value {
        let first = self.heap.metafield(left, self.strings, name);
        if first.is_nil() { self.heap.metafield(right, self.strings, name) } else { first }
    }

    pub(super) fn minus(&mut self, value: Value, source: Source) -> Run<Value> {
        if let Some(number) = self.number(value)? {
            return Ok(Value::Number(-number));
        }
        let handler = self.heap.metafield(value, self.strings, "__unm");
        if handler.is_nil() {
            return Err(self.wrong_operand("perform arithmetic on", source, value));
        }
        self.call_first(handler, &[value, value])
    }

    pub(super) fn length(&mut self, value: Value, source: Source) -> Run<Value> {
        Ok(Value::Number(match value {
            Value::Text(text) => self.heap.bytes(text).len() as f64,
            Value::Table(table) => self.heap.len(table) as f64,
            _ => return Err(self.wrong_operand("get length of", source, value)),
        }))
    }

    /// Concatenates `count` consecutive stack values.
    pub(super) fn concat(&mut self, first: usize, count: usize, source: Source) -> Run<Value> {
        let mut joined = Vec::with_capacity(64);
        let is_plain = |value: &Value| matches!(value, Value::Text(_) | Value::Number(_));
        if self.stack[first..first + count].iter().all(is_plain) {
            self.surcharge(count / 2)?;
            let head = match self.stack[first] {
                Value::Text(head) if !self.is_legacy() => Some(head),
                _ => None,
            };
            let head = head.filter(|&head| self.heap.bytes(head).len() >= APPEND_BYTES_MIN);
            for at in first + usize::from(head.is_some())..first + count {
                self.write(self.stack[at], &mut joined)?;
            }
            let Some(head) = head else {
                return self.new_text(joined);
            };
            self.spend(2 + joined.len() / super::STEP_BYTES)?;
            return self.heap.append(head, &joined).ok_or(Stop::Limit);
        }

        // The operator is right-associative.
        let mut right = self.stack[first + count - 1];
        for at in (first..first + count - 1).rev() {
            let left = self.stack[at];
            if is_plain(&left) && is_plain(&right) {
                joined.clear();
                self.write(left, &mut joined)?;
                self.write(right, &mut joined)?;
                right = self.new_text(joined.as_slice())?;
                continue;
            }
            let handler = self.handler(left, right, "__concat");
            if handler.is_nil() {
                let is_left = !is_plain(&left);
                let offset = (if is_left { at } else { at + 1 }) - first;
                let wrong = if is_left { left } else { right };
                return Err(self.wrong_operand("concatenate", source + offset as Source, wrong));
            }
            right = self.call_first(handler, &[left, right])?;
        }
        Ok(right)
    }

    /// Appends a string or a number to `out`.
    pub(super) fn write(&mut self, value: Value, out: &mut Vec<u8>) -> Run<()> {
        match value {
            Value::Text(text) => {
                let len = self.heap.bytes(text).len();
                self.spend_bytes(len)?;
                self.reserve(out.len() + len)?;
                out.extend_from_slice(self.heap.bytes(text));
            }
            Value::Number(number) => {
                self.spend_number(number)?;
                self.reserve(out.len())?;
                number::write(number, out);
            }
            _ => {}
        }
        Ok(())
    }

    /// Charges for writing a number.
    pub(super) fn spend_number(&mut self, number: f64) -> Run<()> {
        self.spend(number::steps(number))?;
        self.surcharge(1 + number::extreme_steps(number))
    }

    /// Charges for formatting a number, except in the legacy dialect.
    pub fn surcharge_number(&mut self, number: f64) -> Run<()> {
        if self.is_legacy() { Ok(()) } else { self.spend_number(number) }
    }

    pub(crate) fn equal(&mut self, left: Value, right: Value) -> Run<bool> {
        match (left, right) {
            (Value::Text(first), Value::Text(second)) => {
                let len = self.heap.bytes(first).len().min(self.heap.bytes(second).len());
                self.spend_bytes(len)?;
            }
            (Value::Table(first), Value::Table(second)) if first != second => {
                let handler = self.heap.metafield(left, None, "__eq");
                let other = self.heap.metafield(right, None, "__eq");
                if handler.is_nil() || !self.heap.equal(handler, other) {
                    return Ok(false);
                }
                return Ok(self.call_first(handler, &[left, right])?.is_true());
            }
            _ => {}
        }
        Ok(self.heap.equal(left, right))
    }

    /// Evaluates `left < right`, or `left <= right` if `or_equal` is set.
    pub(crate) fn less(&mut self, left: Value, right: Value, or_equal: bool) -> Run<bool> {
        let order = match (left, right) {
            (Value::Number(first), Value::Number(second)) => first.partial_cmp(&second),
            (Value::Text(first), Value::Text(second)) => {
                let (first, second) = (self.heap.bytes(first), self.heap.bytes(second));
                let (order, len) = (first.cmp(second), first.len().min(second.len()));
                self.spend_bytes(len)?;
                Some(order)
            }
            _ => return self.less_by_handler(left, right, or_equal),
        };
        Ok(order == Some(Ordering::Less) || or_equal && order == Some(Ordering::Equal))
    }

    fn less_by_handler(&mut self, left: Value, right: Value, or_equal: bool) -> Run<bool> {
        let common = |vm: &mut Self, name: &str| {
            let method = vm.heap.metafield(left, vm.strings, name);
            let other = vm.heap.metafield(right, vm.strings, name);
            Some(method).filter(|method| !method.is_nil() && vm.heap.equal(*method, other))
        };
        if let Some(handler) = common(self, if or_equal { "__le" } else { "__lt" }) {
            return Ok(self.call_first(handler, &[left, right])?.is_true());
        }
        if or_equal && let Some(handler) = common(self, "__lt") {
            return Ok(!self.call_first(handler, &[right, left])?.is_true());
        }
        let (first, second) = (left.type_name(), right.type_name());
        Err(self.fail(&match first == second {
            true => format!("attempt to compare two {first} values"),
            false => format!("attempt to compare {first} with {second}"),
        }))
    }

    /// Validates a numeric `for`, and subtracts one step so that `ForLoop` reaches the start value.
    pub(super) fn prepare_for_loop(&mut self, base: usize) -> Run<()> {
        let mut range = [0.0; 3];
        for (at, name) in ["initial value", "limit", "step"].iter().enumerate() {
            let Some(number) = self.number(self.stack[base + at])? else {
                return Err(self.fail(&format!("'for' {name} must be a number")));
            };
            range[at] = number;
        }
        range[0] -= range[2];
        for (at, number) in range.into_iter().enumerate() {
            self.stack[base + at] = Value::Number(number);
        }
        Ok(())
    }

    /// Converts a number or a numeric string to a number.
    pub fn number(&mut self, value: Value) -> Run<Option<f64>> {
        Ok(match value {
            Value::Number(number) => Some(number),
            Value::Text(text) => {
                self.surcharge(number::parse_steps(self.heap.bytes(text).len()))?;
                number::parse(self.heap.bytes(text))
            }
            _ => None,
        })
    }

    /// Formats a value as `tostring` does, without metatables. Tables and functions get sequential
    /// IDs instead of addresses.
    pub(super) fn stringify(&mut self, value: Value) -> Vec<u8> {
        let key = match value {
            Value::Nil => return b"nil".to_vec(),
            Value::Bool(flag) => return flag.to_string().into_bytes(),
            Value::Null => return b"userdata: (nil)".to_vec(),
            Value::Text(_) | Value::Number(_) => {
                let mut out = Vec::new();
                match value {
                    Value::Number(number) => number::write(number, &mut out),
                    Value::Text(text) => out.extend_from_slice(self.heap.bytes(text)),
                    _ => {}
                }
                return out;
            }
            _ => self.heap.key(value),
        };

        self.heap.meter.surcharge(12);
        self.heap.meter.allocate(2 * SLOT_BYTES);
        let count = self.state.object_ids.len();
        let number = *self.state.object_ids.entry(key).or_insert(count);
        format!("{}: {:#010x}", value.type_name(), number + 1).into_bytes()
    }
}
