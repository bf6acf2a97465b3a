//! Delegation from a wrapper to the process inside it.

use transport::{Context, Effects, Input, Process};

/// Passes the wrapper's input to `inner`, and forwards its effects, using `effects` as a buffer.
pub fn step<W, P>(inner: &mut P, effects: &mut Effects<P>, input: Input<W>, cx: &mut Context<'_, W>)
where
    W: Process,
    P: Process<Message = W::Message, Request = W::Request, Event = W::Event, Record = W::Record>,
{
    cx.nested_sharing(effects, |cx| inner.step(input.cast(), cx));
    effects.drain().for_each(|effect| cx.forward(effect));
}
