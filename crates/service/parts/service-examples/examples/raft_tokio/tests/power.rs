//! Power losses under the log alone, while its file grows.

use raft_core::transport::environment::{Choose, Seeded};
use raft_core::transport::{Stored, Token};
use raft_core::{Batch, Index, Record, Term};

use super::file::{Crash, File};
use crate::log::{self, Write};
use crate::machine::Command;

fn write(number: u64) -> Write {
    let command = Command::RestoreCounter("x".repeat(40_000), number);
    let record = Record::Append(Batch::commands(Term(1), Index(number), [command]).unwrap());
    Write { stored: Stored { token: Token(number), record }, keep_from: None }
}

// cberner/redb#1276.
#[test]
#[ignore = "slow: 600 recoveries"]
fn log_survives_repeated_power_losses() {
    for seed in 0..100 {
        let mut random = Seeded::new(seed);
        let mut file = File::new();
        let mut acknowledged = 0;
        for _ in 0..6 {
            let database = file.open();
            let records = log::load(&database).unwrap();
            assert!(records.len() as u64 >= acknowledged, "seed {seed}: a record is lost");
            assert!(
                (1..).zip(&records).all(|(number, it)| *it == write(number).stored),
                "seed {seed}"
            );

            acknowledged = records.len() as u64;
            file.fail_after(random.choose(60));
            while log::append(&database, &[write(acknowledged + 1)]).is_ok() {
                acknowledged += 1;
            }
            file = file.after(Crash::PowerLoss, &mut random);
        }
    }
}
