//! Replicas on `runtime`, with logs that another build or an interrupted transfer has left.

use std::fs;

use raft_core::{Batch, Index, Position, Raft, Record, Term};
use replica::{Config, Machine, Plan, Routed};
use runtime::{Runtime, StoppedLog};
use testkit::sockets::listen;
use transport::{NodeId, Stored, Time, Token};

use crate::served::{Harness, raft, wait};

macro_rules! build {
    ($name:ident: $($variant:ident => $sign:literal),+) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, serde::Deserialize, serde::Serialize)]
            pub(super) enum Command { $($variant(i64)),+ }

            impl raft_core::Command for Command {}

            #[derive(Clone, Debug, Default)]
            pub(super) struct Account(i64);

            impl Machine for Account {
                type Request = Command;
                type Command = Command;
                type Reply = i64;

                fn plan(&self, command: &Command, _: Time, _: &Raft<Command>) -> Plan<Self> {
                    Plan::Write(command.clone())
                }
                fn apply(&mut self, _: Index, command: &Command) -> Option<i64> {
                    self.0 += match command { $(Command::$variant(amount) => $sign * amount),+ };
                    Some(self.0)
                }
                fn read(&self, _: &Command) -> i64 {
                    self.0
                }
                fn snapshot(&self) -> Vec<Command> {
                    vec![Command::Deposit(self.0)]
                }
                fn clear(&mut self) {
                    self.0 = 0;
                }
            }

            pub(super) fn config() -> Config<Account> {
                Config::new(raft(1, &[1]), Account::default())
            }
        }
    };
}

build!(old: Deposit => 1, Withdraw => -1);
build!(inserted: Deposit => 1, Refund => 1, Withdraw => -1);

/// A stopped sole voter whose balance is 70.
fn stopped() -> Harness {
    let harness = Harness::new();
    let [node] = harness.start([old::config()], &[]);
    node.done(&old::Command::Deposit(100));
    node.done(&old::Command::Withdraw(30));
    harness
}

#[test]
fn inserted_command_is_rejected() {
    let harness = stopped();
    let settings = runtime::Config::new("test", NodeId(1), harness.directory(1), listen());
    let started =
        Runtime::<Routed<inserted::Account>>::start(settings, &inserted::config(), |_| {});
    let error = started.unwrap_err().to_string();
    assert!(error.contains("`Command::Withdraw`"), "{error}");

    let [node] = harness.start([old::config()], &[]);
    assert_eq!(node.done(&old::Command::Deposit(0)), 70);
}

// etcd-io/etcd#12837.
#[test]
fn start_frees_unfinished_snapshots() {
    let harness = stopped();
    let directory = harness.directory(1);
    let (mut log, _) = StoppedLog::open::<Record<old::Command>>(&directory).unwrap();

    // They fill the first segment, and begin a second one.
    let position = Position { term: Term(1), index: Index(900) };
    let commands = (0..1_000).map(|_| old::Command::Deposit(i64::MAX));
    let commands = Batch::commands(position.term, Index(1), commands).unwrap();
    let chunks = (1..=8).map(|number| Stored {
        token: Token(log.newest().0 + number),
        record: Record::Snapshot { position, commands: commands.clone() },
    });
    let chunks: Vec<_> = chunks.collect();
    log.append(&chunks).unwrap();
    drop(log);

    let first = directory.join("00000000000000000001.log");
    for _ in 0..2 {
        let [node] = harness.start([old::config()], &[]);
        wait(|| fs::metadata(&first).unwrap().len() < 4_096);
        assert_eq!(node.done(&old::Command::Deposit(0)), 70);
        assert_eq!(node.runtime.stop(), Ok(()));
    }
}
