//! The backup file format: RESP commands that recreate all keys, followed by a checksum.
//!
//! The first command is `PING concord:cluster=ID`, with 16 hexadecimal digits, unless the cluster had
//! no ID yet or a release before 0.2.0 wrote the file. `PING concord:revision=N` follows, unless such a
//! release wrote or served the backup: no fencing token until then exceeds that decimal number.
//!
//! The last command is an `ECHO` whose text has the CRC-32 (IEEE 802.3, eight hexadecimal digits)
//! and the number of all preceding bytes:
//!
//! ```text
//! crc32 89abcdef, end of backup after 4711
//! ```
//!
//! Backups of earlier releases have no checksum, and the text begins with `end`.

use std::io::{self, BufRead, Error, Read};
use std::num::NonZeroU64;
use std::ops::Range;

use crc32fast::Hasher;

const END: &str = "end of backup after";
/// The prefix of the last command. No other command has it.
const ECHO: &[u8] = b"*2\r\n$4\r\nECHO\r\n";

const CLUSTER_NOTE: &str = "concord:cluster=";
const REVISION_NOTE: &str = "concord:revision=";

/// Encodes the first command, which names the cluster.
pub(crate) fn cluster_note(cluster: NonZeroU64) -> Vec<u8> {
    note(&format!("{CLUSTER_NOTE}{cluster:016x}"))
}

/// Encodes the command that records the revision.
pub(crate) fn revision_note(revision: u64) -> Vec<u8> {
    note(&format!("{REVISION_NOTE}{revision}"))
}

/// The revision in a [`revision_note`].
pub(crate) fn revision_of(command: &[&[u8]]) -> Option<u64> {
    let [b"PING", note] = command else { return None };
    str::from_utf8(note).ok()?.strip_prefix(REVISION_NOTE)?.parse().ok()
}

fn note(text: &str) -> Vec<u8> {
    format!("*2\r\n$4\r\nPING\r\n${}\r\n{text}\r\n", text.len()).into_bytes()
}

/// The cluster that a file names. The rest of the file is neither read nor verified.
pub(crate) fn cluster_of(file: impl BufRead) -> Option<NonZeroU64> {
    let mut start = file.take(cluster_note(NonZeroU64::MIN).len() as u64);
    next_command(&mut start).ok()??.cluster()
}

/// Encodes the last command, for `len` preceding bytes with this checksum.
#[must_use]
pub fn trailer(len: u64, sum: Hasher) -> Vec<u8> {
    end(&text(len, Some(sum)))
}

/// The text of the trailer, which is the last command.
fn text(len: u64, sum: Option<Hasher>) -> String {
    let sum = sum.map_or(String::new(), |sum| format!("crc32 {:08x}, ", sum.finalize()));
    format!("{sum}{END} {len}")
}

/// Encodes the trailer.
fn end(text: &str) -> Vec<u8> {
    [ECHO, format!("${}\r\n{text}\r\n", text.len()).as_bytes()].concat()
}

/// A callback for the commands of a backup.
pub type Sink<'a> = &'a mut dyn FnMut(&[&[u8]]) -> io::Result<()>;

/// Visits every command but the cluster's ID and the trailer, verifies the trailer, and returns its text.
pub fn each_command(file: &mut impl BufRead, visit: Sink<'_>) -> io::Result<String> {
    let (mut len, mut sum) = (0, Hasher::new());
    loop {
        let Some(encoded) = next_command(file)? else {
            return Err(Error::other(
                "the file has no end marker: it is truncated, or is not a backup",
            ));
        };
        let command = &encoded.bytes[..];
        if command.starts_with(ECHO) {
            let texts = [text(len, Some(sum)), text(len, None)];
            let found = texts.into_iter().find(|text| end(text) == command);
            return match (found, file.fill_buf()?) {
                (Some(text), []) => Ok(text),
                (Some(_), _) => Err(Error::other("something follows the end of the backup")),
                (None, _) => Err(Error::other("the file is damaged: checksum mismatch")),
            };
        }
        if len > 0 || encoded.cluster().is_none() {
            visit(&encoded.args())?;
        }
        len += command.len() as u64;
        sum.update(command);
    }
}

/// A command in its RESP encoding.
pub(crate) struct Encoded {
    bytes: Vec<u8>,
    args: Vec<Range<usize>>,
}

impl Encoded {
    pub(crate) fn args(&self) -> Vec<&[u8]> {
        self.args.iter().map(|word| &self.bytes[word.clone()]).collect()
    }

