//! Fuzzes the texts that students write. A history in the textbook notation round-trips through the
//! writer, and no Raft script violates an invariant.

#![no_main]

use concord_models::script::{End, Script};
use consistency::history::write_json_lines;
use consistency::{Format, parse};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Ok(history) = parse(bytes, Format::Textbook)
        && !history.events().is_empty()
    {
        let written = write_json_lines(&history);
        let again = parse(written.as_bytes(), Format::JsonLines).unwrap();
        assert_eq!(again.events(), history.events());
    }

    if let Ok(script) = Script::parse(bytes) {
        let played = script.play("a script");
        assert!(
            !matches!(played.end, End::Violated(_)),
            "{:?}\n{}",
            played.end,
            played.diagram.text()
        );
    }
});
