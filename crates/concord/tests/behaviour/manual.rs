//! The files that `concord manual` writes.

use std::fs;

use crate::common::{concord, temp_dir};

#[test]
fn writes_man_pages_and_completions() {
    let dir = temp_dir("manual");
    let output = concord(&dir, &["manual", "made"]);
    assert_eq!(output.code, 0, "{output:?}");
    for page in ["concord", "concord-sim", "concord-check", "concord-plan"] {
        let text = fs::read_to_string(dir.join(format!("made/man1/{page}.1"))).expect(page);
        assert!(text.contains(".SH SYNOPSIS"), "{page}: {text}");
    }
    for file in ["concord.bash", "_concord", "concord.fish", "_concord.ps1"] {
        let text = fs::read_to_string(dir.join("made/completions").join(file)).expect(file);
        assert!(text.contains("protocol"), "{file}");
    }
}

#[test]
fn error_names_uncreatable_directory() {
    let dir = temp_dir("manual-file");
    fs::write(dir.join("taken"), "a file").expect("a test file");
    let output = concord(&dir, &["manual", "taken"]);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.err.contains("taken"), "{output:?}");
}
