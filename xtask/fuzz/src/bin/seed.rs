//! Writes the first corpus of each target, from the inputs of the workspace's tests.

use std::fs;
use std::path::Path;

use consistency::Format;
use fuzz::{Store, words};
// The instrumented libraries call into libFuzzer.
use libfuzzer_sys as _;
use transport::codec::{Bincode, Framing};

const HERE: &str = env!("CARGO_MANIFEST_DIR");
const FRAME_HEADER_BYTES: usize = 9;

fn main() {
    redis();
    stored_files();

    let exercises = literals("consistency/tests/behaviour/formats", "textbook");
    for history in files("consistency/tests/data", "").iter().chain(&exercises) {
        (0..Format::every().count())
            .for_each(|format| add("histories", &[&[format as u8], history]));
    }
    for text in files("concord/examples/scripts", "").iter().chain(&exercises) {
        add("exercises", &[text]);
    }
    files("concord/examples/plans", "").iter().for_each(|plan| add("plans", &[plan]));
    literals("quorum", ".rs").iter().for_each(|text| add("expressions", &[text]));

    for line in text("clocks/tests/data", "").lines().filter(|line| !line.starts_with('#')) {
        for hex in line.replace(' ', "").split('|').skip(1) {
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            let bytes = Vec::from_iter((0..hex.len()).step_by(2).map(byte));
            (0..16).for_each(|kind| add("clocks", &[&[kind], &bytes]));
        }
    }

    let mut frame = Vec::new();
    Framing::new(Bincode, 1 << 16).encode(&(7_u64, vec![1_u8], Some("a")), &mut frame).unwrap();
    add("frames", &[&frame]);

    // The first byte selects the end of the connection, and the step of the handshake.
    (0..8).for_each(|mode| add("handshake", &[&[mode, 0, 4], b"fuzz", &[2, 1], &[0; 40]]));
}

fn redis() {
    let requests = |name| {
        let text = text("redis-machine/tests/data", name);
        Vec::from_iter(text.lines().filter_map(|line| line.strip_prefix("> ")).map(str::to_owned))
    };
    for script in ["-lua", "-scripts"].into_iter().flat_map(requests) {
        add("lua", &[script.as_bytes()]);
    }
    for script in literals("redis-machine/tests/behaviour", "functions") {
        add("lua", &[&script]);
    }
    for library in 0x80..0x8a {
        (0..40).for_each(|function| add("lua", &[&[library, function, 3, 26, 1, 3], b"[1]"]));
    }
    for command in literals("redis-machine/tests/server", "") {
        add("resp", &[b"\x3f", &command, b"\r\n"]);
    }
    for spec in redis_machine::commands() {
        add("resp", &[b"\x3f", spec.name.as_bytes(), b" k 1\r\n"]);
    }

    let mut store = Store::default();
    for lines in ["15.txt", "-types", "-streams"].map(requests).concat().chunks(16) {
        add("commands", &[lines.join("\n").as_bytes()]);
        for boundary in 0x80..0x90 {
            // The first round creates the keys, and the second has a boundary for each last number.
            let mut text = lines.join("\n").into_bytes();
            for line in lines {
                let mut call = words(line.as_bytes());
                let is_number = |word: &&mut &[u8]| word.last().is_some_and(u8::is_ascii_digit);
                if let Some(number) = call.iter_mut().rfind(is_number) {
                    *number = std::slice::from_ref(&boundary);
                }
                text.push(b'\n');
                text.extend(call.join(&b' '));
            }
            add("commands", &[&text]);
        }
        add("restore", &[b"b", lines.join("\n").as_bytes()]);

        let mut encoded = vec![7];
        for call in lines.iter().map(|line| words(line.as_bytes())) {
            let mut out = redis_machine::Replies::new(&mut encoded, 2);
            out.array(call.len());
            call.iter().for_each(|word| out.bulk(word));

            store.call(&call);
            for key in call.iter().skip(1) {
                // The reply is a line with the length, the content, a footer and a line ending.
                let dump = store.call(&[b"DUMP", key]);
                let start = dump.iter().position(|byte| *byte == b'\n').unwrap() + 1;
                if let Some(content) = dump.get(start..dump.len().saturating_sub(12)) {
                    add("restore", &[content]);
                }
            }
        }
        add("resp", &[&encoded]);
        add("restore", &[&encoded[1..]]);
    }
}

fn stored_files() {
    files("service/tests/data", "backup").iter().for_each(|it| add("service_backup", &[it]));
    for identity in files("runtime/tests/data", "identity") {
        add("data_directory", &[&identity[FRAME_HEADER_BYTES..]]);
    }
    for segment in files("runtime/tests/data", "log") {
        let used = &segment[..=segment.iter().rposition(|byte| *byte != 0).unwrap()];
        add("data_directory", &[used]);
        add("data_directory", &[used, used]);
    }
}

fn add(target: &str, parts: &[&[u8]]) {
    let directory = Path::new(HERE).join("corpus").join(target);
    let input = parts.concat();
    fs::create_dir_all(&directory).unwrap();
    fs::write(directory.join(format!("{:08x}", crc32fast::hash(&input))), input).unwrap();
}

/// The files below a directory of `crates` whose names contain `part`.
fn files(directory: impl AsRef<Path>, part: &str) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(Path::new(HERE).join("../../crates").join(directory)).unwrap() {
        let entry = entry.unwrap();
        if entry.path().is_dir() {
            found.extend(files(entry.path(), part));
        } else if entry.file_name().to_string_lossy().contains(part) {
            found.push(fs::read(entry.path()).unwrap());
        }
    }
    found
}

fn text(directory: &str, part: &str) -> String {
    String::from_utf8(files(directory, part).concat()).unwrap()
}

/// Approximately the string literals of Rust files.
fn literals(directory: &str, part: &str) -> Vec<Vec<u8>> {
    let source =
        text(directory, part).replace("\\\"", "'").replace("\\r", "\r").replace("\\n", "\n");
    source.split('"').skip(1).step_by(2).map(Vec::from).collect()
}
