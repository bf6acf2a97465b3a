//! [`Crdt`] implementations for counters, registers and sets.

use clocks::ClockError;

use super::{
    Counter, Crdt, DeltaSet, LwwRegister, MvRegister, OrSet, ReadContext, UpdateError, Writer,
};

/// An update of an [`OrSet`] or a [`DeltaSet`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum SetUpdate<T> {
    /// Inserts the element. It wins over a remove that has not seen this insert.
    Insert(T),
    /// Removes the element.
    Remove(T),
    /// Removes all elements.
    Clear,
}

/// Discards the output of an update, and converts its error to a [`ClockError`].
///
/// The caller must have restricted the read context to the updates in the state. That rules out
/// [`UpdateError::Behind`], so the only possible error is an exhausted sequence number.
pub(super) fn into_clock_result<D>(result: Result<D, UpdateError>) -> Result<(), ClockError> {
    debug_assert!(!matches!(result, Err(UpdateError::Behind)), "context exceeds the state");
    result.map(drop).map_err(|error| match error {
        UpdateError::Clock(error) => error,
        _ => ClockError::CounterExhausted,
    })
}

impl Crdt for Counter {
    type Update = i64;

    fn apply(&mut self, amount: &i64, writer: Writer) -> Result<(), ClockError> {
        self.add(&writer.actor, *amount)
    }
}

impl<T: Clone> Crdt for LwwRegister<T> {
    type Update = T;
    const OVERWRITES: bool = true;

    fn apply(&mut self, value: &T, writer: Writer) -> Result<(), ClockError> {
        self.set_at(&writer.actor, value.clone(), writer.stamp);
        Ok(())
    }
}

/// Generates the [`Crdt`] items that the sets and the multi-value register share. A removal from
/// these types only cancels existing updates, so a reset needs no writer.
macro_rules! observed_reset {
    () => {
        const OBSERVES: bool = true;
        const OUTLIVES_RESET: bool = false;

        fn apply(&mut self, update: &Self::Update, writer: Writer) -> Result<(), ClockError> {
            self.apply_observed(update, &self.context(), writer)
        }

        fn read_context(&self) -> ReadContext {
            self.context()
        }

        fn reset(&mut self, context: &ReadContext, _: Writer) -> Result<(), ClockError> {
            self.repeat_reset(context);
            Ok(())
        }

        fn repeat_reset(&mut self, cancelled: &ReadContext) {
            let cleared = self.clear_observed(&cancelled.restricted_to(&self.context()));
            debug_assert!(cleared.is_ok(), "context exceeds the state");
        }
    };
}

impl<T: Clone> Crdt for MvRegister<T> {
    type Update = T;
    const OVERWRITES: bool = true;

    observed_reset!();

    fn apply_observed(
        &mut self,
        value: &T,
        context: &ReadContext,
        writer: Writer,
    ) -> Result<(), ClockError> {
        let context = context.restricted_to(&self.context());
        self.skip_to(&writer.actor, writer.last);
        into_clock_result(self.set_observed(&writer.actor, value.clone(), &context))
    }
}

macro_rules! update_set {
    ($set:ident) => {
        impl<T: Ord + Clone> Crdt for $set<T> {
            type Update = SetUpdate<T>;

            observed_reset!();

            fn apply_observed(
                &mut self,
                update: &SetUpdate<T>,
                context: &ReadContext,
                writer: Writer,
            ) -> Result<(), ClockError> {
                let context = context.restricted_to(&self.context());
                match update {
                    SetUpdate::Insert(element) => {
                        self.skip_to(&writer.actor, writer.last);
                        into_clock_result(
                            self.insert(&writer.actor, element.clone()).map_err(Into::into),
                        )
                    }
                    SetUpdate::Remove(element) => {
                        into_clock_result(self.remove_observed(element, &context))
                    }
                    SetUpdate::Clear => into_clock_result(self.clear_observed(&context)),
                }
            }
        }
    };
}

update_set!(OrSet);
update_set!(DeltaSet);
