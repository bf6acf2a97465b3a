//! Clients with a password that push unique elements, and check that the acknowledged ones remain.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::Scope;
use std::time::Duration;

use testkit::process::poll;

use super::{Client, Reply, Stop, log_in, wait_for};

const WRITERS: usize = 6;
const PAUSE: Duration = Duration::from_millis(10);
const LIST: &[u8] = b"writes";

/// The writers of a cluster. Each sends its writes to the nodes in turn.
pub(crate) struct Writers {
    ports: [u16; 3],
    password: Mutex<&'static str>,
    acknowledged: Mutex<BTreeSet<String>>,
    errors: Mutex<Vec<String>>,
    stop: AtomicBool,
}

impl Writers {
    pub(crate) fn new(ports: [u16; 3], password: &'static str) -> Self {
        Self {
            ports,
            password: Mutex::new(password),
            acknowledged: Mutex::default(),
            errors: Mutex::default(),
            stop: AtomicBool::new(false),
        }
    }

    /// Runs the writers during `steps`, after the cluster has acknowledged some of their writes.
    pub(crate) fn during<T>(&self, steps: impl FnOnce() -> T) -> T {
        std::thread::scope(|scope| {
            let _stop = self.start(scope);
            // A new cluster rejects writes until it has a leader.
            self.await_writes(100);
            self.errors.lock().expect("errors").clear();
            steps()
        })
    }

    pub(crate) fn switch_to(&self, password: &'static str) {
        *self.password.lock().expect("a password") = password;
    }

    /// Waits until `count` more writes are acknowledged.
    #[track_caller]
    pub(crate) fn await_writes(&self, count: usize) {
        let total = || self.acknowledged.lock().expect("writes").len();
        let wanted = total() + count;
        poll(|| match total() >= wanted {
            true => Ok(()),
            false => Err(format!("writes; the last error is {:?}", self.errors().last())),
        });
    }

    pub(crate) fn acknowledged(&self) -> BTreeSet<String> {
        self.acknowledged.lock().expect("writes").clone()
    }

    /// The error replies so far. A connection that closes without a reply is no error.
    pub(crate) fn errors(&self) -> Vec<String> {
        self.errors.lock().expect("errors").clone()
    }

    /// Asserts that every node has each of `elements`, and no element twice.
    #[track_caller]
    pub(crate) fn assert_stored(&self, elements: &BTreeSet<String>) {
        for port in self.ports {
            let list = wait_for("the list", || {
                match self.connect(port)?.call(&[b"LRANGE", LIST, b"0", b"-1"])? {
                    Reply::List(list) => Some(list),
                    _ => None,
                }
            });
            let stored: BTreeSet<String> = list.iter().map(|it| it.text().to_owned()).collect();
            assert_eq!(stored.len(), list.len(), "an element was pushed twice");
            let lost: Vec<_> = elements.difference(&stored).collect();
            assert!(lost.is_empty(), "the node on port {port} has lost {lost:?}");
        }
    }

    fn start<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) -> Stop<'scope> {
        for writer in 0..WRITERS {
            scope.spawn(move || self.run(writer));
        }
        Stop(&self.stop)
    }

    fn run(&self, writer: usize) {
        for turn in (writer..).take_while(|_| !self.stop.load(Ordering::Relaxed)) {
            std::thread::sleep(PAUSE);
            let element = format!("{writer}.{turn}");
            let client = self.connect(self.ports[turn % self.ports.len()]);
            match client.and_then(|mut it| it.call(&[b"RPUSH", LIST, element.as_bytes()])) {
                Some(Reply::Error(text)) => self.errors.lock().expect("errors").push(text),
                Some(_) => drop(self.acknowledged.lock().expect("writes").insert(element)),
                None => {}
            }
        }
    }

    fn connect(&self, port: u16) -> Option<Client> {
        let password = *self.password.lock().expect("a password");
        log_in(port, password)
    }
}
