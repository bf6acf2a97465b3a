//! Coroutines. Resuming one swaps its stack and call frames with the running ones.

use super::heap::{Id, SLOT_BYTES, Value};
use super::stdlib::Native;
use super::vm::{Arguments, Frame, Run, Stop, Vm};

/// The memory of a coroutine besides the values in its stack.
const COROUTINE_BYTES: usize = 512;

#[derive(Debug)]
pub(super) struct Coroutine {
    stack: Vec<Value>,
    frames: Vec<Frame>,
    state: State,
    /// How many calls from libraries were under way when it went on. It can only stop at that depth.
    nesting: u32,
    /// The memory that is counted for its stack.
    bytes: usize,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum State {
    New,
    Suspended,
    /// It runs, or has resumed another one.
    Normal,
    Dead,
}

pub(super) const FUNCTIONS: &[(&str, Native)] = &[
    ("create", create),
    ("resume", resume),
    ("running", running),
    ("status", status),
    ("wrap", wrap),
    ("yield", pause),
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
    let given = vm.rest(arguments, 1).to_vec();
    let (is_fine, values) = match vm.resume(id, &given) {
        Ok(values) => (true, values),
        Err(Stop::Error(error)) => (false, vec![error]),
        Err(stop) => return Err(stop),
    };
    vm.stack.push(Value::Bool(is_fine));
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

/// A function that resumes the coroutine, and passes its errors on.
fn wrap(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let function = vm.function_argument(arguments, 0)?;
    let id = vm.new_coroutine(function)?;
    vm.give_bound(" resume", Value::Thread(id))
}

fn resume_wrapped(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let id = thread(vm, arguments)?;
    let given = vm.rest(arguments, 1).to_vec();
    let values = match vm.resume(id, &given) {
        Err(Stop::Error(error @ Value::Text(_))) => {
            let text = vm.text_of(error);
            return Err(vm.fail_with(&text));
        }
        outcome => outcome?,
    };
    vm.stack.extend_from_slice(&values);
    Ok(values.len())
}

fn pause(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let coroutine = vm.running.map(|id| &vm.coroutines[id as usize]);
    if coroutine.is_none_or(|coroutine| coroutine.nesting != vm.nesting) {
        return Err(vm.raise("attempt to yield across metamethod/C-call boundary"));
    }
    vm.passed = vm.rest(arguments, 0).to_vec();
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

    /// Lets a coroutine go on until it yields or ends.
    pub(super) fn resume(&mut self, id: Id, given: &[Value]) -> Run<Vec<Value>> {
        let at = id as usize;
        let state = self.coroutines[at].state;
        if !matches!(state, State::New | State::Suspended) {
            let kind = if state == State::Dead { "dead" } else { "non-suspended" };
            return Err(self.raise(format!("cannot resume {kind} coroutine")));
        }
        self.check_nesting()?;
        self.surcharge(4)?;
        // A stack counts as memory while it waits. The one that runs has a fixed bound.
        let waiting = self.trim_stack();
        self.heap.meter.allocate(waiting);
        self.nesting += 1;
        let outside = (self.running.replace(id), self.at, self.is_called_inside);
        self.is_called_inside = false;
        self.coroutines[at].state = State::Normal;
        self.coroutines[at].nesting = self.nesting;
        self.swap(at);
        let outcome = self.go_on(state, given);
        let values = match &outcome {
            Ok(()) => self.stack.get(..self.top).unwrap_or_default().to_vec(),
            Err(Stop::Yield) => std::mem::take(&mut self.passed),
            Err(_) => Vec::new(),
        };
        if !matches!(outcome, Err(Stop::Yield)) {
            (self.stack, self.frames) = (Vec::new(), Vec::new());
        }
        let bytes = self.trim_stack();
        self.heap.meter.release(waiting + std::mem::replace(&mut self.coroutines[at].bytes, bytes));
        self.heap.meter.allocate(bytes);
        self.swap(at);
        self.nesting -= 1;
        (self.running, self.at, self.is_called_inside) = outside;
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

    /// Gives back the spare capacity of the running stack, and returns its memory.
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

    fn go_on(&mut self, state: State, given: &[Value]) -> Run<()> {
        let first = self.stack.len();
        self.stack.extend_from_slice(given);
        if state == State::New {
            self.call(0, given.len(), 0)?;
        } else {
            self.answer(first, given.len());
        }
        self.execute(0)
    }
}
