//! A lock service with leases and fencing tokens, on three nodes in one process.
//!
//! `cargo run -p service --example locks`
//!
//! Also needs the crate `tempfile`, and for its test the feature `simulate`.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::net::TcpListener;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Config, Context, Node, Service};

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Locks {
    leases: BTreeMap<String, Lease>,
    /// An index of the locks by lease expiry.
    expiries: BTreeSet<(Duration, String)>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
struct Lease {
    owner: String,
    /// The fencing token, which increases with each new owner. A resource rejects a token below the
    /// highest that it has seen, because the sender's lease has expired.
    token: u64,
    until: Duration,
}

#[derive(Deserialize, Serialize)]
enum Command {
    /// Takes a free lock, or renews the owner's lease.
    Acquire {
        lock: String,
        owner: String,
        duration: Duration,
    },
    Release {
        lock: String,
        token: u64,
    },
}

impl Locks {
    fn release(&mut self, lock: &str) {
        if let Some(lease) = self.leases.remove(lock) {
            self.expiries.remove(&(lease.until, lock.to_owned()));
        }
    }
}

impl Service for Locks {
    type Command = Command;
    /// The lease on the lock after the command.
    type Reply = Option<Lease>;

    fn apply(&mut self, command: Command, context: Context) -> Option<Lease> {
        match command {
            Command::Acquire { lock, owner, duration } => {
                let token = match self.leases.get(&lock) {
                    Some(lease) if lease.owner != owner => return Some(lease.clone()),
                    Some(lease) => lease.token,
                    None => context.index,
                };
                let lease = Lease { owner, token, until: context.time.saturating_add(duration) };
                self.release(&lock);
                self.expiries.insert((lease.until, lock.clone()));
                self.leases.insert(lock, lease.clone());
                Some(lease)
            }
            Command::Release { lock, token } => {
                if self.leases.get(&lock).is_some_and(|lease| lease.token == token) {
                    self.release(&lock);
                }
                self.leases.get(&lock).cloned()
            }
        }
    }

    fn next_timer(&self) -> Option<Duration> {
        self.expiries.first().map(|(until, _)| *until)
    }

    fn on_timer(&mut self, context: Context) {
        while let Some((until, lock)) = self.expiries.first().cloned()
            && until <= context.time
        {
            self.release(&lock);
        }
    }
}

/// Waits until the lock is free, and takes it.
fn acquire(node: &Node<Locks>, owner: &str, duration: Duration) -> Result<Lease, service::Error> {
    loop {
        let command = Command::Acquire { lock: "printer".into(), owner: owner.into(), duration };
        if let Some(lease) = node.write_blocking(command)?.filter(|lease| lease.owner == owner) {
            return Ok(lease);
        }
        let mut is_held = node.watch(|locks| locks.leases.contains_key("printer"));
        while is_held.next_blocking()? {}
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let data = tempfile::tempdir()?;
    let (mut listeners, mut members, mut nodes) = (Vec::new(), Vec::new(), Vec::new());
    for id in 1..=3 {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        members.push((id, listener.local_addr()?.to_string()));
        listeners.push(listener);
    }
    for ((id, address), listener) in members.iter().zip(listeners) {
        let config = Config::new("locks", *id, address, data.path().join(id.to_string()));
        let config = config.initial_members(members.clone()).listener(listener);
        nodes.push(Node::<Locks>::start(config.timeout(Duration::from_secs(60)))?);
    }

    let first = acquire(&nodes[0], "ann", Duration::from_millis(500))?;
    println!("ann holds the lock with token {}, and does not renew her lease", first.token);
    let second = acquire(&nodes[1], "bob", Duration::from_secs(60))?;
    println!("bob holds the lock with token {}", second.token);
    assert!(second.token > first.token);

    let release = Command::Release { lock: "printer".into(), token: first.token };
    assert_eq!(nodes[2].write_blocking(release)?, Some(second));
    println!("ann's late release has no effect");
    Ok(())
}

#[test]
fn replicas_agree_on_lease_expiry() -> Result<(), service::Violation> {
    service::simulate::<Locks>(4, |random| {
        let (lock, owner) = (random.pick(&["a", "b"]).into(), random.pick(&["x", "y"]).into());
        match random.below(4) {
            0 => Command::Release { lock, token: random.below(20) },
            _ => {
                Command::Acquire { lock, owner, duration: Duration::from_millis(random.below(500)) }
            }
        }
    })
    .map(drop)
}
