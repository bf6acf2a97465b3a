//! The write-ahead log under lost writes, I/O errors, a full disk and corruption.

mod power;
mod stream;

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};

use transport::{NodeId, Token};

use super::files::{Folder, Storage};
use super::{Frames, Log, Owner, RECORD_HEADER_BYTES, Writer};
use crate::Error;

const SEGMENT_BYTES: u64 = 1_024;

/// A directory in memory. Clones share it.
#[derive(Clone, Default)]
struct Disk(Arc<Mutex<State>>);

type Names = BTreeMap<String, Arc<Mutex<Content>>>;

#[derive(Default)]
struct State {
    files: Names,
    /// The names at the last sync of the directory, and after each change since then.
    durable: Names,
    changes: Vec<Names>,
    /// The states in which a loss of power can leave the disk, each with the newest record acknowledged before it.
    losses: Option<Vec<(Disk, u64)>>,
    acknowledged: u64,
    /// How many bytes all files may have together.
    bytes_max: Option<usize>,
    /// How many syncs succeed before one fails.
    syncs_left: Option<usize>,
}

#[derive(Clone, Default)]
struct Content {
    bytes: Vec<u8>,
    synced: Vec<u8>,
}

struct MemoryFile {
    disk: Disk,
    content: Arc<Mutex<Content>>,
}

/// What survives of whatever no sync has covered.
#[derive(Clone, Copy)]
struct Loss {
    /// Bytes of each file.
    bytes: usize,
    /// The new lengths of files, or the old ones.
    lengths: bool,
    /// Changes of names, the first ones first.
    names: usize,
}

impl Disk {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    /// A copy of everything written, as after a crash of the process.
    fn copy(&self) -> Self {
        Self::of(&self.state().files, Content::clone)
    }

    /// What is left after a loss of power: of the unsynced bytes, those before `kept` in each file.
    fn lose_power(&self, kept: usize) -> Self {
        self.lose(Loss { bytes: kept, lengths: true, names: usize::MAX })
    }

    fn lose(&self, loss: Loss) -> Self {
        let state = self.state();
        let names = match loss.names.min(state.changes.len()) {
            0 => &state.durable,
            count => &state.changes[count - 1],
        };
        Self::of(names, |content| {
            let len = if loss.lengths { content.bytes.len() } else { content.synced.len() };
            let mut bytes = content.synced.clone();
            bytes.resize(len, 0);
            let kept = loss.bytes.min(content.bytes.len()).min(len);
            bytes[..kept].copy_from_slice(&content.bytes[..kept]);
            let synced = bytes.clone();
            Content { bytes, synced }
        })
    }

    fn of(names: &Names, change: impl Fn(&Content) -> Content) -> Self {
        let copy = |(name, content): (&String, &Arc<Mutex<Content>>)| {
            let content = change(&content.lock().unwrap());
            (name.clone(), Arc::new(Mutex::new(content)))
        };
        let files: Names = names.iter().map(copy).collect();
        let durable = files.clone();
        Self(Arc::new(Mutex::new(State { files, durable, ..State::default() })))
    }

    /// Changes names, which the next sync of the directory makes durable.
    fn rename_with<R>(&self, change: impl FnOnce(&mut Names) -> R) -> R {
        let mut state = self.state();
        let result = change(&mut state.files);
        let names = state.files.clone();
        state.changes.push(names);
        drop(state);
        self.remember();
        result
    }

    /// Keeps every state in which a loss of power at this moment can leave the disk.
    fn remember(&self) {
        let state = self.state();
        let (changes, acknowledged) = (state.changes.len(), state.acknowledged);
        if state.losses.is_none() {
            return;
        }
        drop(state);
        let mut losses = Vec::new();
        for names in 0..=changes {
            for (bytes, lengths) in [(0, false), (0, true), (usize::MAX, false), (usize::MAX, true)]
            {
                losses.push((self.lose(Loss { bytes, lengths, names }), acknowledged));
            }
        }
        if let Some(known) = &mut self.state().losses {
            known.append(&mut losses);
        }
    }

    fn edit(&self, name: &str, edit: impl FnOnce(&mut Vec<u8>)) {
        edit(&mut self.state().files[name].lock().unwrap().bytes);
    }

    fn bytes(&self, name: &str) -> Vec<u8> {
        self.state().files[name].lock().unwrap().bytes.clone()
    }

    fn segments(&self) -> Vec<String> {
        let names = self.state().files.keys().cloned().collect::<Vec<_>>();
        names.into_iter().filter(|n| n.ends_with(".log")).collect()
    }
}

