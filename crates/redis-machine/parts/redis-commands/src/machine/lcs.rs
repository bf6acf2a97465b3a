//! `LCS`: the longest common subsequence of two strings.

use super::keyspace::Keyspace;
use super::meter::REPLY;
use super::table::{CommandSpec, TWO, read};
use super::{Args, Done, SYNTAX, V3, VALUE_BYTES_MAX, is_keyword, non_negative, number};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[read("LCS", -3, TWO, lcs).since(V3)];

/// A common substring: its offset in each string, and its length.
type Match = (usize, usize, usize);

/// `LCS key key [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`.
fn lcs(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let text =
        |key| keys.text(key).map_err(|_| "ERR The specified keys must contain string values");
    let (first, second) = (text(args[1])?.unwrap_or_default(), text(args[2])?.unwrap_or_default());

    let (mut wants_len, mut wants_matches, mut has_lens, mut len_min) = (false, false, false, 0);
    let mut options = args[3..].iter();
    while let Some(option) = options.next() {
        match () {
            () if is_keyword(option, "LEN") => wants_len = true,
            () if is_keyword(option, "IDX") => wants_matches = true,
            () if is_keyword(option, "WITHMATCHLEN") => has_lens = true,
            () if is_keyword(option, "MINMATCHLEN") => {
                len_min = non_negative(number(options.next().ok_or(SYNTAX)?)?).unwrap_or(0);
            }
            () => return Err(SYNTAX),
        }
    }
    if wants_len && wants_matches {
        return Err("ERR If you want both the length and indexes, please just use IDX.");
    }

    // Redis needs four bytes of memory for each pair of bytes.
    let cells = (first.len() + 1).saturating_mul(second.len() + 1);
    if cells > VALUE_BYTES_MAX / 4 {
        return Err("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
    }
    keys.meter.charge(
        (first.len() * second.len().div_ceil(64) / 4 + first.len() + second.len()) as u64,
    )?;

    let (common, mut matches) = common(first, second);
    if wants_len {
        out.integer(common.len() as i64);
    } else if wants_matches {
        matches.retain(|&(_, _, len)| len >= len_min);
        keys.meter.each(matches.len(), 7 * REPLY)?;
        out.map(2);
        out.bulk(b"matches");
        out.array(matches.len());
        for (in_first, in_second, len) in matches {
            out.array(2 + usize::from(has_lens));
            for start in [in_first, in_second] {
                out.array(2);
                out.integer(start as i64);
                out.integer((start + len - 1) as i64);
            }
            if has_lens {
                out.integer(len as i64);
            }
        }
        out.bulk(b"len");
        out.integer(common.len() as i64);
    } else {
        out.bulk(&common);
    }
    Ok(())
}

/// For each prefix of `first`, the empty one included, a row with one bit for each byte of
/// `second`. The bit is clear if that byte makes the common subsequence longer.
///
/// H. Hyyrö, "Bit-parallel LCS-length computation revisited", 2004.
fn rows(first: &[u8], second: &[u8]) -> Vec<u64> {
    let words = second.len().div_ceil(64);
    // For each byte value in `first`, a bit mask of its positions in `second`.
    let (mut starts, mut masks) = ([None; 256], Vec::new());
    for &byte in first {
        starts[usize::from(byte)].get_or_insert_with(|| {
            masks.resize(masks.len() + words, 0_u64);
            masks.len() - words
        });
    }
    for (column, &byte) in second.iter().enumerate() {
        if let Some(start) = starts[usize::from(byte)] {
            masks[start + column / 64] |= 1 << (column % 64);
        }
    }

    let mut rows = vec![u64::MAX; (first.len() + 1) * words];
    for (row, &byte) in first.iter().enumerate() {
        let (start, mut carry) = (starts[usize::from(byte)].unwrap_or_default(), 0);
        for (at, mask) in (row * words..).zip(&masks[start..start + words]) {
            let sum = u128::from(rows[at]) + u128::from(rows[at] & mask) + carry;
            rows[at + words] = sum as u64 | rows[at] & !mask;
            carry = sum >> 64;
        }
    }
    rows
}

/// Returns the subsequence and its contiguous matches, last match first. Ties break as in Redis.
fn common(first: &[u8], second: &[u8]) -> (Vec<u8>, Vec<Match>) {
    let (rows, words) = (rows(first, second), second.len().div_ceil(64));
    let (mut common, mut matches, mut is_open) = (Vec::new(), Vec::<Match>::new(), false);
    let (mut row, mut column) = (first.len(), second.len());
    while row > 0 && column > 0 {
        if first[row - 1] == second[column - 1] {
            (row, column) = (row - 1, column - 1);
            common.push(first[row]);
            match matches.last_mut().filter(|_| is_open) {
                Some(last) => *last = (row, column, last.2 + 1),
                None => matches.push((row, column, 1)),
            }
            is_open = true;
        } else {
            is_open = false;
            if rows[row * words + (column - 1) / 64] >> ((column - 1) % 64) & 1 == 0 {
                row -= 1;
            } else {
                column -= 1;
            }
        }
    }
    common.reverse();
    (common, matches)
}

#[cfg(test)]
mod tests {
    use super::*;

    quickcheck::quickcheck! {
        fn bit_parallel_rows_match_dynamic_programming(first: Vec<u8>, second: Vec<u8>) -> bool {
            // Use a small alphabet, and rows that span several machine words.
            let first: Vec<u8> = first.iter().map(|byte| byte % 5).collect();
            let second: Vec<u8> = second.iter().flat_map(|byte| [byte % 4, byte >> 6]).collect();
            let (rows, words) = (rows(&first, &second), second.len().div_ceil(64));
            let mut lens = vec![0; second.len() + 1];
            (1..).zip(&first).all(|(row, byte)| {
                let above = lens.clone();
                second.iter().enumerate().all(|(at, other)| {
                    lens[at + 1] = if byte == other { above[at] + 1 } else { above[at + 1].max(lens[at]) };
                    (rows[row * words + at / 64] >> (at % 64) & 1 == 0) == (lens[at + 1] > lens[at])
                })
            })
        }
    }
}
