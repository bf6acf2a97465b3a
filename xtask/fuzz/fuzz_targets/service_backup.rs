//! Fuzzes backups of a `service`, with their checksums repaired. A node rejects the backup, or
//! starts from it, and can then apply a command and write a backup without a panic.

#![no_main]

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use serde::{Deserialize, Serialize};
use service::{Backup, Config, Context, Node, Service};

/// The state in the tests' backup.
#[derive(Default, Deserialize, Serialize)]
struct Texts(BTreeMap<u64, String>);

impl Service for Texts {
    const VERSION: u32 = 2;
    type Command = u64;
    type Reply = (u64, u64);

    fn apply(&mut self, key: u64, context: Context) -> (u64, u64) {
        self.0.remove(&key);
        (key, context.index)
    }
}

fuzz_target!(|data: &[u8]| {
    let mut bytes = data.to_vec();
    repair(&mut bytes);
    if let Ok(backup) = Backup::verify(&bytes[..]) {
        restore(&bytes, &backup.cluster);
    }
});

fn restore(bytes: &[u8], cluster: &str) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    fs::write(&file, bytes).unwrap();

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let config = Config::new("fuzz", 0, &address, directory.path().join("data"))
        .initial_members([(0, &address)])
        .listener(listener)
        .timeout(Duration::from_secs(1))
        .restore(file)
        .backup_cluster(cluster);
    let Ok(node) = Node::<Texts>::start(config) else { return };

    // The tests' backup has the first key, with its reply.
    for key in ["key", "another"] {
        let _ = node.write_with_key_blocking(key, 1);
    }
    let mut copy = Vec::new();
    if let Ok(backup) = node.backup_blocking(&mut copy) {
        assert_eq!(Backup::verify(&copy[..]), Ok(backup));
    }
}

/// After the first line, each frame has a type, a length, a payload, and a running checksum.
fn repair(bytes: &mut [u8]) {
    let mut checksum = crc32fast::Hasher::new();
    let mut start = bytes.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    while let Some(&[_, length @ ..]) = bytes[start..].first_chunk::<5>() {
        let end = start + 5 + u32::from_le_bytes(length) as usize;
        if end + 4 > bytes.len() {
            break;
        }
        checksum.update(&bytes[start..end]);
        bytes[end..end + 4].copy_from_slice(&checksum.clone().finalize().to_le_bytes());
        start = end + 4;
    }
}
