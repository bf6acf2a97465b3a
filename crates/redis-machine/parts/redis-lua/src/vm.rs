//! The virtual machine: call frames and the interpreter loop.
//!
//! A frame's registers are the stack slots starting at its base. For a call, the arguments follow
//! the function on the stack, and the results overwrite the function.

use std::rc::Rc;

use foldhash::HashMap;

use super::code::{CONSTANTS, Instruction, Operator, Source};
use super::coroutine::Coroutine;
use super::heap::{Closure, Heap, Id, Loaded, Value};
use super::image::Image;
use super::shape::Shape;
use super::stdlib::json_options::Options;
use super::table::{Key, Table};
use super::{CHUNK, Host, Library, Registry};

/// The reason why execution is unwinding.
#[derive(Debug)]
pub enum Stop {
    /// An error, which `pcall` catches.
    Error(Value),
    /// The steps or the memory are exhausted. Scripts cannot catch this.
    Limit,
    /// A coroutine yields.
    Yield,
}

/// The result of executing Lua code.
pub type Run<T> = Result<T, Stop>;

/// The virtual machine for one run of a script.
pub struct Vm<'a> {
    /// The heap.
    pub heap: Heap,
    /// The program that executes commands.
    pub host: &'a mut dyn Host,
    /// The host's library.
    pub(super) extra: &'static Library,
    pub(super) stack: Vec<Value>,
    pub(super) frames: Vec<Frame>,
    /// The stack index after the last value of a variable-length result.
    pub(super) top: usize,
    /// The program counter of the top frame.
    pub(super) at: usize,
    /// The memory limit of the run.
    pub(super) granted_bytes: u64,
    /// The depth of nested calls from native code.
    pub(super) nesting: u32,
    /// Whether the current native function was called by native code rather than by Lua code.
    pub(super) caller_is_native: bool,
    pub(super) image: Image,
    pub(super) strings: Option<Id>,
    pub(super) coroutines: Vec<Coroutine>,
    pub(super) running: Option<Id>,
    pub(super) yielded: Vec<Value>,
    /// The state of the libraries.
    pub state: State,
    /// The name of the script in errors.
    pub place: &'static str,
    /// The functions registered so far, while a library is being loaded.
    pub registry: Option<Registry>,
    /// A buffer for the replies of commands.
    pub reply: Vec<u8>,
}

impl std::fmt::Debug for Vm<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Vm").field("place", &self.place).finish_non_exhaustive()
    }
}

/// The state that the libraries keep outside the heap.
#[derive(Clone, Debug)]
pub struct State {
    /// The state of the random number generator.
    pub(super) random: u64,
    pub(super) json: Options,
    /// The options of each instance that `cjson.new` has created.
    pub(super) json_instances: Vec<Options>,
    /// The RESP version in which the script receives replies.
    pub protocol: u8,
    /// The IDs that `tostring` prints instead of addresses.
    pub(super) object_ids: HashMap<Key, usize>,
}

#[derive(Debug)]
pub(super) struct Frame {
    pub(super) function: Rc<Loaded>,
    cells: Rc<[Id]>,
    pub(super) base: usize,
    pub(super) at: usize,
    /// The stack index for the results. `results` is their expected count plus one, or zero for
    /// all.
    to: usize,
    results: u8,
    /// The number of varargs, which are stored just below `base`.
    extra: usize,
}

/// Why the interpreter loop left a frame. `at` is the callee's stack index, and `count` arguments
/// follow it.
enum Exit {
    Call { at: usize, count: usize, results: u8 },
    TailCall { at: usize, count: usize },
    Return,
}

const STACK_MAX: usize = 1 << 18;
const FRAMES_MAX: usize = 16_000;

/// The number of values moved per step.
pub(super) const MOVED_VALUES: usize = 32;

