//! Startup retries: waits for DNS names and IP addresses that appear late during boot, and for the
//! contact node of `--join`.
//!
//! An exit would look like a configuration error, after which a supervisor does not restart the
//! node.

use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use redis_machine::Endpoint;
use transport::NodeId;

use super::tls::Certificates;
use super::{PAUSE, Serve, member};
use crate::ctl::address::resolve;
use crate::say::{log, note};

pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(500);
const REMINDER_PAUSE: Duration = Duration::from_secs(60);

/// Rate limiter for a persistent warning: logs it when it changes, and otherwise once a minute.
#[derive(Default)]
pub(super) struct Reminder(Option<(Instant, String)>);

impl Reminder {
    pub(super) fn warn(&mut self, text: String) {
        if self.0.as_ref().is_none_or(|(at, last)| *last != text || at.elapsed() >= REMINDER_PAUSE)
        {
            log!("warning: {text}");
            self.0 = Some((Instant::now(), text));
        }
    }
}

/// Retries `attempt`, whose error describes the missing resource. Returns `None` if a signal
/// interrupts the wait.
pub(super) fn wait<T>(
    stop: &AtomicBool,
    mut attempt: impl FnMut() -> Result<T, String>,
) -> Option<T> {
    let mut reminder = Reminder::default();
    loop {
        match attempt() {
            Ok(value) => return Some(value),
            Err(missing) => reminder.warn(format!("this node waits for {missing}")),
        }

        let retry_at = Instant::now() + RETRY_PAUSE;
        while Instant::now() < retry_at {
            if stop.load(Ordering::Relaxed) {
                return None;
            }
            std::thread::sleep(PAUSE);
        }
    }
}

impl Serve {
    /// Waits until the names that this node needs resolve, and this machine has the addresses on
    /// which it listens. Returns `false` if a signal interrupts the wait.
    ///
    /// Malformed options are left to the code that uses them.
    pub(super) fn await_network(&self, certificates: &Certificates<'_>, stop: &AtomicBool) -> bool {
        let mut has_waited = false;
        let attempt = || {
            // The certificate is checked against this node's address once that resolves.
            certificates.poll_and_log(None);
            self.check_network().inspect_err(|_| has_waited = true)
        };
        if wait(stop, attempt).is_none() {
            return false;
        }

        if has_waited {
            note!("the names and addresses of this node are available");
        }
        true
    }

    /// Fails with the first name or address that is missing.
    fn check_network(&self) -> Result<(), String> {
        let parse = |text: &str| member::option("", NodeId(0), text, (1, 1)).ok();
        let local = match &self.listen {
            Some(text) => parse(text),
            None => self.own_endpoint(),
        };
        let metrics = self.metrics_listen.as_ref().and_then(|text| parse(&format!("{text}@1")));

        for endpoint in local.iter().chain(&metrics).filter(|it| !member::is_wildcard(it)) {
            let found = member::look_up(endpoint).map_err(|error| unresolved(endpoint, &error))?;
            let mut any_port = found.client_address;
            any_port.set_port(0);
            if let Err(error) = TcpListener::bind(any_port)
                && error.kind() == ErrorKind::AddrNotAvailable
            {
                let ip = any_port.ip();
                return Err(format!("the address {ip}, which this machine does not have: {error}"));
            }
        }

        // Only a node without an ID needs its contact.
        let contact = self.join.as_deref().filter(|_| self.member.is_empty());
        match contact.and_then(parse) {
            Some(it) => resolve(it.client()).map(drop).map_err(|error| unresolved(&it, &error)),
            None => Ok(()),
        }
    }

    /// The address that this node advertises.
    fn own_endpoint(&self) -> Option<Endpoint> {
        if !self.initial_members.is_empty() {
            return self.names().ok().map(|(own, _)| own);
        }
        let mut members = self.member.iter().filter_map(|text| member::parse(text).ok());
        let listed = members.find(|member| Some(member.id().0) == self.node);
        self.advertised(NodeId(0), listed.as_ref()).ok()
    }
}

fn unresolved(endpoint: &Endpoint, error: &io::Error) -> String {
    format!("the name {}, which does not resolve: {error}", endpoint.host())
}
