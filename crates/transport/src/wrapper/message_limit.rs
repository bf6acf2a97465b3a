//! The environment's size limit for messages, as seen through wrappers.
//!
//! The environment can measure only the outermost message type. So an inner process asks its
//! wrapper during a step, and each wrapper adds its envelope and asks the next.

use core::fmt;
use core::hash::{Hash, Hasher};

use crate::{Context, Limits, Process};

/// The size limit from [`Process::fit_messages`], with its measuring function.
///
/// It is not part of the process's state, so all limits compare equal.
///
/// ```
/// use transport::wrapper::MessageLimit;
/// use transport::{Context, NodeId, Process};
///
/// /// Sends a message, unless the network would drop it for its size.
/// fn send<P: Process<Message: Clone>>(
///     limit: MessageLimit<P::Message>,
///     message: P::Message,
///     cx: &mut Context<'_, P>,
/// ) {
///     if limit.admits(&message, cx) {
///         cx.send(NodeId(1), message);
///     }
/// }
/// ```
pub struct MessageLimit<M>(Option<Limits<M>>);

impl<M> MessageLimit<M> {
    /// The limit before [`Process::fit_messages`] is called.
    pub const NONE: Self = Self(None);

    /// Adopts limits that can measure. Others, such as those of `Driver::pump`, are ignored.
    pub const fn fit(&mut self, limits: Limits<M>) {
        if limits.can_measure() {
            self.0 = Some(limits);
        }
    }

    /// Whether the message is small enough, or cannot be measured. Inside a wrapper, it is cloned.
    pub fn admits<P: Process<Message = M>>(&self, message: &M, cx: &Context<'_, P>) -> bool
    where
        M: Clone,
    {
        self.is_within(message) && cx.size_check.is_none_or(|fits| fits(message.clone()))
    }

    /// The check for an inner process whose messages are wrapped by `wrap`. Pass it to
    /// [`Context::with_size_check`].
    pub fn for_inner<'a, P: Process<Message = M>, I, W: Fn(I) -> M>(
        self,
        cx: &Context<'a, P>,
        wrap: W,
    ) -> impl Fn(I) -> bool + use<'a, M, P, I, W> {
        let outer = cx.size_check;
        move |inner| {
            if self.0.is_none() && outer.is_none() {
                return true;
            }
            let message = wrap(inner);
            self.is_within(&message) && outer.is_none_or(|fits| fits(message))
        }
    }

    fn is_within(&self, message: &M) -> bool {
        self.0.is_none_or(|limits| limits.measure(message) <= Some(limits.bytes_max()))
    }
}

impl<M> Clone for MessageLimit<M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M> Copy for MessageLimit<M> {}

impl<M> PartialEq for MessageLimit<M> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<M> Eq for MessageLimit<M> {}

impl<M> Hash for MessageLimit<M> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<M> fmt::Debug for MessageLimit<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MessageLimit").field(&self.0).finish()
    }
}
