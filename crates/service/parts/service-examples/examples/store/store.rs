//! A key-value store on redb 5.0.1.

use std::path::Path;

use redb::{
    Database, Durability, OwnedRange, ReadOnlyTable, ReadableDatabase, ReadableTable,
    ReadableTableMetadata, TableDefinition, WriteTransaction,
};
use serde::{Deserialize, Serialize};
use service::{Commit, Context, DiskError, DiskService, MetadataRow};

const DATA: TableDefinition<'_, &str, &str> = TableDefinition::new("data");
const METADATA: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("metadata");
const APPLIED: TableDefinition<'_, (), u64> = TableDefinition::new("applied");

const CACHE_BYTES: usize = 32 << 20;
const PART_BYTES: usize = 128 << 10;

/// The maximum amount of data that `digest` reads. The node is blocked meanwhile.
const DIGEST_BYTES_MAX: u64 = 32 << 20;

#[derive(Deserialize, Serialize)]
pub(crate) enum Command {
    Put(String, String),
    Delete(String),
}

pub(crate) struct Store {
    /// The transaction is declared first, because closing the database waits for it.
    transaction: Option<WriteTransaction>,
    database: Database,
}

impl Store {
    pub(crate) fn get(&self, key: &str) -> Result<Option<String>, DiskError> {
        Ok(self.data()?.get(key)?.map(|value| value.value().to_owned()))
    }

    pub(crate) fn len(&self) -> Result<u64, DiskError> {
        Ok(self.data()?.len()?)
    }

    fn data(&self) -> Result<ReadOnlyTable<&'static str, &'static str>, DiskError> {
        Ok(self.database.begin_read()?.open_table(DATA)?)
    }

    fn take_transaction(&mut self) -> Result<WriteTransaction, DiskError> {
        Ok(self.transaction.take().map_or_else(|| self.database.begin_write(), Ok)?)
    }

    fn transaction(&mut self) -> Result<&WriteTransaction, DiskError> {
        let transaction = self.take_transaction()?;
        Ok(self.transaction.insert(transaction))
    }
}

impl DiskService for Store {
    type Command = Command;
    /// Whether the key had a value.
    type Reply = bool;
    type View = View;

    fn open(directory: &Path) -> Result<Self, DiskError> {
        let file = directory.join("store.redb");
        let database = Database::builder().set_cache_size(CACHE_BYTES).create(file)?;
        // A table can be read only after a transaction has created it.
        let mut transaction = database.begin_write()?;
        transaction.open_table(DATA)?;
        transaction.open_table(METADATA)?;
        transaction.open_table(APPLIED)?;
        transaction.set_durability(Durability::None)?;
        transaction.commit()?;
        Ok(Self { transaction: None, database })
    }

    fn applied(&self) -> Result<u64, DiskError> {
        let table = self.database.begin_read()?.open_table(APPLIED)?;
        Ok(table.get(())?.map_or(0, |index| index.value()))
    }

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError> {
        let (table, mut rows) = (self.database.begin_read()?.open_table(METADATA)?, Vec::new());
        for row in table.iter()? {
            let (key, value) = row?;
            rows.push((key.value().to_vec(), value.value().to_vec()));
        }
        Ok(rows)
    }

    fn apply(&mut self, command: Command, _: Context) -> Result<bool, DiskError> {
        let mut table = self.transaction()?.open_table(DATA)?;
        let previous = match &command {
            Command::Put(key, value) => table.insert(&**key, &**value)?,
            Command::Delete(key) => table.remove(&**key)?,
        };
        Ok(previous.is_some())
    }

    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError> {
        let mut transaction = self.take_transaction()?;
        transaction.open_table(APPLIED)?.insert((), commit.index)?;
        let mut metadata = transaction.open_table(METADATA)?;
        for (key, value) in &commit.metadata {
            match value {
                Some(value) => metadata.insert(&**key, &**value)?,
                None => metadata.remove(&**key)?,
            };
        }
        drop(metadata);
        if commit.is_durable {
            // Without quick repair, redb reads the whole file after a crash.
            transaction.set_quick_repair(true);
        } else {
            transaction.set_durability(Durability::None)?;
        }
        Ok(transaction.commit()?)
    }

