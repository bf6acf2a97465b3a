//! TLS options: the certificates for peer links and client connections.
//!
//! Size limits on requests and replies count plaintext bytes. TLS buffers at most another 64 KiB
//! per connection.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use redis_machine::Endpoint;
use runtime::Tls;

use super::member;
use crate::exit::BadInput;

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

impl Files {
    /// Reads the files. `None` means that TLS is off.
    pub(super) fn read(&self) -> Result<Option<Tls>, BadInput> {
        let Some([authority, certificate, key]) = self.all() else {
            return Ok(None);
        };
        let tls = Tls::read(authority, certificate, key);
        tls.map(|tls| Some(tls.accept_ip_certificates())).map_err(BadInput::new)
    }

    /// Reloads the files into `tls`. Returns `false` if TLS is off.
    pub(super) fn renew(
        &self,
        tls: Option<&Tls>,
        own: &Endpoint,
        ip: IpAddr,
    ) -> Result<bool, BadInput> {
        let (Some(tls), Some(new)) = (tls, self.read()?) else {
            return Ok(false);
        };
        check(&new, own, ip)?;
        tls.replace(&new);
        Ok(true)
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

/// Checks that the certificate matches this node's host name or IP address. Otherwise only
/// the peers would report the mismatch.
pub(super) fn check(tls: &Tls, own: &Endpoint, ip: IpAddr) -> Result<(), BadInput> {
    if member::is_wildcard(own) || tls.check_host(&ip.to_string()).is_ok() {
        return Ok(());
    }
    tls.check_host(own.host()).map_err(BadInput::new)
}
