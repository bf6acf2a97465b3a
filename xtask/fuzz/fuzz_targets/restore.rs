//! Fuzzes payloads and backups, with their checksums repaired. The first byte selects the input:
//!
//! | byte | input | property |
//! |---|---|---|
//! | `b` | the commands of a server's backup, one in each line | a snapshot restores the state |
//! | `*` | a server's backup file, without its trailer | the same |
//! | any other | a payload of `RESTORE`, without its footer | the value can be used, and a snapshot restores it |

#![no_main]

use std::convert::Infallible;

use concord_server::backup_format;
use fuzz::{Store, words};
use libfuzzer_sys::fuzz_target;
use redis_machine::{RestoreDryRun, RestoreScan};

const RDB_VERSION: u16 = 10;

/// Each type rejects the commands of the others.
const USES: &str = "DUMP k;PFCOUNT k;PFADD k a;LPOP k;SPOP k;HGETALL k;ZPOPMIN k;XINFO STREAM k FULL;\
    XADD k * a b;XREADGROUP GROUP g c STREAMS k >;XAUTOCLAIM k g c 0 0;XTRIM k MAXLEN 1;XINFO GROUPS k";

fuzz_target!(|data: &[u8]| match data {
    [b'b', text @ ..] => server_backup(text),
    [b'*', ..] => backup_file(data),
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
    restore(&requests);
}

fn backup_file(commands: &[u8]) {
    let mut checksum = crc32fast::Hasher::new();
    checksum.update(commands);
    let file = [commands, &backup_format::trailer(commands.len() as u64, checksum)].concat();

    let mut requests: Vec<Vec<Vec<u8>>> = Vec::new();
    let trailer = backup_format::each_command(&mut &file[..], &mut |request| {
        requests.push(request.iter().map(|word| word.to_vec()).collect());
        Ok(())
    });
    if trailer.is_ok() {
        let requests = requests.iter().map(|request| request.iter().map(Vec::as_slice).collect());
        restore(&Vec::from_iter(requests));
    }
}

fn restore(requests: &[Vec<&[u8]>]) {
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