impl<'a> Vm<'a> {
    pub(super) fn new(
        heap: Heap,
        image: Image,
        extra: &'static Library,
        host: &'a mut dyn Host,
    ) -> Self {
        Self {
            granted_bytes: heap.meter.left.bytes,
            heap,
            host,
            extra,
            stack: Vec::with_capacity(60),
            frames: Vec::with_capacity(8),
            top: 0,
            at: 0,
            nesting: 0,
            caller_is_native: false,
            strings: Some(image.strings),
            image,
            coroutines: Vec::new(),
            running: None,
            yielded: Vec::new(),
            state: State {
                random: 0,
                json: Options::default(),
                json_instances: Vec::new(),
                protocol: 2,
                object_ids: HashMap::default(),
            },
            place: CHUNK,
            registry: None,
            reply: Vec::new(),
        }
    }

    /// Allocates a string and charges for it.
    pub fn new_text(&mut self, bytes: impl AsRef<[u8]>) -> Run<Value> {
        let bytes = bytes.as_ref();
        self.spend(2 + bytes.len() / super::STEP_BYTES)?;
        self.reserve(bytes.len())?;
        Ok(self.heap.text(bytes))
    }

    /// Returns an interned string, for a value that many calls return, such as a type name.
    pub fn common_text(&mut self, bytes: &[u8]) -> Run<Value> {
        self.spend(2 + bytes.len() / super::STEP_BYTES)?;
        Ok(self.heap.interned(bytes))
    }

    /// Allocates an empty table and charges for it.
    pub fn new_table(&mut self) -> Run<Id> {
        self.shaped_table(Shape::default())
    }

    fn shaped_table(&mut self, shape: Shape) -> Run<Id> {
        self.spend(5)?;
        Ok(self.heap.table(Table::with_shape(shape)))
    }

    /// The table `arg` of a vararg function, whose `count` values end at `end`.
    fn argument_table(&mut self, end: usize, count: usize) -> Run<Value> {
        self.spend(4 + count)?;
        let table = self.shaped_table(Shape::new(count, 1))?;
        self.heap.append_values(table, 1, &self.stack[end - count..end]);
        self.heap.set_named(table, "n", Value::Number(count as f64));
        Ok(Value::Table(table))
    }

    /// Starts a call. Returns `true` if it pushed a frame; a native function completes immediately.
    pub(super) fn call(&mut self, at: usize, mut count: usize, results: u8) -> Run<bool> {
        let mut function = self.stack[at];
        if !function.is_function() {
            let handler = self.heap.metafield(function, self.strings, "__call");
            if !handler.is_function() {
                let source = self.frames.last().and_then(|frame| at.checked_sub(frame.base));
                let source = source.and_then(|source| Source::try_from(source).ok());
                return Err(self.wrong_operand("call", source.unwrap_or(CONSTANTS), function));
            }
            self.surcharge((self.stack.len() - at) / MOVED_VALUES)?;
            self.stack.insert(at, handler);
            (function, count) = (handler, count + 1);
        }

        let (library, index, arguments) = match function {
            Value::Native(library, index) => (library, index, Arguments { at: at + 1, count }),
            Value::Bound(id) => {
                let (library, index, first) = self.heap.bound[id as usize];
                self.stack[at] = first;
                (library, index, Arguments { at, count: count + 1 })
            }
            Value::Function(id) => {
                let Closure { function, cells } = self.heap.closures[id as usize].clone();
                self.enter(function, cells, at, count, results)?;
                return Ok(true);
            }
            _ => return Ok(false),
        };

        let native = self.library(library.into()).functions[usize::from(index)].1;
        let len = self.stack.len();
        self.surcharge(count / 4)?;
        let returned = native(self, arguments)?;
        let first = self.stack.len() - returned;
        self.deliver(first, returned, at, results);
        let end = if results == 0 { self.top } else { at + usize::from(results) };
        self.stack.truncate(len.max(end));
        Ok(false)
    }

