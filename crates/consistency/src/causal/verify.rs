//! Verifier for causal certificates. It shares no code with the checkers: it indexes the history
//! independently, by value, and replays it.

mod guarantees;
mod order;
mod records;
mod views;

use super::Certificate;
use crate::Error;
use crate::transactions::Transactions;
use crate::verdict::Consistency;
use order::Overwrites;
use records::Records;
use views::Respects;

/// Verifies a certificate that the history satisfies `model`.
///
/// An order is replayed with a clock for each session, in O(n · k) for k sessions. Memory holds as
/// many clocks as there are writes with a later read. Views take O(n) each. The session guarantees
/// have no certificate: the definition is applied read by read, in O(n² log n), for histories of a
/// few thousand operations.
///
/// # Errors
/// The errors are shared with the verifier of linearizability, whose certificate is called a
/// *witness*. Their names therefore begin with `Witness`.
///
/// [`Error::WitnessKind`] means that the certificate is for another model. Any other error names the
/// first invalid operation: one that is unknown, repeated, omitted, ordered before an earlier one of
/// its session or before the write that it read, or a read of the wrong version
/// ([`Error::WitnessIllegal`]).
///
/// ```
/// use consistency::causal::{Certificate, check, of_operations, verify};
/// use consistency::history::{ProcessId, Recorder};
/// use consistency::model::{Register, RegisterInput, RegisterOutput};
/// use consistency::verdict::Consistency;
/// use consistency::{Error, Limits, Value};
///
/// let mut recorder = Recorder::new();
/// let write = recorder.invoke(ProcessId(0), RegisterInput::write(1), 0)?;
/// recorder.ok(write, RegisterOutput::Done, 1)?;
/// let read = recorder.invoke(ProcessId(1), RegisterInput::read(), 2)?;
/// recorder.ok(read, RegisterOutput::Value(1.into()), 3)?;
/// let history = of_operations(&Register::new(Value::Nil), &recorder.finish())?;
///
/// let right = Certificate::Order(vec![write, read]);
/// assert_eq!(verify(&history, Consistency::Causal, &right), Ok(()));
/// let wrong = Certificate::Order(vec![read, write]);
/// let result = verify(&history, Consistency::Causal, &wrong);
/// assert_eq!(result, Err(Error::WitnessBeforeSource { operation: read }));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn verify(
    history: &Transactions,
    model: Consistency,
    certificate: &Certificate,
) -> Result<(), Error> {
    let records = Records::of(history)?;
    match (model, certificate) {
        (Consistency::Causal, Certificate::Order(order)) => {
            order::replay(&records, order, Overwrites::ByCausality)
        }
        (Consistency::CausalConvergence, Certificate::Order(order)) => {
            order::replay(&records, order, Overwrites::ByCertificate)
        }
        (Consistency::CausalMemory, Certificate::Views(views)) => {
            views::replay(history, &records, views, Respects::Causality)
        }
        (Consistency::Pram, Certificate::Views(views)) => {
            views::replay(history, &records, views, Respects::ProgramOrder)
        }
        (
            Consistency::ReadYourWrites
            | Consistency::MonotonicReads
            | Consistency::MonotonicWrites
            | Consistency::WritesFollowReads,
            Certificate::ReadByRead,
        ) => guarantees::apply(&records, model),
        _ => Err(Error::WitnessKind { level: model }),
    }
}
