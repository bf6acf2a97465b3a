//! The accessors that the strong and the partial store have in common.

/// Defines the common methods of a store with the fields `config`, `replica` and `ignored`. A macro
/// keeps them inherent, so callers need not import a trait.
macro_rules! store_accessors {
    () => {
        /// The configuration.
        #[must_use]
        pub const fn config(&self) -> &Config {
            &self.config
        }

        /// The version that this node's replica holds. It may not be durable yet, and other
        /// replicas may hold newer ones. Clients read with a `Request`.
        #[must_use]
        pub fn version(&self, key: &[u8]) -> Option<&Version> {
            self.replica.versions.get(key)
        }

        /// All versions of this node's replica, by key.
        pub fn versions(&self) -> impl ExactSizeIterator<Item = (&Bytes, &Version)> {
            self.replica.versions.iter()
        }

        /// The number of messages ignored because no correct member could have sent them.
        #[must_use]
        pub const fn ignored(&self) -> u64 {
            self.ignored
        }

        pub(super) const fn ignore(&mut self) {
            self.ignored = self.ignored.saturating_add(1);
        }
    };
}

pub(crate) use store_accessors;
