//! Verification of witnesses, by code that is independent of the searches.

use consistency::causal::{self, Certificate};
use consistency::classification::{ModelMap, Proof};
use consistency::history::Operations;
use consistency::linearizable::{replay, replay_sequential};
use consistency::model::Object;
use consistency::properties::{Staleness, verify_staleness};
use consistency::transactions::{self, Transactions};
use consistency::verdict::{Consistency, Judgement, Linearization};
use consistency::{Error, Model as _};

/// The maximum history length for which a session guarantee is independently verified. Such a
/// guarantee has no certificate, so the verifier applies the definition to each read, in quadratic
/// time and without a deadline.
const VERIFIED_OPERATIONS_MAX: usize = 3_000;

/// Verifies the certificate of a causal model or of a session guarantee.
pub(super) fn verify_causal(
    flat: &Transactions,
    level: Consistency,
    certificate: &Certificate,
) -> Result<(), Error> {
    if *certificate == Certificate::ReadByRead && flat.len() > VERIFIED_OPERATIONS_MAX {
        return Ok(());
    }
    causal::verify(flat, level, certificate)
}

/// Verifies only the stalest key, because the verifier scans the whole history for each.
pub(super) fn verify_stalest(flat: &Transactions, keys: &[Staleness]) -> Result<(), Error> {
    let stalest = keys.iter().max_by_key(|key| key.upper);
    stalest.map_or(Ok(()), |key| verify_staleness(flat, &key.key, key.upper, &key.order))
}

/// Verifies each model of single operations that holds.
pub(super) fn verify_models(
    map: &ModelMap,
    model: &Object,
    operations: &Operations<Object>,
) -> Result<(), Error> {
    let flat = model.reads_and_writes(operations).ok();
    if let (Some(Judgement::Holds(keys)), Some(flat)) = (&map.staleness, &flat) {
        verify_stalest(flat, keys)?;
    }

    proofs(map).try_for_each(|(level, proof)| match (proof, &flat) {
        (Proof::OrderOfEachKey(orders), _) => {
            let orders = orders.iter().filter_map(|order| {
                let first = operations.get(order.first()?.0)?;
                Some((model.key(&first.input), order.clone()))
            });
            replay(model, operations, &Linearization { orders: orders.collect() })
        }
        (Proof::Order(order), _) => replay_sequential(model, operations, order),
        (Proof::Causal(certificate), Some(flat)) => verify_causal(flat, level, certificate),
        _ => Err(Error::WitnessKind { level }),
    })
}

/// Verifies each isolation level that holds.
pub(super) fn verify_levels(map: &ModelMap, history: &Transactions) -> Result<(), Error> {
    proofs(map).try_for_each(|(level, proof)| match proof {
        Proof::Order(order) => transactions::verify(history, level, order),
        _ => Err(Error::WitnessKind { level }),
    })
}

/// The models that hold and have a witness of their own. The others follow from these.
fn proofs(map: &ModelMap) -> impl Iterator<Item = (Consistency, &Proof)> {
    map.rows.iter().filter_map(|row| match &row.judgement {
        Judgement::Holds(proof) if *proof != Proof::Stronger => Some((row.level, proof)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use consistency::classification::check_all_transactions;
    use consistency::history::{Recorded, parse_recorded};
    use consistency::report::Names;
    use consistency::{Format, History, Limits, Value, parse};

    use super::*;
    use crate::check::budget::Budget;
    use crate::check::finding::Finding;
    use crate::check::job::Job;
    use crate::check::memory::Memory;
    use crate::check::options::Property;
    use crate::exit::Ending;

    /// Reverses the orders in the witness of one model, as a bug in its search might.
    fn forge(map: &mut ModelMap, level: Consistency) {
        let row = map.rows.iter_mut().find(|row| row.level == level).unwrap();
        match &mut row.judgement {
            Judgement::Holds(Proof::OrderOfEachKey(orders)) => orders[0].reverse(),
            Judgement::Holds(Proof::Order(order) | Proof::Causal(Certificate::Order(order))) => {
                order.reverse();
            }
            other => panic!("{level} has no order: {other:?}"),
        }
    }

    fn check_all(history: &History, revise: impl FnOnce(&mut ModelMap)) -> Finding {
        let model = Object::named("register", Value::Int(0)).unwrap();
        let job = Job {
            title: "history",
            names: &Names::default(),
            property: Property::All,
            history,
            budget: &Budget::new(60.0, Memory::of(None), Some(1)).unwrap(),
            is_order_wanted: false,
            part: None,
        };
        job.all(&model, &history.operations(&model).unwrap(), revise)
    }

    #[test]
    fn wrong_witness_of_any_model_makes_all_unknown() {
        let cases = [
            ("A: w(x,1); B: r(x,1)", Consistency::Linearizable),
            ("A: w(x,1); B: r(x,0); B: r(x,1)", Consistency::Sequential),
            ("A: w(x,1); B: r(x,0); B: r(x,1)", Consistency::CausalConvergence),
        ];
        for (text, level) in cases {
            let history = parse(text.as_bytes(), Format::Textbook).unwrap();
            assert_eq!(check_all(&history, |_| {}).reason, None, "{level}");

            let forged = check_all(&history, |map| forge(map, level));
            assert_eq!(forged.verdict, Ending::Unknown, "{level}");
            assert!(forged.reason.unwrap().contains("does not replay"), "{level}");
        }
    }

    #[test]
    fn wrong_witness_of_isolation_level_is_rejected() {
        let recorded = parse_recorded(b"A: w(x,1) w(y,1); B: r(x,1) r(y,1)", Format::Textbook);
        let Ok(Recorded::Transactions(history)) = recorded else { panic!("{recorded:?}") };
        let mut map = check_all_transactions(&history, &Limits::default(), &mut || true);
        assert_eq!(verify_levels(&map, &history), Ok(()));

        forge(&mut map, Consistency::StrictSerializable);
        assert!(verify_levels(&map, &history).is_err());
    }
}
