//! Credentials and certificates, and the connections that use them.

use std::io::{self, Error};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use runtime::{Stream, Tls, TlsClient};

use super::address::resolve;
use super::client::Client;
use super::error_reply::Code;
use crate::exit::BadInput;
use crate::password::Secret;

/// The default read and write timeout.
const TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The password and the certificates with which a client reaches the nodes of a cluster.
#[derive(Debug)]
pub(crate) struct Access {
    /// An ACL user other than the default one.
    user: Option<String>,
    password: Option<Secret>,
    /// For a member that has not been restarted with `password` yet.
    previous_password: Option<Secret>,
    tls: Option<TlsClient>,
    /// The certificates of this node, which take the place of `tls` and can be reloaded.
    node_tls: Option<Tls>,
    /// An address, and the name against which its certificate is verified.
    tls_name: Option<(String, String)>,
}

impl Access {
    /// Reads the password file and the CA certificate.
    pub(crate) fn read(
        password: Option<&Path>,
        authority: Option<&Path>,
    ) -> Result<Self, BadInput> {
        Self::of_node(Secret::read(password)?, None, None).with_authority(authority)
    }

    /// The access of a node to other members. It trusts the CA that the node has at the time of each
    /// connection.
    pub(crate) fn of_node(
        password: Option<Secret>,
        previous_password: Option<Secret>,
        tls: Option<&Tls>,
    ) -> Self {
        let node_tls = tls.cloned();
        Self { user: None, password, previous_password, tls: None, node_tls, tls_name: None }
    }

    /// Enables TLS if a file with a CA certificate is given.
    pub(crate) fn with_authority(self, file: Option<&Path>) -> Result<Self, BadInput> {
        Ok(Self { tls: file.map(TlsClient::read).transpose().map_err(BadInput::new)?, ..self })
    }

    /// Enables TLS if a file is given. Its certificates are trusted as CAs, or as pinned server
    /// certificates.
    pub(super) fn with_pinned(self, file: Option<&Path>) -> Result<Self, BadInput> {
        Ok(Self { tls: file.map(TlsClient::read_pinned).transpose()?, ..self })
    }

    /// Sets the user, and the password unless a file gave one.
    pub(super) fn with_login(self, user: Option<String>, password: Option<String>) -> Self {
        Self { user, password: self.password.or(password.map(Secret::from)), ..self }
    }

    /// Verifies the certificate at this address against another name, if there is one.
    pub(super) fn with_tls_name(self, address: &str, name: Option<String>) -> Self {
        Self { tls_name: name.map(|name| (address.to_owned(), name)), ..self }
    }

    /// Connects, and authenticates if there is a password.
    pub(crate) fn connect(&self, address: &str) -> io::Result<Client> {
        let (host, _) = address.rsplit_once(':').unwrap_or((address, ""));
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let renamed = self.tls_name.as_ref().filter(|(renamed, _)| renamed == address);
        let host = renamed.map_or(host, |(_, name)| name);
        let tls = self.node_tls.as_ref().map(Tls::client).or_else(|| self.tls.clone());

        let mut last = Error::other("the name has no address");
        for address in resolve(address)? {
            match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
                Ok(stream) => {
                    stream.set_read_timeout(Some(TIMEOUT))?;
                    stream.set_write_timeout(Some(TIMEOUT))?;
                    stream.set_nodelay(true)?;
                    let mut client = Client::new(Stream::connect(stream, tls.as_ref(), host)?);
                    self.authenticate(&mut client)?;
                    return Ok(client);
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    fn authenticate(&self, client: &mut Client) -> io::Result<()> {
        let Some(password) = &self.password else { return Ok(()) };
        let mut send = |it: &Secret| client.authenticate(self.user.as_deref(), it.expose());
        match (send(password), &self.previous_password) {
            (Err(error), Some(previous)) if Code::of(&error) == Some(Code::WrongPassword) => {
                send(previous)
            }
            (outcome, _) => outcome,
        }
    }
}
