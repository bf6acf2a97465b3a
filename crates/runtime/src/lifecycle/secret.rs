//! The cluster's secret: its key, the nonces, and the tags with which nodes prove that they have it.
//!
//! | value | computation |
//! |---|---|
//! | key | Argon2id of the secret, salted with the cluster's name. Without a secret it is all zeros |
//! | nonce | SHA-256 of the process's entropy and the number of the connection |
//! | tag | HMAC-SHA-256 of the link version, the sender's role, both nonces, the channel binding, and the sender's payload |
//!
//! The derivation is slow, because whoever sees a tag can test guesses of the secret offline. The
//! nonces make a tag useless on any other connection, and the role makes it useless in the opposite
//! direction.

use std::fmt;

use argon2::{Algorithm, Argon2, Params, Version};
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

use super::ConnectionId;
use super::authentication::VERSION;

/// One of the configurations of Argon2id that OWASP recommends for passwords. A change needs a new
/// link version.
const MEMORY_KIB: u32 = 7 << 10;
const PASSES: u32 = 5;

pub(super) type Nonce = [u8; 32];
pub(super) type Tag = [u8; 32];

/// The key of one secret. The default is that of a node without a secret.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
pub struct Key([u8; 32]);

/// The keys of a node. Two nodes link if they have any key in common.
#[derive(Clone, Copy, Debug, Default)]
pub struct Keys {
    /// The key of the node's secret.
    pub current: Key,
    /// The key that it replaces, during a change of the secret.
    pub previous: Option<Key>,
}

/// The source of a process's nonces.
#[derive(Clone)]
pub(super) struct Entropy(pub(super) [u8; 32]);

/// The values that identify one connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Nonces {
    pub(super) caller: Nonce,
    pub(super) listener: Nonce,
    /// The channel binding of its TLS session (RFC 9266), or zeros. The two sessions of a relay have
    /// different ones.
    pub(super) channel: [u8; 32],
}

/// The end of a connection that has computed a tag.
#[derive(Clone, Copy, Debug)]
pub(super) enum Role {
    Caller = 0,
    Listener = 1,
}

impl Key {
    /// Derives the key, in some tens of milliseconds. Returns `None` if the secret is empty, or
    /// exceeds 4 GiB.
    #[must_use]
    pub fn derive(cluster: &str, secret: &[u8]) -> Option<Self> {
        if secret.is_empty() {
            return None;
        }

        let params = Params::new(MEMORY_KIB, PASSES, 1, None).expect("the costs are in range");
        let salt = Sha256::new_with_prefix("concord link ").chain_update(cluster).finalize();
        let mut key = Self::default();
        let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
        argon2.hash_password_into(secret, &salt, &mut key.0).ok()?;
        Some(key)
    }

    #[cfg(test)]
    pub(super) const fn filled(byte: u8) -> Self {
        Self([byte; 32])
    }

    pub(super) fn tag(&self, role: Role, nonces: &Nonces, payload: &[u8]) -> Tag {
        self.mac(role, nonces, payload).finalize().into_bytes().into()
    }

    /// Compares in constant time.
    fn verifies(&self, tag: &Tag, role: Role, nonces: &Nonces, payload: &[u8]) -> bool {
        self.mac(role, nonces, payload).verify_slice(tag).is_ok()
    }

    /// Only the last input varies in length, so different inputs have different bytes.
    fn mac(&self, role: Role, nonces: &Nonces, payload: &[u8]) -> Hmac<Sha256> {
        let mut mac = Hmac::new_from_slice(&self.0).expect("HMAC takes a key of any length");
        mac.update(&VERSION.to_le_bytes());
        mac.update(&[role as u8]);
        mac.update(&nonces.caller);
        mac.update(&nonces.listener);
        mac.update(&nonces.channel);
        mac.update(payload);
        mac
    }
}

impl Keys {
    /// The key with which the peer has computed `tag`, if this node has it.
    pub(super) fn find(
        &self,
        tag: &Tag,
        role: Role,
        nonces: &Nonces,
        payload: &[u8],
    ) -> Option<Key> {
        let mut keys = [self.current].into_iter().chain(self.previous);
        keys.find(|key| key.verifies(tag, role, nonces, payload))
    }
}

impl Entropy {
    /// Expands a seed, for an environment without a random source.
    pub(super) fn from_seed(seed: u64) -> Self {
        Self(Sha256::digest(seed.to_le_bytes()).into())
    }

    /// This node's nonce for a connection.
    pub(super) fn nonce(&self, connection: ConnectionId) -> Nonce {
        Sha256::new_with_prefix(self.0).chain_update(connection.0.to_le_bytes()).finalize().into()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").finish_non_exhaustive()
    }
}

impl fmt::Debug for Entropy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entropy").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// The expected values are from the reference implementation of Argon2, and Python's `hmac`.
    #[test]
    fn key_and_tag_match_other_implementations() {
        let key = Key::derive("shop", b"correct horse").unwrap();
        assert_eq!(hex(&key.0), "d5e84521f9c948c723cc2c9763147addc18cc27098ef36a4e17df6f94b6014ae");

        let nonces = Nonces { caller: [1; 32], listener: [2; 32], channel: [3; 32] };
        let tag = key.tag(Role::Listener, &nonces, b"payload");
        assert_eq!(hex(&tag), "0288b4c7c2887b9c4ec19af5ccb243bd1ae2911ac9ccb85fa7666bafeb9c812e");
    }

    #[test]
    fn debug_omits_key_and_entropy() {
        assert_eq!(
            format!("{:?} {:?}", Key([7; 32]), Entropy([7; 32])),
            "Key { .. } Entropy { .. }"
        );
    }
}