    fn enter(
        &mut self,
        function: Rc<Loaded>,
        cells: Rc<[Id]>,
        at: usize,
        count: usize,
        results: u8,
    ) -> Run<()> {
        let code = &function.code;
        let (first, parameters) = (at + 1, usize::from(code.parameters));
        let base = if code.is_vararg { first + count } else { first };
        let end = base + usize::from(code.registers).max(parameters);
        let registers = usize::from(code.registers);
        if end > STACK_MAX || self.frames.len() >= FRAMES_MAX {
            return Err(self.fail("stack overflow"));
        }
        if self.stack.len() < end {
            self.stack.resize(end, Value::Nil);
        }

        let mut extra = 0;
        if code.is_vararg {
            let fixed = count.min(parameters);
            self.stack.copy_within(first..first + fixed, base);
            // The varargs remain just below the base.
            extra = count - fixed;
        }
        let missing = count.min(parameters)..parameters;
        self.stack[base..][missing].fill(Value::Nil);
        self.frames.push(Frame { function, cells, base, at: 0, to: at, results, extra });
        self.spend(registers / 16)
    }

    /// Moves results to `to`, truncating them or padding them with nil.
    fn deliver(&mut self, first: usize, count: usize, to: usize, results: u8) {
        let wanted = if results == 0 { count } else { usize::from(results) - 1 };
        if self.stack.len() < to + wanted {
            self.stack.resize(to + wanted, Value::Nil);
        }
        let returned = count.min(wanted);
        if wanted > 4 {
            self.heap.meter.surcharge(wanted / 8);
        }
        self.stack.copy_within(first..first + returned, to);
        self.stack[to + returned..to + wanted].fill(Value::Nil);
        self.top = to + wanted;
    }

    /// Pops the top frame, and returns these values to its caller.
    pub(super) fn leave(&mut self, first: usize, count: usize) {
        if let Some(frame) = self.frames.pop() {
            self.deliver(first, count, frame.to, frame.results);
        }
    }

    /// Completes the top frame's suspended call with these values.
    pub(super) fn finish_call(&mut self, first: usize, count: usize) {
        let Some(frame) = self.frames.last() else {
            return;
        };
        match frame.function.code.instructions[frame.at - 1] {
            Instruction::Call { at, results, .. } => {
                self.deliver(first, count, frame.base + usize::from(at), results);
            }
            _ => self.leave(first, count),
        }
    }

    /// Executes until no more than `floor` frames are left.
    pub(super) fn execute(&mut self, floor: usize) -> Run<()> {
        while self.frames.len() > floor {
            // Calls are made here because native code can recurse, and `execute_frame` has a large
            // stack frame.
            match self.execute_frame()? {
                Exit::Call { at, count, results } => _ = self.call(at, count, results)?,
                Exit::TailCall { at, count } => self.tail_call(at, count)?,
                Exit::Return => {}
            }
        }
        Ok(())
    }

