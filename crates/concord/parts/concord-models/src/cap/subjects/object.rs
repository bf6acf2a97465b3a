//! Type erasure for object models, so that the linearizability search is compiled only once.

use std::fmt::{self, Debug};

use consistency::history::EventKind;
use consistency::model::{
    Notation, Object, ObjectInput, ObjectOutput, ObjectState, Register, RegisterInput,
    RegisterOutput,
};
use consistency::{Model, Value};

use super::bank::{self, Coins};
use super::paxos::{self, FirstProposal};

/// The object that a subject's history is checked against.
#[derive(Clone, Debug)]
pub(crate) enum AnyObject {
    Object(Object),
    Proposal(FirstProposal),
    Coins(Coins),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum AnyState {
    Object(ObjectState),
    Decision(Option<u64>),
    Sent(u64),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum AnyInput {
    Object(ObjectInput),
    Proposal(paxos::PaxosInput),
    Coins(bank::BankInput),
}

/// An output of any model. `cap-model` prints it with `Debug`, so that is written for readers.
#[derive(Clone)]
pub(crate) enum AnyOutput {
    Object(ObjectOutput),
    Decision(Option<u64>),
    Coins(bank::BankOutput),
}

impl Debug for AnyOutput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Object(ObjectOutput::Register(RegisterOutput::Value(value))) => match value {
                Value::Nil => f.write_str("nil"),
                value => write!(f, "{value}"),
            },
            Self::Object(ObjectOutput::Register(RegisterOutput::Done)) => f.write_str("ok"),
            Self::Object(output) => output.fmt(f),
            Self::Decision(Some(value)) => write!(f, "decided {value}"),
            Self::Decision(None) => f.write_str("undecided"),
            Self::Coins(bank::BankOutput::Sent) => f.write_str("ok"),
            Self::Coins(bank::BankOutput::Cut { sent, is_conserved }) => {
                let total = if *is_conserved { "correct" } else { "wrong" };
                write!(f, "{sent} sent, and a {total} total")
            }
        }
    }
}

impl Model for AnyObject {
    type State = AnyState;
    type Input = AnyInput;
    type Output = AnyOutput;
    type Key = Option<Value>;

    fn key(&self, input: &AnyInput) -> Option<Value> {
        match (self, input) {
            (Self::Object(object), AnyInput::Object(input)) => object.key(input),
            _ => None,
        }
    }

    fn initial(&self, key: &Option<Value>) -> AnyState {
        match self {
            Self::Object(object) => AnyState::Object(object.initial(key)),
            Self::Proposal(object) => AnyState::Decision(object.initial(&())),
            Self::Coins(object) => AnyState::Sent(object.initial(&())),
        }
    }

    fn step(
        &self,
        state: &AnyState,
        input: &AnyInput,
        output: Option<&AnyOutput>,
    ) -> Option<AnyState> {
        match (self, state, input) {
            (Self::Object(object), AnyState::Object(state), AnyInput::Object(input)) => {
                let output = match output {
                    Some(AnyOutput::Object(output)) => Some(output),
                    Some(_) => return None,
                    None => None,
                };
                object.step(state, input, output).map(AnyState::Object)
            }
            (Self::Proposal(object), AnyState::Decision(state), AnyInput::Proposal(input)) => {
                let output = match output {
                    Some(AnyOutput::Decision(output)) => Some(output),
                    Some(_) => return None,
                    None => None,
                };
                object.step(state, input, output).map(AnyState::Decision)
            }
            (Self::Coins(object), AnyState::Sent(state), AnyInput::Coins(input)) => {
                let output = match output {
                    Some(AnyOutput::Coins(output)) => Some(output),
                    Some(_) => return None,
                    None => None,
                };
                object.step(state, input, output).map(AnyState::Sent)
            }
            _ => None,
        }
    }
}

impl AnyObject {
    /// Converts an output to history notation, or returns `None` if its model has no notation.
    pub(crate) fn to_notation(
        &self,
        input: &AnyInput,
        output: &AnyOutput,
    ) -> Option<(EventKind, Value)> {
        match (self, input, output) {
            (Self::Object(object), AnyInput::Object(input), AnyOutput::Object(output)) => {
                Some(object.write_output(input, output))
            }
            _ => None,
        }
    }
}

/// A model that converts to an [`AnyObject`].
pub(crate) trait AsAnyObject: Model {
    fn object(self) -> AnyObject;
    fn input(input: Self::Input) -> AnyInput;
    fn output(output: Self::Output) -> AnyOutput;
}

impl AsAnyObject for Register {
    fn object(self) -> AnyObject {
        AnyObject::Object(Object::Register(self))
    }

    fn input(input: RegisterInput) -> AnyInput {
        AnyInput::Object(ObjectInput::Register(input))
    }

    fn output(output: RegisterOutput) -> AnyOutput {
        AnyOutput::Object(ObjectOutput::Register(output))
    }
}

impl AsAnyObject for FirstProposal {
    fn object(self) -> AnyObject {
        AnyObject::Proposal(self)
    }

    fn input(input: paxos::PaxosInput) -> AnyInput {
        AnyInput::Proposal(input)
    }

    fn output(output: Option<u64>) -> AnyOutput {
        AnyOutput::Decision(output)
    }
}

impl AsAnyObject for Coins {
    fn object(self) -> AnyObject {
        AnyObject::Coins(self)
    }

    fn input(input: bank::BankInput) -> AnyInput {
        AnyInput::Coins(input)
    }

    fn output(output: bank::BankOutput) -> AnyOutput {
        AnyOutput::Coins(output)
    }
}
