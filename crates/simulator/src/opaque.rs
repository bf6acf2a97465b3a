//! `Opaque`: a wrapper for another crate's type that does not implement `Hash`.

use core::fmt;
use core::hash::{Hash, Hasher};
use core::ops::{Deref, DerefMut};

use serde::{Deserialize, Serialize};

/// Lets a type without `Hash` be a message, request, event or record, or a part of one. It prints
/// and serializes as the value itself.
///
/// The value adds nothing to the trace hash. So the determinism check sees when such a message is
/// sent, and to whom, but not its contents.
///
/// ```
/// use simulator::Opaque;
///
/// #[derive(Clone, Debug, Hash)]
/// struct Heartbeat {
///     load: Opaque<f64>,
/// }
///
/// let heartbeat = Heartbeat { load: Opaque(0.5) };
/// assert_eq!(format!("{heartbeat:?}"), "Heartbeat { load: 0.5 }");
/// assert!(heartbeat.load.is_finite());
/// ```
#[derive(Clone, Copy, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(transparent)]
pub struct Opaque<T>(pub T);

impl<T> Hash for Opaque<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<T: fmt::Debug> fmt::Debug for Opaque<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Opaque<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
