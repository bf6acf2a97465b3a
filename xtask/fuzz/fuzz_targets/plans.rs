//! Fuzzes the plan parser: any text either parses or is rejected with a position.

#![no_main]

use libfuzzer_sys::fuzz_target;
use planner::Plan;

fuzz_target!(|data: &[u8]| {
    if let Ok(text) = std::str::from_utf8(data)
        && let Err(error) = Plan::read("plan.toml", text)
    {
        assert!(error.to_string().starts_with("plan.toml"), "{error}");
    }
});
