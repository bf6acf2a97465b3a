//! Access control for peers: the secrets of a node, and the rule that it needs one on a network.

use std::collections::VecDeque;
use std::net::TcpListener;
use std::sync::{Arc, Mutex, OnceLock};

use sha2::{Digest, Sha256};

use crate::Error;
use crate::lifecycle::{Key, Keys};
use crate::sockets::lock;

/// The number of keys that a process remembers.
const CACHED_KEYS_MAX: usize = 64;

static KEYS: KeyCache = KeyCache::new();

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

/// The latest derived keys, by a hash of their cluster name and secret. A derivation takes most of a
/// second in an unoptimized build, which a test would otherwise spend at each start of each node.
struct KeyCache(Mutex<VecDeque<([u8; 32], CachedKey)>>);

/// Threads that need the same key wait for one derivation, and do not delay the others.
type CachedKey = Arc<OnceLock<Option<Key>>>;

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
        let key = *KEYS.entry(cluster, secret).get_or_init(|| Key::derive(cluster, secret));
        if key.is_none() {
            self.empty_field.get_or_insert(field);
        }
        key
    }
}

impl KeyCache {
    const fn new() -> Self {
        Self(Mutex::new(VecDeque::new()))
    }

    fn entry(&self, cluster: &str, secret: &[u8]) -> CachedKey {
        let hash = Sha256::new_with_prefix(Sha256::digest(cluster)).chain_update(secret);
        let hash: [u8; 32] = hash.finalize().into();

        let mut entries = lock(&self.0);
        if let Some((_, key)) = entries.iter().find(|(known, _)| *known == hash) {
            return Arc::clone(key);
        }

        if entries.len() == CACHED_KEYS_MAX {
            entries.pop_front();
        }
        let key = CachedKey::default();
        entries.push_back((hash, Arc::clone(&key)));
        key
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_derives_each_key_once() {
        let key_of = |cluster, secret: &str| {
            let mut access = Access::default();
            access.set_secret(cluster, secret.as_bytes());
            access.secret
        };
        let key = key_of("cached", "ab");
        assert_eq!(key, Key::derive("cached", b"ab"));
        assert_eq!(KEYS.entry("cached", b"ab").get(), Some(&key));

        for (cluster, secret) in [("other", "ab"), ("cached", "other"), ("cacheda", "b")] {
            assert_ne!(key_of(cluster, secret), key, "{cluster}, {secret}");
        }
    }

    #[test]
    fn cache_forgets_oldest_key() {
        let cache = KeyCache::new();
        for number in 0..=CACHED_KEYS_MAX {
            cache.entry("test", &number.to_le_bytes()).get_or_init(|| None);
        }
        assert!(cache.entry("test", &1_usize.to_le_bytes()).get().is_some());
        assert!(cache.entry("test", &0_usize.to_le_bytes()).get().is_none());
    }
}
