//! Helpers for writing a *wrapper*: a process that contains another.
//!
//! The provided items of [`Process`] have defaults that are wrong for a wrapper. With the default
//! of [`standing`](Process::standing), for example, a wrapped replica would be exempt from the
//! checks of cluster identity. So a wrapper passes on everything that it does not define itself:
//!
//! | what | how |
//! |---|---|
//! | the provided items of `Process` | [`forward_process!`](crate::forward_process) |
//! | steps, and the encoding check of records | [`Context::nested_sharing`], or [`Context::nested_wrapping`] with a [`Verifier`] |
//! | the exact size check of messages | [`Context::with_size_check`] with a [`MessageLimit`] |
//! | a shutdown, if the events differ | [`shut_down`] |
//! | a streamed log | its own [`Recover::recover_from`](crate::Recover::recover_from) |

use core::fmt;
use core::hash::{Hash, Hasher};

// For the macro, whose caller may have neither `std` nor `alloc` in scope.
#[doc(hidden)]
pub use alloc::{string::String, vec::Vec};

use crate::limits::Verify;
use crate::{Context, Effect, Effects, Limits, Process};

mod message_limit;
pub use message_limit::MessageLimit;

/// Implements the provided items of [`Process`] by forwarding them to a field.
///
/// Use it inside `impl Process`, with the name and the type of the field. List after `except` the
/// items that the wrapper defines itself. That is necessary where its types differ:
///
/// | different type | items to define |
/// |---|---|
/// | `Record` | `fit` |
/// | `Message` | `fit_messages` |
/// | `Request` | `shut_down`, `change_request` |
/// | `Event` | `shut_down`, `change_outcome` |
///
/// ```
/// use transport::{Context, Effects, Input, Process, Time};
///
/// /// Counts the steps of a process.
/// struct Counted<P: Process> {
///     process: P,
///     effects: Effects<P>,
///     steps: u64,
/// }
///
/// impl<P: Process> Process for Counted<P> {
///     type Message = P::Message;
///     type Request = P::Request;
///     type Event = P::Event;
///     type Record = P::Record;
///
///     transport::forward_process!(process: P);
///
///     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
///         self.steps += 1;
///         let input = match input {
///             Input::Start => Input::Start,
///             Input::Message { from, message } => Input::Message { from, message },
///             Input::Request(request) => Input::Request(request),
///             Input::Durable(token) => Input::Durable(token),
///             Input::Wake => Input::Wake,
///         };
///         cx.nested_sharing(&mut self.effects, |cx| self.process.step(input, cx));
///         self.effects.drain().for_each(|effect| cx.forward(effect));
///     }
///
///     fn deadline(&self) -> Option<Time> {
///         self.process.deadline()
///     }
/// }
/// ```
#[macro_export]
macro_rules! forward_process {
    ($field:tt: $inner:ty $(, except $($own:ident),+)? $(,)?) => {
        $crate::forward_process_item!(
            [
                RULES fit fit_messages shut_down rules standing founding peers change_request
                change_outcome
            ]
            [$($($own)+)?] $field $inner
        );
    };
}

