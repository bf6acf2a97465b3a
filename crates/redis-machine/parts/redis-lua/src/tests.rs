//! Unit tests of the interpreter, with a host that has no commands. The tests of `redis-machine`
//! compare whole scripts with Redis.

mod compiler;
mod lexer;
mod numbers;
mod patterns;
mod steps;
mod tables;
mod vm;

use crate::{Allowance, CHUNK, Chunk, Dialect, Host, Library, Stop, Vm};

static LIBRARY: Library = Library { name: "host", functions: &[], constants: &[] };

const AMPLE: Allowance = Allowance { steps: 500_000, bytes: 64 << 20 };

/// The result of a run that has exhausted its allowance.
const LIMIT: &str = "limit exceeded";

struct NoCommands;

impl Host for NoCommands {
    fn call(
        &mut self,
        _: &mut [&[u8]],
        _: &mut Vec<u8>,
        _: u8,
        _: u64,
    ) -> Result<u64, &'static str> {
        Err("no commands")
    }
}

fn compile(script: &str, dialect: Dialect) -> Chunk {
    Chunk::compile(CHUNK, script.as_bytes(), dialect).unwrap()
}

/// Returns the first result or the error as `tostring` shows it, and the steps that the run took.
fn run(chunk: &Chunk, allowance: Allowance) -> (String, u64) {
    let mut host = NoCommands;
    let mut vm = Vm::begin(&LIBRARY, &mut host, chunk, allowance);
    let outcome = vm.run().and_then(|value| vm.heap.meter.check().map(|()| value));
    let steps = allowance.steps - vm.steps_left();
    let text = match outcome {
        Ok(value) | Err(Stop::Error(value)) => String::from_utf8(vm.text_of(value)).unwrap(),
        Err(Stop::Limit) => LIMIT.to_owned(),
        Err(Stop::Yield) => panic!("the main function must not yield"),
    };
    vm.finish();
    (text, steps)
}

fn eval(script: &str, allowance: Allowance) -> String {
    run(&compile(script, Dialect::Current), allowance).0
}

/// Asserts the result of each script.
fn assert_results(cases: &[(&str, &str)]) {
    for (script, expected) in cases {
        assert_eq!(eval(script, AMPLE), *expected, "{script}");
    }
}
