//! A process for tests of the write-ahead log.

use std::convert::Infallible;

use transport::{Context, Input, Process, Recover, Stored, Time};

/// A process without state or timers. Its configuration is its step function.
pub(crate) struct Store(Step);

pub(crate) type Step = fn(Input<Store>, &mut Context<'_, Store>);

impl Process for Store {
    type Message = ();
    type Request = String;
    type Event = ();
    type Record = String;

    const REWRITES_LOG: bool = true;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        (self.0)(input, cx);
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Store {
    type Config = Step;
    type Error = Infallible;

    fn recover(step: &Step, _: Vec<Stored<String>>) -> Result<Self, Infallible> {
        Ok(Self(*step))
    }
}
