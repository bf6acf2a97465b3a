//! Coroutines. Resuming one swaps its stack and call frames with the running ones.

use super::heap::{Id, SLOT_BYTES, Value};
use super::stdlib::Native;
use super::vm::{Arguments, Frame, Run, Stop, Vm};

/// The fixed memory of a coroutine, excluding its stack.
const COROUTINE_BYTES: usize = 512;

#[derive(Debug)]
pub(super) struct Coroutine {
    stack: Vec<Value>,
    frames: Vec<Frame>,
    state: State,
    /// The native call depth at which it was resumed. It can yield only at that depth.
    nesting: u32,
    /// The memory that is counted for its stack.
    bytes: usize,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum State {
    New,
    Suspended,
    /// Running, or waiting for a coroutine that it resumed.
    Normal,
    Dead,
}

pub(super) const FUNCTIONS: &[(&str, Native)] = &[
    ("create", create),
    ("resume", resume),
    ("running", running),
    ("status", status),
    ("wrap", wrap),
    ("yield", yield_values),
    (" resume", resume_wrapped),
];

fn create(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let function = vm.function_argument(arguments, 0)?;
    let id = vm.new_coroutine(function)?;
    vm.give(Value::Thread(id))
}

fn thread(vm: &mut Vm<'_>, arguments: Arguments) -> Run<Id> {
    match vm.argument(arguments, 0) {
        Value::Thread(id) => Ok(id),
        _ => Err(vm.wrong_argument(0, "coroutine expected")),
    }
}

fn resume(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let id = thread(vm, arguments)?;
    let inputs = vm.rest(arguments, 1).to_vec();
    let (is_ok, values) = match vm.resume(id, &inputs) {
        Ok(values) => (true, values),
        Err(Stop::Error(error)) => (false, vec![error]),
        Err(stop) => return Err(stop),
    };
    vm.stack.push(Value::Bool(is_ok));
    vm.stack.extend_from_slice(&values);
    Ok(values.len() + 1)
}

fn running(vm: &mut Vm<'_>, _: Arguments) -> Run<usize> {
    let running = vm.running.map_or(Value::Nil, Value::Thread);
    vm.give(running)
}

fn status(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let id = thread(vm, arguments)?;
    let text = match vm.coroutines[id as usize].state {
        _ if vm.running == Some(id) => "running",
        State::New | State::Suspended => "suspended",
        State::Normal => "normal",
        State::Dead => "dead",
    };
    vm.give_text(text)
}

/// Returns a function that resumes the coroutine and propagates its errors.
fn wrap(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let function = vm.function_argument(arguments, 0)?;
    let id = vm.new_coroutine(function)?;
    vm.push_bound(" resume", Value::Thread(id))
}

fn resume_wrapped(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let id = thread(vm, arguments)?;
    let inputs = vm.rest(arguments, 1).to_vec();
    let values = match vm.resume(id, &inputs) {
        Err(Stop::Error(error @ Value::Text(_))) => {
            let text = vm.text_of(error);
            return Err(vm.fail_with(&text));
        }
        outcome => outcome?,
    };
    vm.stack.extend_from_slice(&values);
    Ok(values.len())
}

fn yield_values(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let coroutine = vm.running.map(|id| &vm.coroutines[id as usize]);
    if coroutine.is_none_or(|coroutine| coroutine.nesting != vm.nesting) {
        return Err(vm.raise("attempt to yield across metamethod/C-call boundary"));
    }
    vm.yielded = vm.rest(arguments, 0).to_vec();
    Err(Stop::Yield)
}

impl Vm<'_> {
    fn new_coroutine(&mut self, function: Value) -> Run<Id> {
        self.spend(8)?;
        self.allocate(COROUTINE_BYTES)?;
        let (stack, frames) = (vec![function], Vec::new());
        self.coroutines.push(Coroutine { stack, frames, state: State::New, nesting: 0, bytes: 0 });
        Ok((self.coroutines.len() - 1) as Id)
    }

    /// Runs a coroutine until it yields or ends.
    pub(super) fn resume(&mut self, id: Id, inputs: &[Value]) -> Run<Vec<Value>> {
        let at = id as usize;
        let state = self.coroutines[at].state;
        if !matches!(state, State::New | State::Suspended) {
            let kind = if state == State::Dead { "dead" } else { "non-suspended" };
            return Err(self.raise(format!("cannot resume {kind} coroutine")));
        }
        self.check_nesting()?;
        self.surcharge(4)?;

        // Only suspended stacks are counted as memory. The running stack has a fixed bound.
        let caller_bytes = self.trim_stack();
        self.heap.meter.allocate(caller_bytes);
        self.nesting += 1;
        let caller_state = (self.running.replace(id), self.at, self.caller_is_native);
        self.caller_is_native = false;
        self.coroutines[at].state = State::Normal;
        self.coroutines[at].nesting = self.nesting;
        self.swap(at);

        let outcome = self.run_coroutine(state, inputs);
        let values = match &outcome {
            Ok(()) => self.stack.get(..self.top).unwrap_or_default().to_vec(),
            Err(Stop::Yield) => std::mem::take(&mut self.yielded),
            Err(_) => Vec::new(),
        };
        if !matches!(outcome, Err(Stop::Yield)) {
            (self.stack, self.frames) = (Vec::new(), Vec::new());
        }

        let bytes = self.trim_stack();
        self.heap
            .meter
            .release(caller_bytes + std::mem::replace(&mut self.coroutines[at].bytes, bytes));
        self.heap.meter.allocate(bytes);
        self.swap(at);
        self.nesting -= 1;
        (self.running, self.at, self.caller_is_native) = caller_state;
        self.coroutines[at].state = match outcome {
            Err(Stop::Yield) => State::Suspended,
            _ => State::Dead,
        };

        match outcome {
            Ok(()) | Err(Stop::Yield) => {
                self.spend(values.len())?;
                Ok(values)
            }
            Err(stop) => Err(stop),
        }
    }

    /// Frees the spare capacity of the running stack, and returns its size in bytes.
    fn trim_stack(&mut self) -> usize {
        let (values, frames) = (self.stack.len(), self.frames.len());
        if self.stack.capacity() > 4 * values + 64 {
            self.stack.shrink_to(2 * values);
        }
        if self.frames.capacity() > 4 * frames + 8 {
            self.frames.shrink_to(2 * frames);
        }
        SLOT_BYTES * (values + 4 * frames)
    }

    fn swap(&mut self, at: usize) {
        let coroutine = &mut self.coroutines[at];
        std::mem::swap(&mut self.stack, &mut coroutine.stack);
        std::mem::swap(&mut self.frames, &mut coroutine.frames);
    }

    fn run_coroutine(&mut self, state: State, inputs: &[Value]) -> Run<()> {
        let first = self.stack.len();
        self.stack.extend_from_slice(inputs);
        if state == State::New {
            self.call(0, inputs.len(), 0)?;
        } else {
            self.finish_call(first, inputs.len());
        }
        self.execute(0)
    }
}
