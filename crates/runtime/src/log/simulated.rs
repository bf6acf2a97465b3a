//! The production write-ahead log on a simulated disk, checked against a reference model.
//!
//! The simulator supplies the records of a node, and decides when they are synced and when the node
//! crashes. The writer and segment preallocation run without their threads.
//!
//! A crash interrupts the write of the unsynced records between two file operations, or makes an
//! fsync fail. Recovery follows immediately, and may itself be interrupted or followed by further
//! crashes.
//!
//! Most writes in a run are a single short record, and two crashes rarely hit the same log offset.
//! Some crashes are therefore followed by a stress test, which appends large batches of synthetic
//! records to a copy of the log, and crashes during each batch.
//!
//! # Invariants
//!
//! - Recovery succeeds after any series of crashes.
//! - It returns every record that the writer has acknowledged or an earlier recovery has returned,
//!   and then a prefix of the records of the interrupted write. It never returns anything else.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use transport::codec::{Bincode, Codec};
use transport::environment::{Choose, Disk, Seeded};
use transport::{Bytes, NodeId, Stored, Token};

use super::{Frames, Log, Owner, VerifiedLog, WaitingDir, Writer};
use crate::Error;
use crate::simulated::SimulatedDisk;

/// Sector and segment sizes are far smaller than in production, so that most crashes are near a
/// boundary.
const SECTOR_BYTES: [usize; 3] = [512, 64, 16];
const SEGMENT_BYTES: [u64; 3] = [4_096, 1_024, 512];

/// The approximate number of file operations in an append that starts a segment, and in a recovery.
const APPEND_OPERATIONS: u64 = 14;
const RECOVERY_OPERATIONS: u64 = 8;

const RECOVERIES_MAX: u32 = 4;

const CRASHES_PER_STRESS_TEST: u64 = 4;
const STRESS_TEST_CRASHES: u32 = 6;
const BATCH_RECORDS_MAX: u64 = 8;

/// The write-ahead log of one simulated node. An error describes a violated invariant.
pub struct SimulatedLog {
    disk: SimulatedDisk,
    segment_bytes: u64,
    /// `None` before the first write.
    running: Option<(Log, Writer)>,
    acknowledged: Disk<Bytes>,
    unsynced: VecDeque<Record>,
}

#[derive(Clone)]
struct Record {
    token: Token,
    keep_from: Option<Token>,
    content: Bytes,
}

impl SimulatedLog {
    /// An empty log, with random sizes of sectors and segments.
    pub fn new(choices: &mut dyn Choose) -> Self {
        Self {
            disk: SimulatedDisk::new(pick(&SECTOR_BYTES, choices)),
            segment_bytes: pick(&SEGMENT_BYTES, choices),
            running: None,
            acknowledged: Disk::new(),
            unsynced: VecDeque::new(),
        }
    }

    /// Buffers a record. A checkpoint has `keep_from`.
    pub fn append(&mut self, token: Token, keep_from: Option<Token>, content: Vec<u8>) {
        self.unsynced.push_back(Record { token, keep_from, content: content.into() });
    }

    /// Writes the buffered records up to `last`, as one batch.
    pub fn sync(&mut self, last: Token, choices: &mut dyn Choose) -> Result<(), String> {
        self.start(choices)?;
        self.write(last).map_err(|error| format!("a write fails on a sound disk: {error}"))?;
        if self.acknowledged.durable_to() != last {
            return Err(format!("the writer does not acknowledge {last}"));
        }

        // Sometimes seal the log, as the writer does when it is idle.
        match &mut self.running {
            Some((log, _)) if choices.choose(2) == 1 => log.seal().map_err(|it| it.to_string()),
            _ => Ok(()),
        }
    }

    /// Crashes and recovers. Returns how many of the buffered records are lost.
    pub fn crash(&mut self, choices: &mut dyn Choose) -> Result<usize, String> {
        let lost = self.interrupt(choices)?;
        if choices.choose(CRASHES_PER_STRESS_TEST) == 1 {
            self.stress_test(&mut Seeded::new(choices.choose(u32::MAX.into())))?;
        }
        Ok(lost.len())
    }

    /// Creates the log, unless it is running.
    fn start(&mut self, choices: &mut dyn Choose) -> Result<(), String> {
        if self.running.is_none() {
            let buffered = std::mem::take(&mut self.unsynced);
            self.recover(choices)?;
            self.unsynced = buffered;
        }
        Ok(())
    }

    /// Crashes during a write of the buffered records, and recovers. Returns the lost records.
    fn interrupt(&mut self, choices: &mut dyn Choose) -> Result<Vec<Record>, String> {
        self.start(choices)?;
        if let Some(last) = self.unsynced.back().map(|record| record.token) {
            match choices.choose(4) {
                // Most appends are one write and its fsync.
                0 => self.disk.cut_after(Some(1)),
                1 => self.disk.fail_sync_after(choices.choose(3)),
                _ => self.disk.cut_after(Some(choices.choose(APPEND_OPERATIONS))),
            }
            // The result is irrelevant: only acknowledged records must survive.
            let _ = self.write(last);
        }
        self.disk.restart(choices);
        self.recover(choices)
    }

