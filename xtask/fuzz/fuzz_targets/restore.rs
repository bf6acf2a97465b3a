//! Fuzzes payloads and backups, with their checksums repaired. The first byte selects the input:
//!
//! | byte | input | property |
//! |---|---|---|
//! | `b` | the commands of a server's backup, one in each line | a snapshot restores the state |
//! | `s` | a backup of a `service` | it is accepted or rejected |
//! | any other | a payload of `RESTORE`, without its footer | the value can be used, and a snapshot restores it |

#![no_main]

use std::convert::Infallible;

use fuzz::{Store, words};
use libfuzzer_sys::fuzz_target;
use redis_machine::{RestoreDryRun, RestoreScan};

const RDB_VERSION: u16 = 10;

/// Each type rejects the commands of the others.
const USES: &str = "DUMP k;PFCOUNT k;PFADD k a;LPOP k;SPOP k;HGETALL k;ZPOPMIN k;XINFO STREAM k FULL;\
    XADD k * a b;XREADGROUP GROUP g c STREAMS k >;XAUTOCLAIM k g c 0 0;XTRIM k MAXLEN 1;XINFO GROUPS k";

fuzz_target!(|data: &[u8]| match data {
    [b'b', text @ ..] => server_backup(text),
    [b's', bytes @ ..] => service_backup(bytes.to_vec()),
    content => payload(content),
});

fn payload(content: &[u8]) {
    let mut payload = [content, &RDB_VERSION.to_le_bytes()].concat();
    payload.extend(
        const { crc::Crc::<u64>::new(&crc::CRC_64_REDIS) }.checksum(&payload).to_le_bytes(),
    );

    let mut store = Store::default();
    let value = store.call(&[b"RESTORE", b"k", b"0", &payload]);
    let functions = store.call(&[b"FUNCTION", b"RESTORE", &payload]);
    if value.starts_with(b"+") || functions.starts_with(b"+") {
        store.assert_round_trip();
        for command in USES.split(';') {
            store.call(&words(command.as_bytes()));
        }
        store.assert_round_trip();
    }
}

fn server_backup(text: &[u8]) {
    let lines = text.split(|byte| *byte == b'\n').take(32);
    let requests = Vec::from_iter(lines.map(words).filter(|request| !request.is_empty()));
    let mut scan = RestoreScan::default();
    requests.iter().for_each(|request| scan.read(request));

    let mut store = Store::default();
    let mut dry_run = RestoreDryRun::new(1_000, b"marker");
    let mut send = |request: &[&[u8]]| {
        dry_run.read(request);
        store.call(request);
        Ok::<(), Infallible>(())
    };
    let mut restore = scan.finish(true);
    let Ok(()) = requests.iter().try_for_each(|request| restore.read(request, &mut send));
    let Ok(()) = restore.finish(&mut send);

    let _ = dry_run.finish();
    store.assert_round_trip();
}

/// After the first line, each frame has a type, a length, a payload, and a running checksum.
fn service_backup(mut bytes: Vec<u8>) {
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
    let _ = service::Backup::verify(&bytes[..]);
}
