//! The `Replicated` trait: the common interface of in-memory and on-disk services.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::application::Build;
use crate::{DiskService, OnDisk, Service};

/// A service that a [`Node`](crate::Node) can run: any [`Service`], and [`OnDisk`] of any
/// [`DiskService`]. Use it as a bound in generic code. It cannot be implemented outside this crate.
pub trait Replicated: 'static {
    /// The argument of a query: the service itself.
    type State: 'static;
    /// The service's command.
    type Command: Serialize + DeserializeOwned + Send;
    /// The service's reply.
    type Reply: Serialize + DeserializeOwned + Send;

    #[doc(hidden)]
    fn replicated_build() -> Build;

    #[doc(hidden)]
    fn replicated_version(command: &Self::Command) -> u32;
}

impl<S: Service> Replicated for S {
    type State = S;
    type Command = S::Command;
    type Reply = S::Reply;

    fn replicated_build() -> Build {
        Build::in_memory::<S>()
    }

    fn replicated_version(command: &S::Command) -> u32 {
        S::required_version(command)
    }
}

impl<D: DiskService> Replicated for OnDisk<D> {
    type State = D;
    type Command = D::Command;
    type Reply = D::Reply;

    fn replicated_build() -> Build {
        Build::on_disk::<D>()
    }

    fn replicated_version(command: &D::Command) -> u32 {
        D::required_version(command)
    }
}
