//! LEB128 integers: seven bits per byte, least significant first.
//!
//! Both directions branch on the length. A counter keeps its length for a long time, so the branch
//! is predictable, and the next number can start before this one is finished.

use alloc::vec::Vec;
use core::array;

/// The maximum length of a `u64`. The last byte holds only its top bit.
pub(super) const BYTES_MAX: usize = 10;

/// Numbers of up to this length, which are those below 2^35, need no function call.
const INLINE_BYTES_MAX: usize = 5;

/// Set in every byte but the last.
pub(super) const CONTINUES: u8 = 0x80;

/// The encoded length of `number`.
#[inline]
pub(super) const fn length(number: u64) -> usize {
    (number | 1).ilog2() as usize / 7 + 1
}

/// Appends `number`.
#[inline(always)]
pub(super) fn write(number: u64, out: &mut Vec<u8>) {
    if number < 1 << 7 {
        out.push(number as u8);
    } else if number < 1 << 14 {
        out.extend_from_slice(&spread::<2>(number));
    } else if number < 1 << 21 {
        out.extend_from_slice(&spread::<3>(number));
    } else if number < 1 << 28 {
        out.extend_from_slice(&spread::<4>(number));
    } else if number < 1 << 35 {
        out.extend_from_slice(&spread::<INLINE_BYTES_MAX>(number));
    } else {
        write_long(number, out);
    }
}

#[inline(never)]
fn write_long(number: u64, out: &mut Vec<u8>) {
    match length(number) {
        6 => out.extend_from_slice(&spread::<6>(number)),
        7 => out.extend_from_slice(&spread::<7>(number)),
        8 => out.extend_from_slice(&spread::<8>(number)),
        9 => out.extend_from_slice(&spread::<9>(number)),
        _ => out.extend_from_slice(&spread::<BYTES_MAX>(number)),
    }
}

/// The encoding of a number whose length is `N`.
#[inline(always)]
fn spread<const N: usize>(number: u64) -> [u8; N] {
    debug_assert_eq!(length(number), N, "the encoding is the shortest");
    array::from_fn(|index| {
        (number >> (7 * index)) as u8 | if index + 1 < N { CONTINUES } else { 0 }
    })
}

/// Splits a number off the front of `bytes`. Returns `None` if it is truncated, overlong or above
/// 64 bits.
#[inline(always)]
pub(crate) fn read(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut number = 0;
    for index in 0..INLINE_BYTES_MAX {
        let byte = *bytes.get(index)?;
        number |= u64::from(byte & !CONTINUES) << (7 * index);
        if byte < CONTINUES {
            return (index == 0 || byte != 0).then_some((number, &bytes[index + 1..]));
        }
    }
    read_long(number, bytes)
}

/// Continues [`read`], which has gathered the first bytes in `number`.
#[inline(never)]
fn read_long(mut number: u64, bytes: &[u8]) -> Option<(u64, &[u8])> {
    for index in INLINE_BYTES_MAX..BYTES_MAX {
        let byte = *bytes.get(index)?;
        number |= u64::from(byte & !CONTINUES) << (7 * index);
        if byte < CONTINUES {
            let fits = index + 1 < BYTES_MAX || byte == 1;
            return (fits && byte != 0).then_some((number, &bytes[index + 1..]));
        }
    }
    None
}