/// Expands `item [exceptions] field type`. A macro cannot compare identifiers, so each item has one
/// rule that finds it among the exceptions, and one that defines it when none is left.
#[doc(hidden)]
#[macro_export]
macro_rules! forward_process_item {
    ([$($item:ident)+] $own:tt $field:tt $inner:ty) => {
        $($crate::forward_process_item!($item $own $field $inner);)+
    };

    (RULES [RULES $($own:ident)*] $field:tt $inner:ty) => {};
    (RULES [] $field:tt $inner:ty) => {
        const RULES: u32 = <$inner as $crate::Process>::RULES;
    };

    (fit [fit $($own:ident)*] $field:tt $inner:ty) => {};
    (fit [] $field:tt $inner:ty) => {
        fn fit(
            &mut self,
            limits: $crate::Limits<Self::Record>,
        ) -> ::core::result::Result<(), $crate::LimitError> {
            <$inner as $crate::Process>::fit(&mut self.$field, limits)
        }
    };

    (fit_messages [fit_messages $($own:ident)*] $field:tt $inner:ty) => {};
    (fit_messages [] $field:tt $inner:ty) => {
        fn fit_messages(&mut self, limits: $crate::Limits<Self::Message>) {
            <$inner as $crate::Process>::fit_messages(&mut self.$field, limits);
        }
    };

    (shut_down [shut_down $($own:ident)*] $field:tt $inner:ty) => {};
    (shut_down [] $field:tt $inner:ty) => {
        fn shut_down(
            &mut self,
            queued: $crate::wrapper::Vec<Self::Request>,
            cx: &mut $crate::Context<'_, Self>,
        ) {
            $crate::wrapper::shut_down::<$inner, Self>(&mut self.$field, queued, |event| event, cx);
        }
    };

    (rules [rules $($own:ident)*] $field:tt $inner:ty) => {};
    (rules [] $field:tt $inner:ty) => {
        fn rules(&self) -> $crate::environment::ClusterVersions {
            <$inner as $crate::Process>::rules(&self.$field)
        }
    };

    (standing [standing $($own:ident)*] $field:tt $inner:ty) => {};
    (standing [] $field:tt $inner:ty) => {
        fn standing(&self) -> $crate::environment::ClusterIdentity {
            <$inner as $crate::Process>::standing(&self.$field)
        }
    };

    (founding [founding $($own:ident)*] $field:tt $inner:ty) => {};
    (founding [] $field:tt $inner:ty) => {
        fn founding(&self) -> $crate::environment::BootstrapConfig {
            <$inner as $crate::Process>::founding(&self.$field)
        }
    };

    (peers [peers $($own:ident)*] $field:tt $inner:ty) => {};
    (peers [] $field:tt $inner:ty) => {
        fn peers(&self) -> Option<$crate::environment::Peers> {
            <$inner as $crate::Process>::peers(&self.$field)
        }
    };

    (change_request [change_request $($own:ident)*] $field:tt $inner:ty) => {};
    (change_request [] $field:tt $inner:ty) => {
        fn change_request(&self, change: &$crate::environment::Change) -> Option<Self::Request> {
            <$inner as $crate::Process>::change_request(&self.$field, change)
        }
    };

    (change_outcome [change_outcome $($own:ident)*] $field:tt $inner:ty) => {};
    (change_outcome [] $field:tt $inner:ty) => {
        fn change_outcome(
            event: &Self::Event,
        ) -> Option<::core::result::Result<$crate::NodeId, $crate::wrapper::String>> {
            <$inner as $crate::Process>::change_outcome(event)
        }
    };

    ($item:ident [$other:ident $($own:ident)*] $field:tt $inner:ty) => {
        $crate::forward_process_item!($item [$($own)*] $field $inner);
    };
}

/// Forwards [`Process::shut_down`] to `inner`, and emits its events as those of the wrapper.
pub fn shut_down<P: Process, W: Process>(
    inner: &mut P,
    queued: Vec<P::Request>,
    wrap: impl Fn(P::Event) -> W::Event,
    cx: &mut Context<'_, W>,
) {
    let mut effects = Effects::new();
    cx.nested(&mut effects, |cx| inner.shut_down(queued, cx));

    // The environment would discard all other effects.
    for effect in effects.drain() {
        if let Effect::Emit { event, after } = effect {
            cx.emit_after(wrap(event), after);
        }
    }
}

/// The environment's encoding check, which a wrapper with its own record type keeps from
/// [`Process::fit`] for [`Context::nested_wrapping`].
///
/// It is not part of the process's state, so all verifiers compare equal.
pub struct Verifier<R>(pub(crate) Option<Verify<R>>);

impl<R> Verifier<R> {
    /// Accepts every record. Use it until [`Process::fit`] is called.
    pub const NONE: Self = Self(None);

    /// Takes the encoding check from `limits`.
    #[must_use]
    pub const fn new(limits: &Limits<R>) -> Self {
        Self(limits.verify)
    }
}

impl<R> Clone for Verifier<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for Verifier<R> {}

impl<R> PartialEq for Verifier<R> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<R> Eq for Verifier<R> {}

impl<R> Hash for Verifier<R> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<R> fmt::Debug for Verifier<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Verifier").field(&self.0.is_some()).finish()
    }
}