    fn stress_test(&self, choices: &mut dyn Choose) -> Result<(), String> {
        let mut copy = Self {
            disk: self.disk.copy(),
            segment_bytes: self.segment_bytes,
            running: None,
            acknowledged: self.acknowledged.clone(),
            unsynced: VecDeque::new(),
        };

        // A checkpoint never needs records that an earlier checkpoint has discarded.
        let mut keep_from = self.acknowledged.durable_to();
        let mut lost: Vec<Record> = Vec::new();
        for round in 0..STRESS_TEST_CRASHES {
            let mut token = copy.acknowledged.durable_to();
            for index in 0..=choices.choose(BATCH_RECORDS_MAX) as usize {
                token = token.next();
                // Replace a lost record with one of the same kind and length, as a new leader may.
                let (is_checkpoint, len) = match lost.get(index) {
                    Some(old) => (old.keep_from.is_some(), old.content.len() as u64),
                    None if choices.choose(16) == 0 => (false, self.segment_bytes),
                    None => (choices.choose(4) == 0, choices.choose(self.segment_bytes / 4)),
                };
                if is_checkpoint {
                    keep_from = keep_from.max(Token(token.0.saturating_sub(choices.choose(3))));
                }
                let kept = is_checkpoint.then_some(keep_from.min(token));
                copy.append(token, kept, vec![round as u8 + 1; len as usize]);
            }
            lost = copy.interrupt(choices)?;
        }
        Ok(())
    }

    fn write(&mut self, last: Token) -> Result<(), Error> {
        let mut frames = Frames::default();
        for record in self.unsynced.iter().take_while(|record| record.token <= last) {
            let encode = |out: &mut Vec<u8>| Bincode.encode(&record.content, out, usize::MAX);
            frames.push(record.token, record.keep_from, encode).expect("bytes always encode");
        }

        let (log, writer) = self.running.as_mut().expect("the log was started");
        writer.push(&mut frames);
        let result = writer.write_queued(log);
        let durable = writer.progress().durable();
        self.acknowledge(durable);
        result
    }

    fn acknowledge(&mut self, last: Token) {
        let count = self.unsynced.partition_point(|record| record.token <= last);
        for Record { token, keep_from, content } in self.unsynced.drain(..count) {
            self.acknowledged.append(token, content, keep_from).expect("tokens are increasing");
            self.acknowledged.sync_next();
        }
    }

    /// Reopens the log, injecting further crashes during and after recovery. Returns the lost
    /// records.
    fn recover(&mut self, choices: &mut dyn Choose) -> Result<Vec<Record>, String> {
        let mut lost = Vec::new();
        for attempt in 1.. {
            let crashes = attempt < RECOVERIES_MAX && choices.choose(2) == 1;
            self.disk.cut_after(crashes.then(|| choices.choose(RECOVERY_OPERATIONS)));
            match self.open() {
                Ok((newest, records)) => {
                    self.acknowledge(newest);
                    lost.extend(self.unsynced.drain(..));
                    self.compare(newest, &records)?;
                }
                Err(_) if self.disk.is_cut() => {}
                Err(error) => return Err(format!("it does not open after a crash: {error}")),
            }
            if !crashes {
                break;
            }
            self.disk.restart(choices);
        }
        Ok(lost)
    }

    /// Returns the newest token, and the records that a process would receive.
    fn open(&mut self) -> Result<(Token, Vec<Stored<Bytes>>), Error> {
        let owner = Owner { cluster: "simulated".to_owned(), node: NodeId(0) };
        let verified = VerifiedLog::read(WaitingDir::new(Arc::new(self.disk.clone())), owner)?;
        verified.loss().map_or(Ok(()), Err)?;
        let stream = verified.stream();
        let mut log = verified.open(self.segment_bytes, 0)?;
        let records = stream.read(|records| records.collect())?;

        log.spare.disable_thread();
        let newest = log.newest();
        let writer = Writer::without_thread(&log, || {});
        self.running = Some((log, writer));
        Ok((newest, records))
    }

    fn compare(&self, newest: Token, records: &[Stored<Bytes>]) -> Result<(), String> {
        let last = self.acknowledged.durable_to();
        if newest < last {
            return Err(format!("after a crash it ends at {newest}, and {last} was durable"));
        }
        if newest > last {
            return Err(format!("{newest} has returned, which an earlier crash had lost"));
        }

        let expected = self.acknowledged.durable();
        let common = expected.iter().zip(records).take_while(|(one, other)| one == other).count();
        match expected.get(common).or(records.get(common)) {
            Some(Stored { token, .. }) => {
                Err(format!("after a crash its records differ from the written ones at {token}"))
            }
            None => Ok(()),
        }
    }
}

impl fmt::Debug for SimulatedLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimulatedLog").field("disk", &self.disk).finish_non_exhaustive()
    }
}

fn pick<T: Copy>(options: &[T], choices: &mut dyn Choose) -> T {
    options[choices.choose(options.len() as u64) as usize]
}