    /// The ID in a [`cluster_note`].
    fn cluster(&self) -> Option<NonZeroU64> {
        let [b"PING", note] = self.args()[..] else { return None };
        let digits = str::from_utf8(note).ok()?.strip_prefix(CLUSTER_NOTE)?;
        NonZeroU64::new(u64::from_str_radix(digits, 16).ok()?)
    }
}

/// The next command; `None` at the end of the file.
pub(crate) fn next_command(file: &mut impl BufRead) -> io::Result<Option<Encoded>> {
    let (mut bytes, mut args) = (Vec::new(), Vec::new());
    let Some(count) = number(file, b'*', &mut bytes)? else {
        return Ok(None);
    };
    // A server does not reply to an empty command, so a restore would wait in vain.
    if count == 0 {
        return Err(not_a_backup());
    }

    for _ in 0..count {
        let len = number(file, b'$', &mut bytes)?.unwrap_or_default().saturating_add(2);
        let start = bytes.len();
        let read = file.take(len).read_to_end(&mut bytes)?;
        if read as u64 != len || !bytes.ends_with(b"\r\n") {
            return Ok(None);
        }
        args.push(start..bytes.len() - 2);
    }
    Ok(Some(Encoded { bytes, args }))
}

fn number(file: &mut impl BufRead, kind: u8, out: &mut Vec<u8>) -> io::Result<Option<u64>> {
    let start = out.len();
    file.take(32).read_until(b'\n', out)?;
    let line = &out[start..];
    if line.is_empty() {
        return Ok(None);
    }
    let digits = line.strip_prefix(&[kind]).and_then(|line| line.strip_suffix(b"\r\n"));
    let digits = digits.and_then(|digits| std::str::from_utf8(digits).ok());
    let number = digits.and_then(|digits| digits.parse().ok());
    number.map(Some).ok_or_else(not_a_backup)
}

fn not_a_backup() -> Error {
    Error::other("the file is not a backup")
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMANDS: &[u8] =
        b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\nv\n\r\n*3\r\n$5\r\nRPUSH\r\n$4\r\nli\r\n\r\n$1\r\na\r\n";

    fn read(mut file: &[u8]) -> io::Result<u64> {
        let mut count = 0;
        each_command(&mut file, &mut |_| {
            count += 1;
            Ok(())
        })?;
        Ok(count)
    }

    fn backup(has_sum: bool) -> Vec<u8> {
        let mut sum = Hasher::new();
        sum.update(COMMANDS);
        let text = text(COMMANDS.len() as u64, has_sum.then_some(sum));
        [COMMANDS, &end(&text)].concat()
    }

    #[test]
    fn truncated_backup_is_rejected() {
        for intact in [backup(true), backup(false)] {
            for len in 0..intact.len() {
                assert!(read(&intact[..len]).is_err(), "{len} bytes");
            }
            assert_eq!(read(&intact).expect("a complete backup"), 2);
            assert!(read(&[&intact[..], b"x"].concat()).is_err());
        }
    }

    /// Backups have these bytes. Never regenerate them.
    #[test]
    fn cluster_note_keeps_its_format() {
        let note = b"*2\r\n$4\r\nPING\r\n$32\r\nconcord:cluster=00c0ffee12345678\r\n";
        let cluster = NonZeroU64::new(0x00c0_ffee_1234_5678);
        assert_eq!(cluster.map(cluster_note).unwrap(), note);

        let commands = [note, COMMANDS].concat();
        let file = [&commands[..], &end(&text(commands.len() as u64, None))].concat();
        assert_eq!((cluster_of(&file[..]), read(&file).unwrap()), (cluster, 2));
        assert_eq!(cluster_of(&backup(true)[..]), None);
    }

    /// Backups have these bytes. Never regenerate them.
    #[test]
    fn revision_note_keeps_its_format() {
        let note = b"*2\r\n$4\r\nPING\r\n$21\r\nconcord:revision=4711\r\n";
        assert_eq!(revision_note(4711), note);
        let command = next_command(&mut &note[..]).unwrap().unwrap();
        assert_eq!(revision_of(&command.args()), Some(4711));
    }

    #[test]
    fn empty_command_is_rejected() {
        let file = [&b"*0\r\n"[..], &end(&text(4, None))].concat();
        assert_eq!(read(&file).unwrap_err().to_string(), "the file is not a backup");
    }

    #[test]
    fn any_bit_flip_is_detected() {
        let intact = backup(true);
        for bit in 0..intact.len() * 8 {
            let mut file = intact.clone();
            file[bit / 8] ^= 1 << (bit % 8);
            assert!(read(&file).is_err(), "bit {bit}");
        }
    }
}
