//! The service that wrote the directories in `tests/data/directories`. Its commands, its replies
//! and its serde form are part of those fixtures, and must not change.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Commit, Context, DiskError, DiskService, MetadataRow, Service};

/// Keeps a line for each command and each timer, with its context. The line is also the reply.
#[derive(Default, Deserialize, Serialize)]
pub(crate) struct Ledger<const VERSION: u32> {
    pub(crate) lines: Vec<String>,
    timer: Option<Duration>,
}

impl<const VERSION: u32> Service for Ledger<VERSION> {
    const VERSION: u32 = VERSION;
    type Command = String;
    type Reply = String;

    fn apply(&mut self, command: String, context: Context) -> String {
        let Context { index, time, version, .. } = context;
        if command == "set-timer" {
            self.timer = Some(time + Duration::from_millis(50));
        }

        let line = format!("{command} index={index} time_ns={} version={version}", time.as_nanos());
        self.lines.push(line.clone());
        line
    }

    fn next_timer(&self) -> Option<Duration> {
        self.timer
    }

    fn on_timer(&mut self, context: Context) {
        self.timer = None;
        self.apply("timer".to_owned(), context);
    }
}

/// A [`Ledger`] in a file, which only durable commits write.
pub(crate) struct DiskLedger<const VERSION: u32> {
    path: PathBuf,
    pub(crate) ledger: Ledger<VERSION>,
    applied: u64,
    metadata: Vec<MetadataRow>,
}

impl<const VERSION: u32> DiskService for DiskLedger<VERSION> {
    const VERSION: u32 = VERSION;
    type Command = String;
    type Reply = String;
    type View = std::iter::Once<Result<Vec<u8>, DiskError>>;

    fn open(directory: &Path) -> Result<Self, DiskError> {
        let path = directory.join("ledger.json");
        let (ledger, applied, metadata) = if path.exists() {
            serde_json::from_slice(&fs::read(&path)?)?
        } else {
            Default::default()
        };
        Ok(Self { path, ledger, applied, metadata })
    }

    fn applied(&self) -> Result<u64, DiskError> {
        Ok(self.applied)
    }

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError> {
        Ok(self.metadata.clone())
    }

    fn apply(&mut self, command: String, context: Context) -> Result<String, DiskError> {
        Ok(self.ledger.apply(command, context))
    }

    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError> {
        self.applied = commit.index;
        for (key, value) in commit.metadata.iter().cloned() {
            self.metadata.retain(|(other, _)| *other != key);
            self.metadata.extend(value.map(|value| (key, value)));
        }

        if commit.is_durable {
            let contents = (&self.ledger, self.applied, &self.metadata);
            fs::write(&self.path, serde_json::to_vec(&contents)?)?;
        }
        Ok(())
    }

    fn view(&self) -> Result<Self::View, DiskError> {
        Ok(std::iter::once(Ok(serde_json::to_vec(&self.ledger)?)))
    }

    fn load(&mut self, part: &[u8]) -> Result<(), DiskError> {
        self.ledger = serde_json::from_slice(part)?;
        Ok(())
    }

    fn digest(&mut self) -> Result<Option<u64>, DiskError> {
        Ok(Some(self.ledger.lines.len() as u64))
    }

    fn next_timer(&self) -> Option<Duration> {
        self.ledger.timer
    }

    fn on_timer(&mut self, context: Context) -> Result<(), DiskError> {
        self.ledger.on_timer(context);
        Ok(())
    }
}
