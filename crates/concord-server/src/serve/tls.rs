//! TLS options: the certificates for peer links and client connections.
//!
//! Size limits on requests and replies count plaintext bytes. TLS buffers at most another 64 KiB
//! per connection.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use redis_machine::Endpoint;
use runtime::Tls;

use super::member;
use crate::exit::BadInput;
use crate::journal::Level;
use crate::say::log;

#[derive(clap::Args, Debug)]
pub(super) struct Files {
    /// Use TLS for peers and clients. The file must hold only the certificate of the CA that signs
    /// the members' certificates.
    #[arg(long, value_name = "FILE", requires_all = ["tls_cert", "tls_key"])]
    tls_ca: Option<PathBuf>,
    /// This node's certificate, valid for its host name or IP address.
    #[arg(long, value_name = "FILE", requires = "tls_ca")]
    tls_cert: Option<PathBuf>,
    /// The certificate's private key.
    #[arg(long, value_name = "FILE", requires = "tls_ca")]
    tls_key: Option<PathBuf>,
}

/// The certificates in use, which SIGHUP reloads.
pub(super) struct Certificates<'a> {
    files: &'a Files,
    tls: Option<Tls>,
    has_signal: &'a AtomicBool,
}

/// This node's address, and the IP address to which it resolves.
type Address<'a> = (&'a Endpoint, IpAddr);

impl Files {
    /// Reads the files. `None` means that TLS is off.
    pub(super) fn read(&self) -> Result<Option<Tls>, BadInput> {
        let Some([authority, certificate, key]) = self.all() else {
            return Ok(None);
        };
        let tls = Tls::read(authority, certificate, key);
        tls.map(|tls| Some(tls.accept_ip_certificates())).map_err(BadInput::new)
    }

    pub(super) fn authority(&self) -> Option<&Path> {
        self.tls_ca.as_deref()
    }

    /// Returns the TLS options, for passing to another node.
    pub(super) fn options(&self) -> Vec<(&'static str, &Path)> {
        let names = ["--tls-ca", "--tls-cert", "--tls-key"];
        let files = self.all();
        files.map_or(Vec::new(), |files| names.into_iter().zip(files).collect())
    }

    /// The options that `redis-cli` needs besides the port.
    pub(super) fn for_redis_cli(&self) -> String {
        let file = self.authority().map(Path::display);
        file.map_or(String::new(), |file| format!(" --tls --cacert {file}"))
    }

    fn all(&self) -> Option<[&Path; 3]> {
        Some([self.tls_ca.as_deref()?, self.tls_cert.as_deref()?, self.tls_key.as_deref()?])
    }
}

impl<'a> Certificates<'a> {
    pub(super) fn read(files: &'a Files, has_signal: &'a AtomicBool) -> Result<Self, BadInput> {
        Ok(Self { files, tls: files.read()?, has_signal })
    }

    /// `None` means that TLS is off.
    pub(super) const fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    /// Reloads the files if SIGHUP has arrived, and returns the line to log. The new certificate must
    /// be valid for `own`, if that address is known yet.
    pub(super) fn poll(&self, own: Option<Address<'_>>) -> Option<(Level, String)> {
        self.has_signal.swap(false, Ordering::Relaxed).then(|| match self.renew(own) {
            Ok(true) => {
                (Level::Info, "the certificates were read again: new connections use them".into())
            }
            Ok(false) => (Level::Info, "SIGHUP: there are no certificates to read again".into()),
            Err(error) => {
                (Level::Error, format!("{error}; the certificates from before stay in use"))
            }
        })
    }

    /// Like [`poll`](Self::poll), for a node that has no ID, and therefore no journal.
    pub(super) fn poll_and_log(&self, own: Option<Address<'_>>) {
        if let Some((level, text)) = self.poll(own) {
            log!("{}: {text}", level.name());
        }
    }

    /// Returns `false` if TLS is off.
    fn renew(&self, own: Option<Address<'_>>) -> Result<bool, BadInput> {
        let (Some(tls), Some(new)) = (&self.tls, self.files.read()?) else {
            return Ok(false);
        };
        if let Some((own, ip)) = own {
            check(&new, own, ip)?;
        }
        tls.replace(&new);
        Ok(true)
    }
}

/// Checks that the certificate matches this node's host name or IP address. Otherwise only
/// the peers would report the mismatch.
pub(super) fn check(tls: &Tls, own: &Endpoint, ip: IpAddr) -> Result<(), BadInput> {
    if member::is_wildcard(own) || tls.check_host(&ip.to_string()).is_ok() {
        return Ok(());
    }
    tls.check_host(own.host()).map_err(BadInput::new)
}