impl Folder for Disk {
    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.state().files.keys().cloned().collect())
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Storage>> {
        let known = self.state().files.get(name).cloned();
        let content = known.unwrap_or_else(|| {
            self.rename_with(|names| Arc::clone(names.entry(name.into()).or_default()))
        });
        let disk = self.clone();
        Ok(Box::new(MemoryFile { disk, content }))
    }

    fn rename(&self, source: &str, target: &str) -> io::Result<()> {
        self.rename_with(|names| {
            let content = names.remove(source).ok_or(ErrorKind::NotFound)?;
            names.insert(target.into(), content);
            Ok(())
        })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.rename_with(|names| names.remove(name));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.state();
        state.durable = state.files.clone();
        state.changes.clear();
        drop(state);
        self.remember();
        Ok(())
    }
}

impl Storage for MemoryFile {
    fn read_all(&mut self) -> io::Result<Vec<u8>> {
        Ok(self.content.lock().unwrap().bytes.clone())
    }

    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let end = offset as usize + bytes.len();
        let missing = end.saturating_sub(self.content.lock().unwrap().bytes.len());
        let state = self.disk.state();
        let used = |content: &Arc<Mutex<Content>>| content.lock().unwrap().bytes.len();
        let used: usize = state.files.values().map(used).sum();
        if missing > 0 && state.bytes_max.is_some_and(|max| used + missing > max) {
            return Err(ErrorKind::StorageFull.into());
        }
        let mut guard = self.content.lock().unwrap();
        let content = &mut guard.bytes;
        let len = content.len().max(end);
        content.resize(len, 0);
        content[offset as usize..end].copy_from_slice(bytes);
        drop(guard);
        drop(state);
        self.disk.remember();
        Ok(())
    }

    fn len(&mut self) -> io::Result<u64> {
        Ok(self.content.lock().unwrap().bytes.len() as u64)
    }

    fn set_len(&mut self, len: u64) -> io::Result<()> {
        self.content.lock().unwrap().bytes.resize(len as usize, 0);
        self.disk.remember();
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        if let Some(left) = &mut self.disk.state().syncs_left {
            *left = left.checked_sub(1).ok_or(ErrorKind::Other)?;
        }
        let mut content = self.content.lock().unwrap();
        content.synced = content.bytes.clone();
        drop(content);
        self.disk.remember();
        Ok(())
    }
}

fn owner() -> Owner {
    Owner { cluster: "test".into(), node: NodeId(1) }
}

type Read = Vec<(u64, Vec<u8>)>;

/// Opens the log, and returns the records that a process would receive, in the order of the log.
fn open(disk: &Disk) -> Result<(Log, Read), Error> {
    let (log, mut stream) = Log::open(Arc::new(disk.clone()), owner(), SEGMENT_BYTES)?;
    let mut records: Read = Vec::new();
    while let Some(read) = stream.next()? {
        records.push((read.token.0, read.content.to_vec()));
    }
    if let Some(first) = records.first().map(|first| first.0) {
        let older = records.iter().filter(|record| record.0 < first).count();
        records[..=older].rotate_left(1);
    }
    Ok((log, records))
}

fn body(token: u64) -> Vec<u8> {
    vec![token as u8; 10 + token as usize % 50]
}

fn frames(tokens: impl IntoIterator<Item = u64>, keep_from: Option<u64>) -> Frames {
    let mut frames = Frames::default();
    for token in tokens {
        let encode = |out: &mut Vec<u8>| {
            out.extend(body(token));
            Ok::<_, ()>(())
        };
        let keep_from = keep_from.map(Token);
        frames.push(Token(token), keep_from, encode).unwrap();
    }
    frames
}

fn expected(tokens: impl IntoIterator<Item = u64>) -> Read {
    tokens.into_iter().map(|t| (t, body(t))).collect()
}

/// Waits for another thread, but not for ever.
fn wait(condition: impl Fn() -> bool) {
    let begin = std::time::Instant::now();
    while !condition() {
        assert!(begin.elapsed().as_secs() < 20, "waited too long");
        std::thread::sleep(std::time::Duration::from_micros(50));
    }
}

#[test]
fn records_return_in_order_over_many_segments_and_starts() {
    let disk = Disk::default();
    for start in 0..10 {
        let (mut log, records) = open(&disk).unwrap();
        assert_eq!(records, expected(1..=start * 20));
        for batch in 0..10 {
            let first = start * 20 + batch * 2 + 1;
            let newest = log.append(&mut frames([first, first + 1], None)).unwrap();
            assert_eq!(newest, Some(Token(first + 1)));
        }
    }
    assert!(disk.segments().len() > 5);
}

