//! Fuzzes the quorum expression parser: a parsed expression round-trips through its printed form.

#![no_main]

use libfuzzer_sys::fuzz_target;
use quorum::Expression;

fuzz_target!(|text: &str| {
    if let Ok(expression) = text.parse::<Expression<String>>() {
        assert_eq!(expression.to_string().parse(), Ok(expression));
    }
});
