//! Access control for peers: the secrets of a node, and the rule that it needs one on a network.

use std::net::TcpListener;

use crate::Error;
use crate::lifecycle::{Key, Keys};

/// The settings `secret`, `previous_secret` and `open_to_anyone` of a configuration. It holds no
/// secret, only derived keys.
#[derive(Clone, Copy, Debug, Default)]
pub struct Access {
    secret: Option<Key>,
    previous_secret: Option<Key>,
    is_open: bool,
    /// The first setting that has received an empty secret.
    empty_field: Option<&'static str>,
}

impl Access {
    /// See [`Config::secret`](crate::Config::secret).
    pub fn set_secret(&mut self, cluster: &str, secret: &[u8]) {
        self.secret = self.derive("secret", cluster, secret);
    }

    /// See [`Config::previous_secret`](crate::Config::previous_secret).
    pub fn set_previous_secret(&mut self, cluster: &str, secret: &[u8]) {
        self.previous_secret = self.derive("previous_secret", cluster, secret);
    }

    /// See [`Config::open_to_anyone`](crate::Config::open_to_anyone).
    pub const fn set_open(&mut self) {
        self.is_open = true;
    }

    /// Checks that a node with these settings may accept peers on `listener`.
    ///
    /// # Errors
    ///
    /// A secret is empty or missing, or anyone on a network could become a member.
    pub fn check(&self, listener: &TcpListener, has_tls: bool) -> Result<(), Error> {
        let reject = |field, reason: &str| Err(Error::Config { field, reason: reason.to_owned() });
        if let Some(field) = self.empty_field {
            return reject(field, "it must not be empty");
        }
        if self.previous_secret.is_some() && self.secret.is_none() {
            return reject("previous_secret", "it needs `secret` too");
        }

        let address = listener.local_addr().map_err(Error::io("read the listener's address"))?;
        let is_exposed = !address.ip().to_canonical().is_loopback();
        if is_exposed && self.secret.is_none() && !has_tls && !self.is_open {
            let reason = format!(
                "anyone who reaches {address} could join the cluster, and read and change its data. \
                 Call `secret` or `tls` on every node, or `open_to_anyone` to allow that"
            );
            return reject("secret", &reason);
        }
        Ok(())
    }

    /// Takes each setting that is unset from `other`.
    pub(crate) fn or(self, other: Self) -> Self {
        Self {
            secret: self.secret.or(other.secret),
            previous_secret: self.previous_secret.or(other.previous_secret),
            is_open: self.is_open || other.is_open,
            empty_field: self.empty_field.or(other.empty_field),
        }
    }

    pub(crate) const fn has_secret(&self) -> bool {
        self.secret.is_some()
    }

    /// Whether both have the same secret, or none.
    pub(crate) fn has_secret_of(&self, other: &Self) -> bool {
        self.secret == other.secret
    }

    pub(crate) fn keys(&self) -> Keys {
        Keys { current: self.secret.unwrap_or_default(), previous: self.previous_secret }
    }

    fn derive(&mut self, field: &'static str, cluster: &str, secret: &[u8]) -> Option<Key> {
        let key = Key::derive(cluster, secret);
        if key.is_none() {
            self.empty_field.get_or_insert(field);
        }
        key
    }
}
