//! Fuzzes stored files, with their checksums repaired. `runtime/docs/formats.md` has their layout.
//!
//! | input | property |
//! |---|---|
//! | log segments, one after the other | reading changes no file, and returns each token once |
//! | anything else, as the body of `identity` | a file that opens still does after a forced recovery and a fork |

#![no_main]

use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroU64;

use libfuzzer_sys::fuzz_target;
use runtime::StoppedLog;
use runtime::internal::lifecycle::{self, File, Files, MemoryFiles};
use transport::{NodeId, Token};

const MAGIC: &[u8] = b"concordL";
const SEGMENT_HEADER_BYTES: usize = 128;
const RECORD_HEADER_BYTES: usize = 25;
const SEGMENT_BYTES: usize = 4_096;

fuzz_target!(|bytes: &[u8]| if bytes.starts_with(MAGIC) { log(bytes) } else { identity(bytes) });

fn identity(body: &[u8]) {
    let header = [&(body.len() as u32).to_le_bytes()[..], &[1]].concat();
    let frame = [&header[..], &checksum(&[&header, body].concat()), body].concat();
    let mut files = MemoryFiles::default();
    files.replace(File::Identity, &frame).unwrap();
    if lifecycle::cluster_id_in(&mut files).is_err() {
        return;
    }

    lifecycle::find_log_loss(&mut files, NodeId(0), Some(Token(9))).unwrap();
    lifecycle::exclude_peers(&mut files, NodeId(0), &[NodeId(2)], 1).unwrap();
    lifecycle::fork(&mut files, NodeId(0), NonZeroU64::MAX, 2).unwrap();
    assert_eq!(lifecycle::cluster_id_in(&mut files).unwrap(), Some(NonZeroU64::MAX));
}

fn log(mut bytes: &[u8]) {
    let directory = tempfile::tempdir().unwrap();
    let mut written = Vec::new();
    while let Some(start) = bytes.windows(MAGIC.len()).rposition(|window| window == MAGIC) {
        let mut segment = bytes[start..].to_vec();
        bytes = &bytes[..start];

        segment.resize(SEGMENT_BYTES, 0);
        let path = directory.path().join(format!("{:020}.log", repair(&mut segment)));
        if !path.exists() {
            fs::write(&path, &segment).unwrap();
            written.push((path, segment));
        }
    }

    if let Ok((_, records)) = StoppedLog::open::<(Vec<u8>, u64)>(directory.path()) {
        assert_eq!(BTreeSet::from_iter(records.iter().map(|it| it.token)).len(), records.len());
    }
    for (path, segment) in written {
        assert!(fs::read(path).unwrap() == segment);
    }
}

/// Returns the sequence number. A body's checksum that begins with zero stays, as in a torn write.
fn repair(segment: &mut [u8]) -> u64 {
    let sum = checksum(&segment[..124]);
    segment[124..128].copy_from_slice(&sum);
    let sequence: [u8; 8] = segment[14..22].try_into().unwrap();

    let mut offset = SEGMENT_HEADER_BYTES;
    while let Some(rest) = segment.get_mut(offset..)
        && let Some((header, rest)) = rest.split_first_chunk_mut::<RECORD_HEADER_BYTES>()
        && header[4] != 0
    {
        let length = u32::from_le_bytes(header[..4].try_into().unwrap()) as usize;
        if let Some(body) = rest.get(..length).filter(|_| header[17] != 0) {
            header[17..21].copy_from_slice(&checksum(body));
        }
        let sum = checksum(&[&sequence, &(offset as u64).to_le_bytes(), &header[..21]].concat());
        header[21..].copy_from_slice(&sum);
        offset += RECORD_HEADER_BYTES + length;
    }
    u64::from_le_bytes(sequence)
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    crc32fast::hash(bytes).to_le_bytes()
}
