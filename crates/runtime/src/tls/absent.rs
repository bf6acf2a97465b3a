//! Uninhabited stand-ins for the types of `session`, for builds without the feature `tls`.

use std::io::{self, Write};
use std::net::IpAddr;
use std::path::Path;
use std::time::SystemTime;

use crate::Error;

#[derive(Clone, Debug)]
pub(super) enum Server {}

#[derive(Clone, Debug)]
pub(super) enum Client {}

#[derive(Debug)]
pub(super) enum Session {}

pub(super) fn read([authority, ..]: [&Path; 3]) -> Result<(Server, Server, Client), Error> {
    Err(absent(authority))
}

fn absent(file: &Path) -> Error {
    Error::Certificate {
        file: file.display().to_string(),
        reason: "this program was built without TLS".into(),
    }
}

impl Server {
    pub(super) const fn check_host(&self, _host: &str) -> Result<(), Error> {
        match *self {}
    }

    pub(super) const fn expiry(&self) -> Option<(SystemTime, &Path)> {
        match *self {}
    }

    pub(super) const fn accept(&self) -> io::Result<Session> {
        match *self {}
    }
}

impl Client {
    pub(super) fn read(authority: &Path) -> Result<Self, Error> {
        Err(absent(authority))
    }

    pub(super) fn read_pinned(file: &Path) -> Result<Self, Error> {
        Err(absent(file))
    }

    pub(super) const fn dial(&self, _host: &str, _ip: Option<IpAddr>) -> io::Result<Session> {
        match *self {}
    }
}

impl Session {
    pub(super) const fn is_open(&self) -> bool {
        match *self {}
    }

    pub(super) const fn channel_binding(&self) -> [u8; 32] {
        match *self {}
    }

    pub(super) const fn has_ended(&self) -> bool {
        match *self {}
    }

    pub(super) const fn has_unsent(&self) -> bool {
        match *self {}
    }

    pub(super) const fn take(&mut self, _bytes: &[u8], _out: &mut Vec<u8>) -> io::Result<()> {
        match *self {}
    }

    pub(super) const fn write(&mut self, _bytes: &[u8]) -> io::Result<usize> {
        match *self {}
    }

    pub(super) const fn close(&mut self) {
        match *self {}
    }

    pub(super) fn flush(&mut self, _socket: &mut impl Write) -> io::Result<()> {
        match *self {}
    }
}
