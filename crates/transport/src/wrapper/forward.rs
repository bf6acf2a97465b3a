//! Macros that implement the provided items of [`Process`](crate::Process) for a wrapper.

/// Implements the provided items of [`Process`](crate::Process) by forwarding them to a field.
///
/// Use it inside `impl Process`, with the name and the type of the field. List after `except` the
/// items that the wrapper defines itself. That is necessary where its types differ:
///
/// | different type | items to define |
/// |---|---|
/// | `Record` | `fit`. Listing it also excepts `REWRITES_LOG` and `VERIFIES_RECORDS` |
/// | `Message` | `fit_messages`, `message_weight_bytes` and `is_bulk`. Listing the first excepts all three |
/// | `Request` or `Event` | `shut_down`, and `MANAGEMENT` with [`forward_management!`](crate::forward_management) |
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
///         cx.nested_sharing(&mut self.effects, |cx| self.process.step(input.cast(), cx));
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
                MANAGEMENT REWRITES_LOG VERIFIES_RECORDS
                fit fit_messages message_weight_bytes is_bulk shut_down
            ]
            [$($($own)+)?] $field $inner
        );
    };
}

/// Implements [`Process::MANAGEMENT`](crate::Process::MANAGEMENT) by forwarding it to a field, for
/// a wrapper with its own requests or events.
///
/// `request` wraps a request of the inner process, and `event` finds the inner event in one of the
/// wrapper. Both return an `Option`.
///
/// ```
/// use transport::{Context, Input, Process, Time, wrapper};
///
/// struct Monitored<P>(P);
///
/// enum Event<E> {
///     Inner(E),
///     Overloaded,
/// }
///
/// impl<P: Process> Process for Monitored<P> {
///     type Message = P::Message;
///     type Request = P::Request;
///     type Event = Event<P::Event>;
///     type Record = P::Record;
///
///     transport::forward_process!(0: P, except MANAGEMENT, shut_down);
///     transport::forward_management!(0: P, request: Some, event: |event| match event {
///         Event::Inner(event) => Some(event),
///         Event::Overloaded => None,
///     });
///
///     fn shut_down(&mut self, queued: Vec<P::Request>, cx: &mut Context<'_, Self>) {
///         wrapper::shut_down(&mut self.0, queued, Event::Inner, cx);
///     }
/// #   fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
/// #   fn deadline(&self) -> Option<Time> { None }
/// }
/// ```
#[macro_export]
macro_rules! forward_management {
    ($field:tt: $inner:ty, request: $request:expr, event: $event:expr $(,)?) => {
        const MANAGEMENT: Option<$crate::environment::Management<Self>> = {
            use $crate::environment::Management;

            match <$inner as $crate::Process>::MANAGEMENT {
                None => None,
                Some(inner) => Some(Management {
                    cluster_version: inner.cluster_version,
                    cluster_versions: |own| Management::<$inner>::cluster_versions(&own.$field),
                    cluster_identity: |own| Management::<$inner>::cluster_identity(&own.$field),
                    peers: |own| Management::<$inner>::peers(&own.$field),
                    change_request: |own, change| {
                        Management::<$inner>::change_request(&own.$field, change).and_then($request)
                    },
                    change_outcome: |event| {
                        Some(event).and_then($event).and_then(Management::<$inner>::change_outcome)
                    },
                }),
            }
        };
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

    (MANAGEMENT [MANAGEMENT $($own:ident)*] $field:tt $inner:ty) => {};
    (MANAGEMENT [] $field:tt $inner:ty) => {
        $crate::forward_management!($field: $inner, request: Some, event: Some);
    };

    (REWRITES_LOG [fit $($own:ident)*] $field:tt $inner:ty) => {};
    (REWRITES_LOG [REWRITES_LOG $($own:ident)*] $field:tt $inner:ty) => {};
    (REWRITES_LOG [] $field:tt $inner:ty) => {
        const REWRITES_LOG: bool = <$inner as $crate::Process>::REWRITES_LOG;
    };

    (VERIFIES_RECORDS [fit $($own:ident)*] $field:tt $inner:ty) => {};
    (VERIFIES_RECORDS [VERIFIES_RECORDS $($own:ident)*] $field:tt $inner:ty) => {};
    (VERIFIES_RECORDS [] $field:tt $inner:ty) => {
        const VERIFIES_RECORDS: bool = <$inner as $crate::Process>::VERIFIES_RECORDS;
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

    (message_weight_bytes [fit_messages $($own:ident)*] $field:tt $inner:ty) => {};
    (message_weight_bytes [message_weight_bytes $($own:ident)*] $field:tt $inner:ty) => {};
    (message_weight_bytes [] $field:tt $inner:ty) => {
        fn message_weight_bytes(message: &Self::Message) -> ::core::option::Option<usize> {
            <$inner as $crate::Process>::message_weight_bytes(message)
        }
    };

    (is_bulk [fit_messages $($own:ident)*] $field:tt $inner:ty) => {};
    (is_bulk [is_bulk $($own:ident)*] $field:tt $inner:ty) => {};
    (is_bulk [] $field:tt $inner:ty) => {
        fn is_bulk(message: &Self::Message) -> bool {
            <$inner as $crate::Process>::is_bulk(message)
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

    ($item:ident [$other:ident $($own:ident)*] $field:tt $inner:ty) => {
        $crate::forward_process_item!($item [$($own)*] $field $inner);
    };
}
