//! A `DiskService` for tests, with injectable bugs. Each durable commit rewrites a single file.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Commit, Context, DiskError, DiskService, MetadataRow};

pub(crate) const CORRECT: u8 = 0;
pub(crate) const WRITES_OUTSIDE_TRANSACTION: u8 = 1;
pub(crate) const VIEW_OMITS_A_KEY: u8 = 2;
pub(crate) const VIEW_CHANGES: u8 = 3;
pub(crate) const IGNORES_DURABILITY: u8 = 4;
pub(crate) const VIEW_BEGINS_LATE: u8 = 5;
pub(crate) const DIGEST_MISSES_TRANSACTION: u8 = 20;

/// The key that each timer increments.
const TIMERS: u64 = 100;

pub(crate) type Sums = BTreeMap<u64, u64>;

#[derive(Clone, Default, Deserialize, Serialize)]
pub(crate) struct File {
    pub(crate) sums: Sums,
    timer: Option<Duration>,
    pub(crate) applied: u64,
    pub(crate) metadata: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl File {
    pub(crate) fn read(directory: &Path) -> Result<Self, DiskError> {
        let path = directory.join("journal");
        Ok(if path.exists() {
            ciborium::from_reader(&fs::read(path)?[..])?
        } else {
            Self::default()
        })
    }

    pub(crate) fn write(&self, directory: &Path) -> Result<(), DiskError> {
        // Some file systems wait for the disk when a file is truncated.
        let path = directory.join("journal");
        if path.exists() {
            fs::remove_file(&path)?;
        }
        Ok(fs::write(path, encode(self)?)?)
    }
}

fn encode(value: &impl Serialize) -> Result<Vec<u8>, DiskError> {
    let mut bytes = Vec::new();
    ciborium::into_writer(value, &mut bytes)?;
    Ok(bytes)
}

#[derive(Deserialize, Serialize)]
enum Part {
    Timer(Option<Duration>),
    /// A key, its sum, and as many bytes of padding.
    Sum(u64, u64, String),
}

/// Adds an amount to the sum of a key.
pub(crate) struct Journal<const BUG: u8 = CORRECT, const VERSION: u32 = 1> {
    directory: PathBuf,
    transaction: File,
    committed: Arc<Mutex<File>>,
    /// The calls of `apply` and `commit` since it was opened.
    pub(crate) calls: (u64, u64),
}

impl<const BUG: u8, const VERSION: u32> Journal<BUG, VERSION> {
    pub(crate) fn sums(&self) -> Sums {
        self.committed.lock().unwrap().sums.clone()
    }

    /// A file in the data directory makes a method fail.
    fn check(&self, method: &str) -> Result<(), DiskError> {
        let is_broken = self.directory.with_file_name(format!("broken-{method}")).exists();
        if is_broken { Err(format!("bad sector in {method}").into()) } else { Ok(()) }
    }
}

impl<const BUG: u8, const VERSION: u32> DiskService for Journal<BUG, VERSION> {
    const VERSION: u32 = VERSION;
    type Command = (u64, u64);
    /// The new sum, and the log index.
    type Reply = (u64, u64);
    type View = Box<dyn Iterator<Item = Result<Vec<u8>, DiskError>> + Send>;

    fn open(directory: &Path) -> Result<Self, DiskError> {
        let transaction = File::read(directory)?;
        let committed = Arc::new(Mutex::new(transaction.clone()));
        Ok(Self { directory: directory.to_owned(), transaction, committed, calls: (0, 0) })
    }

    fn applied(&self) -> Result<u64, DiskError> {
        Ok(self.transaction.applied)
    }

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError> {
        Ok(self.transaction.metadata.clone().into_iter().collect())
    }

    fn apply(&mut self, (key, amount): (u64, u64), at: Context) -> Result<(u64, u64), DiskError> {
        self.calls.0 += 1;
        let sum = self.transaction.sums.entry(key).or_default();
        *sum += amount;
        let sum = *sum;

        self.check("apply")?;
        assert!(self.check("panic").is_ok(), "injected panic");
        if amount == 7 {
            self.transaction.timer = Some(at.time + Duration::from_millis(100));
        }
        if BUG == WRITES_OUTSIDE_TRANSACTION {
            let sums = self.transaction.sums.clone();
            File { sums, ..File::read(&self.directory)? }.write(&self.directory)?;
        }
        Ok((sum, at.index))
    }

    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError> {
        self.check("commit")?;
        self.calls.1 += 1;
        self.transaction.applied = commit.index;
        for (key, value) in commit.metadata.iter().cloned() {
            match value {
                Some(value) => self.transaction.metadata.insert(key, value),
                None => self.transaction.metadata.remove(&key),
            };
        }
        self.committed.lock().unwrap().clone_from(&self.transaction);

        let is_ignored = BUG == IGNORES_DURABILITY && self.calls.1 > 1 && self.calls.0 > 0;
        // Like most databases, version 2 also writes some commits that need not be durable.
        let is_early = VERSION >= 2 && self.calls.1.is_multiple_of(6);
        if is_early || commit.is_durable && !is_ignored {
            self.transaction.write(&self.directory)
        } else {
            Ok(())
        }
    }

    fn view(&self) -> Result<Self::View, DiskError> {
        let live = Arc::clone(&self.committed);
        let parts = move || {
            let File { sums, timer, .. } = live.lock().unwrap().clone();
            let sums = sums.into_iter().skip(usize::from(BUG == VIEW_OMITS_A_KEY));
            let sums = sums.map(move |(key, sum)| {
                let sum = if BUG == VIEW_CHANGES { live.lock().unwrap().sums[&key] } else { sum };
                Part::Sum(key, sum, " ".repeat(sum as usize))
            });
            [Part::Timer(timer)].into_iter().chain(sums).map(|part| encode(&part))
        };
        Ok(if BUG == VIEW_BEGINS_LATE {
            Box::new(std::iter::once_with(parts).flatten())
        } else {
            Box::new(parts())
        })
    }

    fn load(&mut self, part: &[u8]) -> Result<(), DiskError> {
        self.check("load")?;
        match ciborium::from_reader(part)? {
            Part::Timer(timer) => self.transaction.timer = timer,
            Part::Sum(key, sum, _) => _ = self.transaction.sums.insert(key, sum),
        }
        Ok(())
    }

    fn digest(&mut self) -> Result<Option<u64>, DiskError> {
        let sums = if BUG == DIGEST_MISSES_TRANSACTION {
            self.sums()
        } else {
            self.transaction.sums.clone()
        };
        Ok(Some(sums.iter().map(|(key, sum)| (key + 1) * sum).sum()))
    }

    fn next_timer(&self) -> Option<Duration> {
        self.transaction.timer
    }

    fn on_timer(&mut self, _: Context) -> Result<(), DiskError> {
        self.transaction.timer = None;
        *self.transaction.sums.entry(TIMERS).or_default() += 1;
        Ok(())
    }
}

impl<const BUG: u8, const VERSION: u32> service::Inspect for Journal<BUG, VERSION> {
    type Contents = Sums;

    fn contents(&self) -> Result<Sums, DiskError> {
        Ok(self.sums())
    }
}
