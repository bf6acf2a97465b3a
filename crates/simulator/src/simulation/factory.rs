//! The user's functions that create an operator or an observer for each run.
//!
//! A boxed `Fn() -> Box<dyn Workload + 'a>` would make a campaign invariant in `'a`. A long-lived
//! campaign could then not be completed with a local specification.

use std::marker::PhantomData;

use crate::{Observer, Simulated, Workload};

pub(super) struct Factory<F, T>(F, PhantomData<fn() -> T>);

impl<F: Fn() -> T, T> Factory<F, T> {
    pub(super) fn boxed(create: F) -> Box<Self> {
        Box::new(Self(create, PhantomData))
    }
}

pub(super) trait OperatorFactory<P: Simulated> {
    fn create(&self) -> Box<dyn Workload<P> + '_>;
}

impl<P: Simulated, F: Fn() -> W, W: Workload<P>> OperatorFactory<P> for Factory<F, W> {
    fn create(&self) -> Box<dyn Workload<P> + '_> {
        Box::new(self.0())
    }
}

pub(super) trait ObserverFactory<P: Simulated> {
    fn create(&self) -> Box<dyn Observer<P> + '_>;
}

impl<P: Simulated, F: Fn() -> O, O: Observer<P>> ObserverFactory<P> for Factory<F, O> {
    fn create(&self) -> Box<dyn Observer<P> + '_> {
        Box::new(self.0())
    }
}