    fn view(&self) -> Result<View, DiskError> {
        Ok(View(self.data()?.range_owned(..)?))
    }

    fn load(&mut self, part: &[u8]) -> Result<(), DiskError> {
        let mut table = self.transaction()?.open_table(DATA)?;
        for (key, value) in ciborium::from_reader::<Vec<(String, String)>, _>(part)? {
            table.insert(&*key, &*value)?;
        }
        Ok(())
    }

    /// Sums the row hashes. A store larger than [`DIGEST_BYTES_MAX`] is not compared. To support
    /// larger stores, keep the sum in a table, and update it whenever a row changes.
    fn digest(&mut self) -> Result<Option<u64>, DiskError> {
        // A read transaction would miss the commands since the last commit.
        let table = self.transaction()?.open_table(DATA)?;
        let (mut sum, mut bytes) = (0_u64, 0);
        for row in table.iter()? {
            let (key, value) = row?;
            let row = format!("{} {}{}", key.value().len(), key.value(), value.value());
            sum = sum.wrapping_add(crc32fast::hash(row.as_bytes()).into());
            bytes += row.len() as u64;
            if bytes > DIGEST_BYTES_MAX {
                return Ok(None);
            }
        }
        Ok(Some(sum))
    }
}

/// The rows of a read transaction. A part is a list of keys and values in CBOR.
pub(crate) struct View(OwnedRange<&'static str, &'static str>);

impl View {
    fn part(&mut self) -> Result<Option<Vec<u8>>, DiskError> {
        let (mut rows, mut bytes, mut part) = (Vec::new(), 0, Vec::new());
        while bytes < PART_BYTES
            && let Some((key, value)) = self.0.next().transpose()?
        {
            bytes += key.value().len() + value.value().len();
            rows.push((key.value().to_owned(), value.value().to_owned()));
        }
        ciborium::into_writer(&rows, &mut part)?;
        Ok((!rows.is_empty()).then_some(part))
    }
}

impl Iterator for View {
    type Item = Result<Vec<u8>, DiskError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.part().transpose()
    }
}

#[cfg(test)]
mod tests {
    use service::{Inspect, OnDisk, Simulation, Violation};

    use super::*;

    impl Inspect for Store {
        type Contents = Vec<(String, String)>;

        fn contents(&self) -> Result<Self::Contents, DiskError> {
            let rows = self.data()?.range_owned(..)?;
            rows.map(|row| Ok(row.map(|(key, value)| (key.value().into(), value.value().into()))?))
                .collect()
        }
    }

    #[test]
    fn database_of_redb_3_opens() -> Result<(), DiskError> {
        let directory = tempfile::tempdir()?;
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/store-0.1.4.redb");
        std::fs::copy(fixture, directory.path().join("store.redb"))?;

        let store = Store::open(directory.path())?;
        assert_eq!((store.len()?, store.get("colour")?), (20, Some("red".into())));
        assert!(store.applied()? > 0 && !store.metadata()?.is_empty());
        Ok(())
    }

    #[test]
    fn replicas_agree_through_crashes_and_transfers() -> Result<(), Violation> {
        // A seed takes seconds on a real database, so the test ends with the first transfer.
        for seed in 0..20 {
            let report = Simulation::<OnDisk<Store>>::new().run(seed..seed + 1, |random| {
                let key = random.below(8).to_string();
                match random.below(4) {
                    0 => Command::Delete(key),
                    _ => Command::Put(key, random.below(100).to_string()),
                }
            })?;
            if report.snapshots_loaded > 0 {
                return Ok(());
            }
        }
        panic!("no seed transferred a snapshot");
    }
}
