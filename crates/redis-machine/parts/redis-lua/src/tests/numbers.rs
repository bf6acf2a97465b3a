//! Conversions between numbers and strings.

use super::assert_results;
use crate::number::{general, parse, scientific};
use crate::{exact, whole};

#[test]
fn numbers_are_parsed_as_in_c() {
    for (text, number) in [(" 12\n", 12.0), ("-0x1F", -31.0), ("+.5e1", 5.0), ("1.", 1.0)] {
        assert_eq!(parse(text.as_bytes()), Some(number), "{text}");
    }
    for text in ["", " ", "--1", "0x", "1e", "1 2"] {
        assert_eq!(parse(text.as_bytes()), None, "{text}");
    }
}

#[test]
fn numbers_are_formatted_as_in_c() {
    assert_eq!(general(999_999.5, 6, false), "1e+06");
    assert_eq!(general(0.0001, 6, false), "0.0001");
    assert_eq!(general(0.00001, 3, true), "1.00e-05");
    assert_eq!(scientific(-1234.0, 2), "-1.23e+03");
    assert_eq!(exact(0.1), b"0.10000000000000001");
    assert_results(&[("return 1 / 3", "0.33333333333333"), ("return 1e14", "1e+14")]);
}

#[test]
fn results_do_not_depend_on_the_processor() {
    assert_eq!([f64::NAN, -f64::NAN].map(exact), [b"nan", b"nan"]);
    assert_eq!([-1.9, 1e19, f64::NAN].map(whole), [-1, i64::MIN, i64::MIN]);
}
