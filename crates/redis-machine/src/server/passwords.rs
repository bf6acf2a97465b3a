//! The passwords of a server: those that clients may send, and the secrets that peers must prove.

use subtle::ConstantTimeEq as _;

/// It does not implement `Debug`, so that no output can show a password.
pub(super) struct Passwords {
    pub(super) current: String,
    /// Also accepted, while the cluster changes its password.
    pub(super) previous: Option<String>,
}

impl Passwords {
    /// Compares in constant time, against timing attacks.
    pub(super) fn accept(&self, given: &[u8]) -> bool {
        let is_given = |password: &String| bool::from(given.ct_eq(password.as_bytes()));
        is_given(&self.current) | self.previous.as_ref().is_some_and(is_given)
    }

    /// Makes the peers of a node prove one of the passwords.
    pub(super) fn protect(&self, mut config: runtime::Config) -> runtime::Config {
        // A bootstrap passes its keys on, and their derivation is slow.
        // An empty password is passed on too, to be rejected.
        if !config.has_secret() || self.current.is_empty() {
            config = config.secret(&self.current);
        }
        if let Some(previous) = &self.previous {
            config = config.previous_secret(previous);
        }
        config
    }
}
