//! The notation of register operations in history files.

use alloc::string::{String, ToString};

use crate::{
    CasRegister, Event, EventKind, Function, Notation, Register, RegisterCall, RegisterInput,
    RegisterOutput, Value,
    model::{
        CasObservation, check_cas_ack, check_write_ack, read_cas_error, read_pair, write_cas_error,
    },
};

impl Notation for Register {
    const NAME: &'static str = "register";

    fn read_call(&self, invoke: &Event) -> Result<RegisterInput, &'static str> {
        match invoke.function {
            Function::Cas => Err("read or write (the model cas-register has cas)"),
            _ => read_call(invoke).map_err(|_| "read or write"),
        }
    }

    fn read_ok(&self, input: &RegisterInput, ok: &Event) -> Result<RegisterOutput, &'static str> {
        read_ok(input, ok)
    }

    fn read_fail(&self, _: &RegisterInput, _: &Event) -> Option<RegisterOutput> {
        None
    }

    fn write_call(&self, input: &RegisterInput) -> (Function, Option<Value>, Value) {
        write_call(input)
    }

    fn write_state(&self, state: &Value) -> String {
        state.to_string()
    }

    fn write_output(&self, input: &RegisterInput, output: &RegisterOutput) -> (EventKind, Value) {
        write_output(input, output)
    }
}

impl Notation for CasRegister {
    const NAME: &'static str = "cas-register";

    fn read_call(&self, invoke: &Event) -> Result<RegisterInput, &'static str> {
        read_call(invoke)
    }

    fn read_ok(&self, input: &RegisterInput, ok: &Event) -> Result<RegisterOutput, &'static str> {
        read_ok(input, ok)
    }

    fn can_refuse(&self, input: &RegisterInput) -> bool {
        matches!(input.call, RegisterCall::Cas { .. })
    }

    fn read_fail(&self, input: &RegisterInput, fail: &Event) -> Option<RegisterOutput> {
        let RegisterCall::Cas { expected, .. } = &input.call else {
            return None;
        };
        match read_cas_error(fail)? {
            CasObservation::Value(found) => {
                (found != *expected).then_some(RegisterOutput::Value(found))
            }
            CasObservation::Other => Some(RegisterOutput::Mismatch),
        }
    }

    fn write_error(&self, input: &RegisterInput, output: &RegisterOutput) -> Option<Value> {
        let is_cas = matches!(input.call, RegisterCall::Cas { .. });
        match output {
            RegisterOutput::Value(found) => {
                is_cas.then(|| write_cas_error(CasObservation::Value(found.clone())))
            }
            RegisterOutput::Mismatch => Some(write_cas_error(CasObservation::Other)),
            RegisterOutput::Done => None,
        }
    }

    fn write_call(&self, input: &RegisterInput) -> (Function, Option<Value>, Value) {
        write_call(input)
    }

    fn write_state(&self, state: &Value) -> String {
        state.to_string()
    }

    fn write_output(&self, input: &RegisterInput, output: &RegisterOutput) -> (EventKind, Value) {
        write_output(input, output)
    }
}

fn read_call(invoke: &Event) -> Result<RegisterInput, &'static str> {
    let call = match invoke.function {
        Function::Read | Function::Get => RegisterCall::Read,
        Function::Write | Function::Put => RegisterCall::Write(invoke.value.clone()),
        Function::Cas => {
            let (expected, new) = read_pair(&invoke.value)?;
            RegisterCall::Cas { expected, new }
        }
        _ => return Err("read, write or cas"),
    };
    Ok(RegisterInput { key: invoke.key.clone(), call })
}

fn read_ok(input: &RegisterInput, ok: &Event) -> Result<RegisterOutput, &'static str> {
    match &input.call {
        RegisterCall::Read => Ok(RegisterOutput::Value(ok.value.clone())),
        RegisterCall::Write(value) => check_write_ack(value, ok).map(|()| RegisterOutput::Done),
        RegisterCall::Cas { expected, new } => {
            check_cas_ack(expected, new, ok).map(|()| RegisterOutput::Done)
        }
    }
}

fn write_call(input: &RegisterInput) -> (Function, Option<Value>, Value) {
    let (function, value) = match &input.call {
        RegisterCall::Read => (Function::Read, Value::Nil),
        RegisterCall::Write(value) => (Function::Write, value.clone()),
        RegisterCall::Cas { expected, new } => {
            (Function::Cas, Value::list([expected.clone(), new.clone()]))
        }
    };
    (function, input.key.clone(), value)
}

fn write_output(input: &RegisterInput, output: &RegisterOutput) -> (EventKind, Value) {
    match output {
        RegisterOutput::Value(_) if matches!(input.call, RegisterCall::Cas { .. }) => {
            (EventKind::Fail, write_call(input).2)
        }
        RegisterOutput::Value(value) => (EventKind::Ok, value.clone()),
        RegisterOutput::Done => (EventKind::Ok, write_call(input).2),
        RegisterOutput::Mismatch => (EventKind::Fail, write_call(input).2),
    }
}
