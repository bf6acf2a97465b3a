//! Frame headers: encoding and validation.

use crate::codec::FrameError;

/// The header size, which covers the length, version and checksum fields.
pub(super) const HEADER_BYTES: usize = 9;

/// The only version. 0 and 255 stay unused, so that erased storage is never a valid frame.
pub(super) const VERSION: u8 = 1;

/// Writes the header of a frame whose body is already in place.
pub(super) fn seal(frame: &mut [u8], body_bytes_max: u32) -> Result<usize, FrameError> {
    let frame_len = frame.len();
    let Some((header, body)) = frame.split_first_chunk_mut::<HEADER_BYTES>() else {
        return Err(FrameError::Truncated { needed: HEADER_BYTES, have: frame_len });
    };

    // A codec that ignores its limit must not produce a frame that the reader rejects.
    let length = u32::try_from(body.len()).ok();
    let Some(length) = length.filter(|&length| length <= body_bytes_max) else {
        return Err(FrameError::Oversized {
            len: body.len() as u64,
            max: u64::from(body_bytes_max),
        });
    };

    let length = length.to_le_bytes();
    let checksum = checksum_of(length, VERSION, body).to_le_bytes();
    let [l0, l1, l2, l3] = length;
    let [c0, c1, c2, c3] = checksum;
    *header = [l0, l1, l2, l3, VERSION, c0, c1, c2, c3];
    Ok(frame_len)
}

/// Validates the first frame of `bytes`, and returns its body and the bytes after it.
pub(super) fn split(bytes: &[u8], body_bytes_max: u32) -> Result<(&[u8], &[u8]), FrameError> {
    let have = bytes.len();
    let frame_len = length(bytes, body_bytes_max)?;
    let whole = bytes.split_first_chunk::<HEADER_BYTES>();
    let parts = whole.and_then(|(header, rest)| {
        let (body, rest) = rest.split_at_checked(frame_len.saturating_sub(HEADER_BYTES))?;
        Some((header, body, rest))
    });
    let Some((&[l0, l1, l2, l3, version, c0, c1, c2, c3], body, rest)) = parts else {
        return Err(FrameError::Truncated { needed: frame_len, have });
    };

    let found = u32::from_le_bytes([c0, c1, c2, c3]);
    let expected = checksum_of([l0, l1, l2, l3], version, body);
    if found == expected { Ok((body, rest)) } else { Err(FrameError::Checksum { found, expected }) }
}

/// The length of the first frame including its header, or the header size if fewer than four bytes
/// are available. Rejects input that no further bytes can make valid.
fn length(bytes: &[u8], body_bytes_max: u32) -> Result<usize, FrameError> {
    if let Some(&found) = bytes.get(4)
        && found != VERSION
    {
        return Err(FrameError::Version { found, expected: VERSION });
    }

    let Some(length) = bytes.first_chunk::<4>() else {
        return Ok(HEADER_BYTES);
    };
    let length = u32::from_le_bytes(*length);
    let oversized =
        FrameError::Oversized { len: u64::from(length), max: u64::from(body_bytes_max) };
    if length > body_bytes_max {
        return Err(oversized);
    }

    let body_len = usize::try_from(length).ok();
    body_len.and_then(|body_len| body_len.checked_add(HEADER_BYTES)).ok_or(oversized)
}

fn checksum_of(length: [u8; 4], version: u8, body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    let [l0, l1, l2, l3] = length;
    hasher.update(&[l0, l1, l2, l3, version]);
    hasher.update(body);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;

    // The check value of CRC-32/ISO-HDLC in the catalogue of parametrised CRC algorithms.
    #[test]
    fn checksum_matches_crc32_check_value() {
        assert_eq!(checksum_of(*b"1234", b'5', b"6789"), 0xCBF4_3926);
    }
}
