//! `examples/record.py`, which records what clients of a Redis server see. It runs where `python3` is installed.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread;

use crate::common::tools::PYTHON;
use crate::common::{concord, folder};

type Store = Arc<Mutex<HashMap<String, String>>>;

/// Answers SET and GET. Every other connection ends at a SET of the key x, which it has executed and does not answer.
fn serve(stream: TcpStream, number: usize, store: &Store) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream.try_clone()?);
    let mut line = || {
        let mut line = String::new();
        reader.read_line(&mut line).map(|_| line.trim_end().to_owned())
    };
    for turn in 0.. {
        let count: usize = line()?.trim_start_matches('*').parse().unwrap_or(0);
        let mut words = Vec::new();
        for _ in 0..count {
            line()?;
            words.push(line()?);
        }
        let mut store = store.lock().expect("no panic");
        let answer = match words.as_slice() {
            [set, key, value] if set == "SET" => {
                store.insert(key.clone(), value.clone());
                "+OK\r\n".to_owned()
            }
            [get, key] if get == "GET" => match store.get(key) {
                Some(value) => format!("${}\r\n{value}\r\n", value.len()),
                None => "$-1\r\n".to_owned(),
            },
            _ => return Ok(()),
        };
        drop(store);
        let is_of_x = words.len() == 3 && words[1].starts_with("x-");
        if number.is_multiple_of(2) && turn > 2 && is_of_x {
            return Ok(());
        }
        (&stream).write_all(answer.as_bytes())?;
    }
    Ok(())
}

#[test]
fn the_script_records_a_history_that_holds() {
    let Some(mut python) = PYTHON.command() else { return };
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address").to_string();
    thread::spawn(move || {
        let store = Store::default();
        for (number, stream) in listener.incoming().enumerate() {
            let (store, Ok(stream)) = (Arc::clone(&store), stream) else { continue };
            thread::spawn(move || serve(stream, number, &store));
        }
    });
    let here = folder("record");
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/record.py");
    python.arg(script).args([&*address, "--seconds", "2", "--rate", "100", "--timeout", "60"]);
    // On a busy machine, a run may end before any write has lost its connection.
    let text = testkit::process::wait_for("an indeterminate write", || {
        let recorded = python.output().expect("python3 runs");
        assert!(recorded.status.success(), "{recorded:?}");
        String::from_utf8(recorded.stdout).ok().filter(|text| text.contains(r#""type": "info""#))
    });
    std::fs::write(here.join("run.jsonl"), text).expect("a file");
    let ran = concord(&here, &["check", "run.jsonl"]);
    assert!(ran.code == 0 && ran.out.contains("model kv"), "{ran:?}");
    // Every client reads every key behind the last write.
    let ran = concord(&here, &["check", "run.jsonl", "--consistency", "convergence"]);
    assert!(ran.code == 0 && !ran.out.contains("one process"), "{ran:?}");
    let text = std::fs::read_to_string(here.join("run.jsonl")).expect("the file");
    let behind = text.lines().rev().take_while(|line| !line.contains(r#""f": "put""#));
    let answers = behind.filter(|line| line.contains(r#""type": "ok""#));
    assert!(answers.count() >= 5 * 3, "{text}");
}
