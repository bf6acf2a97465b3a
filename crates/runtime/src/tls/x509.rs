//! The fields of an X.509 certificate that `rustls` does not expose (RFC 5280, section 4.1).

use std::time::{Duration, SystemTime};

const VERSION_TAG: u8 = 0xa0;
const UTC_TIME_TAG: u8 = 0x17;
const GENERALIZED_TIME_TAG: u8 = 0x18;

const DAYS_BEFORE_MONTH: [u64; 12] = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334];

#[derive(Clone, Copy, Debug)]
pub(super) struct Fields {
    pub(super) not_after: SystemTime,
    /// Whether the subject is also the issuer, as in the certificate of a root CA.
    pub(super) is_self_issued: bool,
}

impl Fields {
    /// Parses a certificate of any version. Returns `None` if it is malformed.
    pub(super) fn parse(mut der: &[u8]) -> Option<Self> {
        let mut certificate = take(&mut der)?.content;
        let mut signed = take(&mut certificate)?.content;

        // Version 1 begins with the serial number.
        if take(&mut signed)?.tag == VERSION_TAG {
            let _serial_number = take(&mut signed)?;
        }
        let _algorithm = take(&mut signed)?;
        let issuer = take(&mut signed)?.content;
        let mut validity = take(&mut signed)?.content;
        let subject = take(&mut signed)?.content;

        let _not_before = take(&mut validity)?;
        let not_after = time(take(&mut validity)?)?;
        Some(Self { not_after, is_self_issued: issuer == subject })
    }
}

/// A value in the Distinguished Encoding Rules (DER).
#[derive(Clone, Copy)]
struct Value<'a> {
    tag: u8,
    content: &'a [u8],
}

/// Removes the first value from `bytes`.
fn take<'a>(bytes: &mut &'a [u8]) -> Option<Value<'a>> {
    let (&[tag, first], rest) = bytes.split_first_chunk()?;
    let (len, rest) = match first {
        0..=0x7f => (usize::from(first), rest),
        0x81..=0x83 => {
            let (len, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
            (len.iter().fold(0, |len, &byte| len << 8 | usize::from(byte)), rest)
        }
        _ => return None,
    };

    let (content, rest) = rest.split_at_checked(len)?;
    *bytes = rest;
    Some(Value { tag, content })
}

/// Parses `YYMMDDHHMMSSZ` or `YYYYMMDDHHMMSSZ`. A year before 1970 counts as 1970.
fn time(Value { tag, content }: Value<'_>) -> Option<SystemTime> {
    let pair = |digits: &[u8]| str::from_utf8(digits).ok()?.parse::<u64>().ok();
    let pairs: Vec<u64> = content.strip_suffix(b"Z")?.chunks(2).map(pair).collect::<Option<_>>()?;
    let (&[month, day, hour, minute, second], year) = match (tag, pairs.split_last_chunk()?) {
        (UTC_TIME_TAG, (&[year @ ..50], rest)) => (rest, 2_000 + year),
        (UTC_TIME_TAG, (&[year], rest)) => (rest, 1_900 + year),
        (GENERALIZED_TIME_TAG, (&[century, year], rest)) => (rest, 100 * century + year),
        _ => return None,
    };

    let leap_days = |year: u64| {
        u64::from(year.is_multiple_of(4) && !year.is_multiple_of(100) || year.is_multiple_of(400))
    };
    let days = (1_970..year).map(|year| 365 + leap_days(year)).sum::<u64>()
        + DAYS_BEFORE_MONTH.get(usize::try_from(month).ok()?.checked_sub(1)?)?
        + if month > 2 { leap_days(year) } else { 0 }
        + day.checked_sub(1)?;
    let seconds = ((days * 24 + hour) * 60 + minute) * 60 + second;
    SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(time: SystemTime) -> u64 {
        time.duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs()
    }

    // The expected values are those of `date -u -d DATE +%s`.
    #[test]
    fn time_parses_both_formats() {
        for (tag, text, expected) in [
            (UTC_TIME_TAG, "991231235959Z", Some(946_684_799)),
            (UTC_TIME_TAG, "280229120000Z", Some(1_835_438_400)),
            (UTC_TIME_TAG, "280301000000Z", Some(1_835_481_600)),
            (UTC_TIME_TAG, "491231235959Z", Some(2_524_607_999)),
            (GENERALIZED_TIME_TAG, "21000301000000Z", Some(4_107_542_400)),
            (GENERALIZED_TIME_TAG, "99991231235959Z", Some(253_402_300_799)),
            (GENERALIZED_TIME_TAG, "280301000000Z", None),
            (UTC_TIME_TAG, "281301000000Z", None),
            (UTC_TIME_TAG, "280100000000Z", None),
            (UTC_TIME_TAG, "280301000000", None),
        ] {
            let parsed = time(Value { tag, content: text.as_bytes() });
            assert_eq!(parsed.map(seconds), expected, "{text}");
        }
    }

    // `rustls` accepts version 1 for a CA, and `openssl x509 -signkey` creates it before OpenSSL 3.2.
    #[test]
    fn parse_accepts_version_1_and_rejects_truncation() {
        let value = |tag, content: &[u8]| [&[tag, content.len() as u8], content].concat();
        let sequence = |values: &[Vec<u8>]| value(0x30, &values.concat());
        let name = sequence(&[value(0x0c, b"root")]);
        let dates = [b"700101000000Z", b"700102000000Z"].map(|it| value(UTC_TIME_TAG, it));
        let signed = [value(0x02, &[1]), sequence(&[]), name.clone(), sequence(&dates), name];
        let der = sequence(&[sequence(&signed)]);

        let fields = Fields::parse(&der).unwrap();
        assert_eq!(seconds(fields.not_after), 86_400);
        assert!(fields.is_self_issued);
        assert!((0..der.len()).all(|len| Fields::parse(&der[..len]).is_none()));
    }
}
