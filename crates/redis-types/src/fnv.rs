//! The FNV-1a hash function.

/// Returns the 64-bit FNV-1a hash. It determines the order of `SCAN` and its relatives.
#[inline]
pub fn hash(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, &byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}
