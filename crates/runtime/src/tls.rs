//! TLS: certificates of nodes and clients, and the stream that uses them.
//!
//! | connection | the accepting side presents | the dialling side presents |
//! |---|---|---|
//! | between nodes | a certificate from the authority, valid for the dialled host | a certificate from the authority |
//! | from a client | a certificate from the authority, valid for the dialled host | nothing |
//!
//! Only TLS 1.3 is supported, without session resumption, so each connection verifies the
//! certificates. Without the feature `tls`, certificates cannot be read and every stream is plain
//! text.

#[cfg(feature = "tls")]
mod expiry;

#[cfg_attr(not(feature = "tls"), path = "tls/absent.rs")]
mod session;

mod stream;
pub use stream::Stream;
pub(crate) use stream::notice_silence;

#[cfg(feature = "tls")]
mod x509;

use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::SystemTime;

use crate::Error;
use session::{Client, Server};

/// The payload of an I/O error, if the issuer or the names of the peer's certificate were rejected.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UntrustedCertificate(String);

/// The certificate of a node, its key, and the authority (CA) whose certificates it accepts.
///
/// Any certificate from the authority admits its holder as a node, so the authority should sign
/// nothing else. Clones share their certificates: [`replace`](Self::replace) renews them for all.
#[derive(Clone, Debug)]
pub struct Tls {
    configs: Arc<RwLock<Configs>>,
    accepts_ip: bool,
}

#[derive(Clone, Debug)]
struct Configs {
    peers: Server,
    clients: Server,
    dialling: TlsClient,
}

/// The authority (CA) whose servers a client accepts.
#[derive(Clone, Debug)]
pub struct TlsClient(Client);

impl Tls {
    /// Reads three PEM files, and checks that they match.
    ///
    /// ```
    /// use runtime::Tls;
    /// let error = Tls::read("ca.pem", "node.pem", "node.key").unwrap_err();
    /// assert!(error.to_string().starts_with("ca.pem: "));
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::Certificate`]: a file is missing or malformed, the key belongs to another
    /// certificate, or the certificate is outside its validity period or not signed by the
    /// authority. Also without the feature `tls`.
    pub fn read(
        authority: impl AsRef<Path>,
        certificate: impl AsRef<Path>,
        key: impl AsRef<Path>,
    ) -> Result<Self, Error> {
        let files = [authority.as_ref(), certificate.as_ref(), key.as_ref()];
        let (peers, clients, client) = session::read(files)?;
        let dialling = TlsClient(client);
        let configs = Arc::new(RwLock::new(Configs { peers, clients, dialling }));
        Ok(Self { configs, accepts_ip: false })
    }

    /// Also accepts a peer that is dialled by name, and whose certificate is valid only for the IP
    /// address of that name. A cluster can then migrate from IP to host name certificates one node
    /// at a time.
    #[must_use]
    pub const fn accept_ip_certificates(mut self) -> Self {
        self.accepts_ip = true;
        self
    }

    /// Uses the certificates of `new` for future connections. Open connections are not affected.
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
        if !Arc::ptr_eq(&self.configs, &new.configs) {
            let mut configs = self.configs.write().unwrap_or_else(PoisonError::into_inner);
            configs.clone_from(&new.configs());
        }
    }

    /// The earliest expiry time among this node's certificate, its intermediates and the authority
    /// that signs them, or `None` if they never expire.
    ///
    /// Every path of a cross-signed chain counts, and other certificates in the files do not. An
    /// issuer does not count if a renewal with the same name and key is valid by the time that it
    /// expires. While an issuer is not valid yet, the result is the current time.
    #[must_use]
    pub fn expires(&self) -> Option<SystemTime> {
        self.configs().peers.expiry().map(|(time, _)| time)
    }

    /// The file with the certificate that determines [`expires`](Self::expires).
    #[must_use]
    pub fn expiring_file(&self) -> Option<PathBuf> {
        self.configs().peers.expiry().map(|(_, file)| file.to_owned())
    }

    /// A client that accepts the servers of the current authority.
    #[must_use]
    pub fn client(&self) -> TlsClient {
        self.configs().dialling.clone()
    }

    fn configs(&self) -> RwLockReadGuard<'_, Configs> {
        self.configs.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks that the certificate is valid for this host name or IP address.
    ///
    /// # Errors
    ///
    /// [`Error::Certificate`] if the certificate is not valid for `host`.
    pub fn check_host(&self, host: &str) -> Result<(), Error> {
        self.configs().peers.check_host(host)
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

    /// Like [`read`](Self::read), and also accepts a server whose own certificate is in the file,
    /// such as a self-signed one. Its names are then not checked, but its dates are.
    ///
    /// # Errors
    ///
    /// The same as [`read`](Self::read).
    pub fn read_pinned(file: impl AsRef<Path>) -> Result<Self, Error> {
        Client::read_pinned(file.as_ref()).map(Self)
    }
}