#[test]
fn a_checkpoint_frees_segments_and_their_files_are_used_again() {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=500 {
        let keep_from = (token % 50 == 0).then(|| token - 3);
        log.append(&mut frames([token], keep_from)).unwrap();
        assert!(disk.segments().len() <= 5, "{:?}", disk.segments());
    }
    drop(log);
    let (_, records) = open(&disk).unwrap();
    assert_eq!(records, expected(497..=500));
    assert!(disk.state().files.len() <= 6);
}

#[test]
fn a_record_longer_than_a_segment_gets_one_of_its_own() {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    let mut long = frames([1], None);
    let encode = |out: &mut Vec<u8>| {
        out.resize(out.len() + 5_000, 7);
        Ok::<_, ()>(())
    };
    long.push(Token(2), None, encode).unwrap();
    log.append(&mut long).unwrap();
    log.append(&mut frames([3], None)).unwrap();
    drop(log);
    let (_, records) = open(&disk).unwrap();
    let lens: Vec<usize> = records.iter().map(|record| record.1.len()).collect();
    assert_eq!(lens, [body(1).len(), 5_000, body(3).len()]);
}

/// A log of three segments, idle, so that everything in it is proved to be durable.
fn sealed() -> (Disk, Read) {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    for token in 1..=40 {
        log.append(&mut frames([token], None)).unwrap();
    }
    log.seal().unwrap();
    assert_eq!(disk.segments().len(), 3);
    (disk, expected(1..=40))
}

#[test]
fn a_flip_at_any_byte_of_an_idle_log_is_refused_or_harmless() {
    let (disk, all) = sealed();
    let mut refused = 0;
    for name in disk.segments() {
        for at in 0..disk.bytes(&name).len() {
            let copy = disk.copy();
            copy.edit(&name, |bytes| bytes[at] ^= 1 << (at % 8));
            match open(&copy) {
                Ok((_, records)) => assert!(records == all, "{name} lost records at {at}"),
                Err(Error::Damaged { file, .. }) => {
                    assert_eq!(file, name, "the file is named, flip at {at}");
                    refused += 1;
                }
                Err(other) => panic!("{name} at {at}: {other}"),
            }
        }
    }
    let payload: usize = all.iter().map(|record| record.1.len() + 25).sum();
    assert!(refused >= payload, "{refused} of {payload}");
}

#[test]
fn a_log_is_sealed_once_it_is_idle_or_ends() {
    for is_closed in [false, true] {
        let disk = Disk::default();
        let (log, _) = open(&disk).unwrap();
        let end = log.tail.end;
        let mut writer = Writer::start(log, || {}).unwrap();
        writer.push(&mut frames([1], None));
        wait(|| writer.progress().durable() == Token(1));
        if is_closed {
            writer.close().unwrap();
        }
        // Only the seal proves that the last record was durable.
        wait(|| {
            let copy = disk.copy();
            copy.edit(&disk.segments()[0], |bytes| bytes[end + RECORD_HEADER_BYTES] ^= 1);
            matches!(open(&copy), Err(Error::Damaged { .. }))
        });
    }
}

#[test]
fn a_segment_cut_at_any_byte_is_refused() {
    let (disk, _) = sealed();
    for name in disk.segments() {
        for len in 0..disk.bytes(&name).len() {
            let copy = disk.copy();
            copy.edit(&name, |bytes| bytes.truncate(len));
            assert!(matches!(open(&copy), Err(Error::Damaged { file, .. }) if file == name));
        }
    }
}

#[test]
fn a_write_torn_at_any_byte_loses_only_unsynced_records() {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames(1..=5, None)).unwrap();
    log.append(&mut frames(6..=8, None)).unwrap();
    log.seal().unwrap();
    disk.state().syncs_left = Some(0);
    assert!(log.append(&mut frames(9..=12, None)).is_err());
    let name = &disk.segments()[0];
    let mut seen = std::collections::BTreeSet::new();
    for kept in 0..disk.bytes(name).len() {
        let torn = disk.lose_power(kept);
        let (mut log, records) = open(&torn).unwrap();
        let last = records.len() as u64;
        assert!((8..=12).contains(&last), "kept {kept} bytes, {last} records");
        assert_eq!(records, expected(1..=last));
        seen.insert(last);
        // The next records replace the torn ones, and nothing of those comes back.
        log.append(&mut frames([last + 1], None)).unwrap();
        let (_, records) = open(&torn.lose_power(0)).unwrap();
        assert_eq!(records, expected(1..=last + 1));
    }
    assert_eq!(seen.len(), 5);
}