    /// Executes the top frame until it returns or calls a function.
    fn execute_frame(&mut self) -> Run<Exit> {
        let Some(frame) = self.frames.last() else {
            return Ok(Exit::Return);
        };
        let (function, cells) = (Rc::clone(&frame.function), Rc::clone(&frame.cells));
        let (base, extra, mut at) = (frame.base, frame.extra, frame.at);
        let instructions = &function.code.instructions[..];
        let constants = &function.constants[..];

        macro_rules! register {
            ($register:expr) => {
                self.stack[base + usize::from($register)]
            };
        }
        macro_rules! value {
            ($source:expr) => {
                match $source {
                    source if source < CONSTANTS => register!(source),
                    source => constants[usize::from(source - CONSTANTS)],
                }
            };
        }

        loop {
            self.at = at;
            let instruction = instructions[at];
            at += 1;
            match self.heap.meter.left.steps.checked_sub(1) {
                Some(left) => self.heap.meter.left.steps = left,
                None => return Err(Stop::Limit),
            }
            match instruction {
                Instruction::Move { to, from } => register!(to) = value!(from),
                Instruction::Constant { to, at } => register!(to) = constants[at as usize],
                Instruction::Nil { from, count } => {
                    self.heap.meter.surcharge(usize::from(count) / MOVED_VALUES);
                    self.stack[base + usize::from(from)..][..usize::from(count)].fill(Value::Nil);
                }
                Instruction::Enclose { at } => register!(at) = self.heap.cell(register!(at)),
                Instruction::GetCell { to, cell } => {
                    if let Value::Cell(cell) = register!(cell) {
                        register!(to) = self.heap.cells[cell as usize];
                    }
                }
                Instruction::SetCell { cell, from } => {
                    if let Value::Cell(cell) = register!(cell) {
                        self.heap.set_cell(cell, value!(from));
                    }
                }
                Instruction::GetUpvalue { to, at } => {
                    register!(to) = self.heap.cells[cells[usize::from(at)] as usize];
                }
                Instruction::SetUpvalue { at, from } => {
                    self.heap.set_cell(cells[usize::from(at)], value!(from));
                }
                Instruction::GetGlobal { to, name } => {
                    let globals = Value::Table(self.image.globals);
                    register!(to) = self.index(globals, constants[name as usize], CONSTANTS)?;
                }
                Instruction::SetGlobal { from, name } => {
                    let globals = Value::Table(self.image.globals);
                    self.set_index(globals, constants[name as usize], value!(from), CONSTANTS)?;
                }
                Instruction::Index { to, value, key } => {
                    register!(to) = self.index(value!(value), value!(key), value)?;
                }
                Instruction::SetIndex { value, key, from } => {
                    self.set_index(value!(value), value!(key), value!(from), value)?;
                }
                Instruction::Method { to, value, name } => {
                    let object = value!(value);
                    let method = self.index(object, value!(name), value)?;
                    register!(to) = method;
                    register!(to + 1) = object;
                }
                Instruction::Table { to, values, keys } => {
                    let shape = Shape::new(values.into(), keys.into());
                    register!(to) = Value::Table(self.shaped_table(shape)?);
                }
                Instruction::Arguments { to } => {
                    register!(to) = self.argument_table(base, extra)?
                }
                Instruction::Append { table, from, count, at } => {
                    let first = base + usize::from(from);
                    let end = if count == 0 { self.top } else { first + usize::from(count) - 1 };
                    self.spend(end - first)?;
                    if let Value::Table(table) = register!(table) {
                        self.heap.append_values(table, at as usize, &self.stack[first..end]);
                    }
                }
                Instruction::Binary { to, operator, left, right } => {
                    let sides = (value!(left), value!(right));
                    register!(to) = match (operator, sides) {
                        (Operator::Add, (Value::Number(left), Value::Number(right))) => {
                            Value::Number(left + right)
                        }
                        (Operator::Subtract, (Value::Number(left), Value::Number(right))) => {
                            Value::Number(left - right)
                        }
                        (Operator::Less, (Value::Number(left), Value::Number(right))) => {
                            Value::Bool(left < right)
                        }
                        _ => self.binary(operator, sides.0, sides.1, (left, right))?,
                    };
                }
                Instruction::Concat { to, from, count } => {
                    let first = base + usize::from(from);
                    register!(to) = self.concat(first, usize::from(count), from.into())?;
                }
                Instruction::Not { to, from } => {
                    register!(to) = Value::Bool(!value!(from).is_true())
                }
                Instruction::Minus { to, from } => {
                    register!(to) = self.minus(value!(from), from)?
                }
                Instruction::Length { to, from } => {
                    register!(to) = self.length(value!(from), from)?;
                }
                Instruction::Jump { to } => at = to as usize,
                Instruction::JumpIf { from, to } => {
                    if value!(from).is_true() {
                        at = to as usize;
                    }
                }
                Instruction::JumpUnless { from, to } => {
                    if !value!(from).is_true() {
                        at = to as usize;
                    }
                }
                Instruction::Call { at: slot, arguments, results } => {
                    let first = base + usize::from(slot);
                    let end =
                        if arguments == 0 { self.top } else { first + usize::from(arguments) };
                    self.save_pc(at);
                    return Ok(Exit::Call { at: first, count: end - first - 1, results });
                }
                Instruction::TailCall { at: slot, arguments } => {
                    let first = base + usize::from(slot);
                    let end =
                        if arguments == 0 { self.top } else { first + usize::from(arguments) };
                    self.save_pc(at);
                    return Ok(Exit::TailCall { at: first, count: end - first - 1 });
                }
                Instruction::Return { from, count } => {
                    let first = base + usize::from(from);
                    let end = if count == 0 { self.top } else { first + usize::from(count) - 1 };
                    self.leave(first, end - first);
                    return Ok(Exit::Return);
                }
                Instruction::Vararg { to, count } => {
                    self.spend(extra)?;
                    self.deliver(base - extra, extra, base + usize::from(to), count);
                }
                Instruction::Closure { to, at } => {
                    let code = &function.code.functions[at as usize];
                    let inner = Rc::clone(&function.inner[at as usize]);
                    let capture = |&(is_local, at): &(bool, u8)| match register!(at) {
                        Value::Cell(cell) if is_local => cell,
                        _ => cells[usize::from(at)],
                    };
                    let cells = code.upvalues.iter().map(capture).collect();
                    register!(to) = self.heap.function(inner, cells);
                    self.spend(4)?;
                }
                Instruction::ForPrepare { at: slot, to } => {
                    self.prepare_for_loop(base + usize::from(slot))?;
                    at = to as usize;
                }
                Instruction::ForLoop { at: slot, to } => {
                    let slot = base + usize::from(slot);
                    let [Value::Number(start), Value::Number(limit), Value::Number(step)] =
                        [self.stack[slot], self.stack[slot + 1], self.stack[slot + 2]]
                    else {
                        continue;
                    };
                    let next = start + step;
                    let continues = if step > 0.0 { next <= limit } else { limit <= next };
                    if continues {
                        self.stack[slot] = Value::Number(next);
                        self.stack[slot + 3] = Value::Number(next);
                        at = to as usize;
                    }
                }
                Instruction::IteratorPrepare { at } => {
                    let slot = base + usize::from(at);
                    self.stack.copy_within(slot..slot + 3, slot + 3);
                }
                Instruction::IteratorLoop { at: slot, to } => {
                    let next = register!(slot + 3);
                    if !next.is_nil() {
                        register!(slot + 2) = next;
                        at = to as usize;
                    }
                }
            }
        }
    }

    fn save_pc(&mut self, at: usize) {
        if let Some(frame) = self.frames.last_mut() {
            frame.at = at;
        }
    }

    /// Performs a tail call. A Lua callee replaces the top frame.
    fn tail_call(&mut self, at: usize, count: usize) -> Run<()> {
        if !self.call(at, count, 0)? {
            self.leave(at, self.top - at);
            return Ok(());
        }
        let Some(mut callee) = self.frames.pop() else {
            return Ok(());
        };
        let Some(caller) = self.frames.pop() else {
            return Ok(());
        };

        // Move the varargs together with the registers.
        let first = callee.base - callee.extra;
        let end = callee.base + usize::from(callee.function.code.registers);
        let to = caller.to + 1;
        self.stack.copy_within(first..end, to);
        (callee.base, callee.to, callee.results) = (to + callee.extra, caller.to, caller.results);
        self.frames.push(callee);
        Ok(())
    }
}

/// The position of a native function's arguments on the stack. The function pushes its results and
/// returns their number.
#[derive(Clone, Copy, Debug)]
pub struct Arguments {
    /// The stack index of the first argument.
    pub at: usize,
    /// The number of arguments.
    pub count: usize,
}
