//! The interface that the small stores of these tests have in common.

use cap_model::{RegisterReply, RegisterSubject};
use transport::{NodeId, Process, RequestId};

/// A value to write, or `None` for a read.
pub(crate) type Request = (RequestId, Option<i64>);
pub(crate) type Response = (RequestId, RegisterReply);

/// The associated types of `Process` for a store with these messages.
macro_rules! store_types {
    ($message:ty) => {
        type Message = $message;
        type Request = crate::store::Request;
        type Event = crate::store::Response;
        type Record = ();
    };
}

pub(crate) fn register<P: Process<Request = Request, Event = Response>>(
    nodes: u32,
    node: impl Fn(NodeId) -> P + Send + Sync + 'static,
) -> RegisterSubject<P> {
    RegisterSubject::new(nodes, node, |id, it| (id, Some(it)), |id| (id, None), |it| Some(*it))
}