#[test]
fn later_parts_of_a_torn_write_never_come_back() {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames([1], None)).unwrap();
    let start = log.tail.end;
    disk.state().syncs_left = Some(0);
    assert!(log.append(&mut frames([2, 3, 4], None)).is_err());
    disk.state().syncs_left = None;
    // The page with the first record of the write was lost, those with the others were not.
    disk.edit(&disk.segments()[0], |bytes| bytes[start..start + 25].fill(0));
    let (mut log, records) = open(&disk).unwrap();
    assert_eq!(records, expected([1]));
    // A record of the same length stands in its place now.
    log.append(&mut frames([2], None)).unwrap();
    let (_, records) = open(&disk).unwrap();
    assert_eq!(records, expected([1, 2]));
}

#[test]
fn what_only_the_cache_holds_is_written_again_before_it_counts() {
    let disk = Disk::default();
    let (mut log, _) = open(&disk).unwrap();
    log.append(&mut frames([1], None)).unwrap();
    disk.state().syncs_left = Some(0);
    assert!(log.append(&mut frames([2], None)).is_err());
    disk.state().syncs_left = None;
    // The process starts again, reads record 2 from the cache, and then the power fails.
    let (_, records) = open(&disk).unwrap();
    assert_eq!(records, expected([1, 2]));
    let (_, records) = open(&disk.lose_power(0)).unwrap();
    assert_eq!(records, expected([1, 2]));
}

#[test]
fn the_first_failed_sync_ends_the_log() {
    let disk = Disk::default();
    let (log, _) = open(&disk).unwrap();
    disk.state().syncs_left = Some(1);
    let mut writer = Writer::start(log, || {}).unwrap();
    for token in 1..=3 {
        writer.push(&mut frames([token], None));
        wait(|| {
            writer.progress().durable() >= Token(token) || writer.progress().failure().is_some()
        });
    }
    assert_eq!(writer.progress().durable(), Token(1));
    assert!(matches!(writer.close(), Err(Error::Io { .. })));
}

#[test]
fn a_full_disk_is_noticed_before_it_happens_and_acknowledges_nothing() {
    let disk = Disk::default();
    let (log, _) = open(&disk).unwrap();
    disk.state().bytes_max = Some(SEGMENT_BYTES as usize + 100);
    let mut writer = Writer::start(log, || {}).unwrap();
    let mut token = 0;
    while !writer.progress().is_disk_full() {
        token += 1;
        writer.push(&mut frames([token], None));
        wait(|| writer.progress().durable() >= Token(token));
        // The thread that makes the next segment has to notice it before the present one is full.
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    // The present segment has room for more.
    writer.push(&mut frames([token + 1], None));
    wait(|| writer.progress().durable() >= Token(token + 1));
    // Not for this many.
    writer.push(&mut frames(token + 2..token + 50, None));
    std::thread::sleep(std::time::Duration::from_millis(250));
    assert_eq!(writer.progress().durable(), Token(token + 1));
    disk.state().bytes_max = None;
    wait(|| writer.progress().durable() >= Token(token + 49));
    writer.close().unwrap();
    assert_eq!(open(&disk).unwrap().1, expected(1..token + 50));
}

#[test]
fn another_owner_another_version_and_a_missing_segment_are_refused() {
    let (disk, _) = sealed();
    let stranger = Owner { cluster: "other".into(), node: NodeId(1) };
    let folder = Arc::new(disk.clone());
    let error = Log::open(folder, stranger, SEGMENT_BYTES).err();
    assert!(matches!(error, Some(Error::Foreign { cluster, .. }) if cluster == "test"));

    let names = disk.segments();
    for (missing, reported) in [(0, 0), (1, 1)] {
        let copy = disk.copy();
        copy.remove(&names[missing]).unwrap();
        let file = names[reported].clone();
        assert_eq!(open(&copy).err(), Some(Error::Missing { file }));
    }

    disk.edit(&names[0], |bytes| {
        bytes[8] = 2;
        let checksum = crc32fast::hash(&bytes[..124]);
        bytes[124..128].copy_from_slice(&checksum.to_le_bytes());
    });
    let file = names[0].clone();
    assert_eq!(open(&disk).err(), Some(Error::Version { file, version: 2 }));
}
