//! Control characters from files never reach the terminal.

use crate::common::{concord, temp_dir};

#[test]
fn control_characters_are_escaped_by_every_command() {
    let dir = temp_dir("escaping");
    let operation = r#"{"process":"NAME","f":"write","value":1,"start":1,"end":2}"#;
    for (command, text) in [
        ("check", operation),
        ("check --json", operation),
        ("check", &operation.replace("write", "NAME")),
        (
            "plan",
            "[nodes]\na = { zone = \"NAME\" }\nb = { zone = \"b\" }\n[[candidate]]\nname = \"c\"\nr = 1",
        ),
        ("replay", r#"{"format":2,"NAME":1}"#),
    ] {
        std::fs::write(dir.join("file"), text.replace("NAME", r"a\u001b[31m\u009b")).unwrap();
        let output = concord(&dir, &command.split(' ').chain(["file"]).collect::<Vec<_>>());
        let printed = output.out + &output.err;
        assert!(printed.contains(r"a\u001b[31m\u009b"), "{command}: {printed:?}");
        assert!(!printed.contains(['\u{1b}', '\u{9b}']), "{command}: {printed:?}");
    }
}
