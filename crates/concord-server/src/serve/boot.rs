//! The wait for names and addresses that a machine gets late in its boot.
//!
//! An exit would look like a wrong option, after which a supervisor does not start the node again.

use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use redis_machine::Endpoint;
use transport::NodeId;

use super::{PAUSE, Serve, member};
use crate::ctl::client::resolve;
use crate::say::{log, note};

const RETRY_PAUSE: Duration = Duration::from_millis(500);
const REMINDER_PAUSE: Duration = Duration::from_secs(60);

impl Serve {
    /// Waits until the names that this node needs resolve, and this machine has the addresses at
    /// which it listens. `false`: a signal has come first.
    ///
    /// Malformed options are left to the code that uses them.
    pub(super) fn await_network(&self, stop: &AtomicBool) -> bool {
        let mut logged: Option<(Instant, String)> = None;
        while let Err(obstacle) = self.check_network() {
            let is_recent =
                |(at, text): &(Instant, String)| *text == obstacle && at.elapsed() < REMINDER_PAUSE;
            if !logged.as_ref().is_some_and(is_recent) {
                log!("warning: this node waits for {obstacle}");
                logged = Some((Instant::now(), obstacle));
            }

            let retry_at = Instant::now() + RETRY_PAUSE;
            while Instant::now() < retry_at {
                if stop.load(Ordering::Relaxed) {
                    return false;
                }
                std::thread::sleep(PAUSE);
            }
        }

        if logged.is_some() {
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

        let contact = self.join.as_deref().filter(|_| self.is_joining());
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
