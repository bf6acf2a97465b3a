//! The FNV-1a hash function.

/// Returns the 64-bit FNV-1a hash, which determines the order of the `SCAN` family of commands.
#[inline]
pub fn hash(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, &byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}
