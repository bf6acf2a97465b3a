//! TLS: the certificates of a node and of its clients, and the stream that uses them.
//!
//! | connection | the accepting side shows | the dialling side shows |
//! |---|---|---|
//! | between nodes | a certificate of the authority, for the dialled address | a certificate of the authority |
//! | of a client | the same | nothing |
//!
//! Only version 1.3 is spoken, and no session is resumed: each connection checks the certificates again. Without the
//! feature `tls` no certificate can be read, and every stream is plain.

#[cfg_attr(not(feature = "tls"), path = "tls/absent.rs")]
mod session;

mod stream;
pub use stream::Stream;
pub(crate) use stream::notice_silence;

use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::SystemTime;

use crate::Error;
use session::{Client, Server};

/// The certificate of a node, its key, and the authority (CA) whose certificates it accepts.
///
/// Any certificate of the authority admits its owner to the cluster as a node, so it should sign nothing else.
/// Copies share the files: [`replace`](Self::replace) renews them for all.
#[derive(Clone, Debug)]
pub struct Tls(Arc<RwLock<Parts>>);

#[derive(Clone, Debug)]
struct Parts {
    peers: Server,
    clients: Server,
    dialling: TlsClient,
}

/// The authority (CA) whose servers a client accepts.
#[derive(Clone, Debug)]
pub struct TlsClient(Client);

impl Tls {
    /// Reads three files in the PEM format, and checks that they fit together.
    ///
    /// ```
    /// use runtime::Tls;
    /// let error = Tls::read("ca.pem", "node.pem", "node.key").unwrap_err();
    /// assert!(error.to_string().starts_with("ca.pem: "));
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::Certificate`]: a file is absent or holds something else, the key belongs to another certificate, or the
    /// certificate is not valid now or was not signed by the authority. Also without the feature `tls`.
    pub fn read(
        authority: impl AsRef<Path>,
        certificate: impl AsRef<Path>,
        key: impl AsRef<Path>,
    ) -> Result<Self, Error> {
        let files = [authority.as_ref(), certificate.as_ref(), key.as_ref()];
        let (peers, clients, client) = session::read(files)?;
        let dialling = TlsClient(client);
        Ok(Self(Arc::new(RwLock::new(Parts { peers, clients, dialling }))))
    }

    /// Uses the files of `new` for all connections that begin from now on. Those that are open go on.
    ///
    /// ```
    /// use runtime::{Error, Tls};
    /// /// After a certificate was renewed.
    /// fn renew(tls: &Tls, host: &str) -> Result<(), Error> {
    ///     let new = Tls::read("ca.pem", "node.pem", "node.key")?;
    ///     new.check_host(host)?;
    ///     tls.replace(&new);
    ///     Ok(())
    /// }
    /// ```
    pub fn replace(&self, new: &Self) {
        if !Arc::ptr_eq(&self.0, &new.0) {
            let mut parts = self.0.write().unwrap_or_else(PoisonError::into_inner);
            parts.clone_from(&new.parts());
        }
    }

    /// When the certificate of this node ends. `None`: it never does.
    #[must_use]
    pub fn expires(&self) -> Option<SystemTime> {
        self.parts().peers.expires()
    }

    fn parts(&self) -> RwLockReadGuard<'_, Parts> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the others will accept the certificate at this address or name of the node.
    ///
    /// # Errors
    ///
    /// [`Error::Certificate`]: it was made for others.
    pub fn check_host(&self, host: &str) -> Result<(), Error> {
        self.parts().peers.check_host(host)
    }
}

impl TlsClient {
    /// Reads the certificates of the authority, in the PEM format.
    ///
    /// # Errors
    ///
    /// [`Error::Certificate`]: the file is absent or holds something else. Also without the feature `tls`.
    pub fn read(authority: impl AsRef<Path>) -> Result<Self, Error> {
        Client::read(authority.as_ref()).map(Self)
    }
}
