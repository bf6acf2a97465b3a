//! Tests `examples/record.py`, which records the history of Redis clients. Requires `python3`.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread;

use testkit::tools::PYTHON;

use crate::common::{concord, temp_dir};

type Store = Arc<Mutex<HashMap<String, String>>>;

/// A mock Redis server for SET and GET. Every second connection closes after executing a SET of key
/// x, without sending the response.
fn serve(stream: TcpStream, number: usize, store: &Store) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream.try_clone()?);
    let mut line = || {
        let mut line = String::new();
        reader.read_line(&mut line).map(|_| line.trim_end().to_owned())
    };

    for request_index in 0.. {
        let count: usize = line()?.trim_start_matches('*').parse().unwrap_or(0);
        let mut arguments = Vec::new();
        for _ in 0..count {
            line()?;
            arguments.push(line()?);
        }

        let mut store = store.lock().expect("no panic");
        let response = match arguments.as_slice() {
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

        let is_set_of_x = arguments.len() == 3 && arguments[1].starts_with("x-");
        if number.is_multiple_of(2) && request_index > 2 && is_set_of_x {
            return Ok(());
        }
        (&stream).write_all(response.as_bytes())?;
    }
    Ok(())
}

#[test]
fn recorded_history_holds() {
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

    let dir = temp_dir("record");
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/record.py");
    python.arg(script).args([&*address, "--seconds", "2", "--rate", "100", "--timeout", "60"]);
    // On a busy machine, a run may end before any write has lost its connection.
    let text = testkit::process::wait_for("an indeterminate write", || {
        let recorded = python.output().expect("python3 runs");
        assert!(recorded.status.success(), "{recorded:?}");
        String::from_utf8(recorded.stdout).ok().filter(|text| text.contains(r#""type": "info""#))
    });

    std::fs::write(dir.join("run.jsonl"), text).expect("a file");
    let output = concord(&dir, &["check", "run.jsonl"]);
    assert!(output.code == 0 && output.out.contains("model kv"), "{output:?}");

    // Every client reads every key after the last write.
    let output = concord(&dir, &["check", "run.jsonl", "--consistency", "convergence"]);
    assert!(output.code == 0 && !output.out.contains("one process"), "{output:?}");
    let text = std::fs::read_to_string(dir.join("run.jsonl")).expect("the file");
    let after_last_write = text.lines().rev().take_while(|line| !line.contains(r#""f": "put""#));
    let reads = after_last_write.filter(|line| line.contains(r#""type": "ok""#));
    assert!(reads.count() >= 5 * 3, "{text}");
}
