//! One node of a key-value store that may be larger than memory, with commands on standard input.
//!
//! ```console
//! $ cargo run -p service-examples --example store -- 1 data1 127.0.0.1:21501 1=127.0.0.1:21501
//! started
//! put colour red
//! ok
//! ```
//!
//! Start a second node with `2 data2 127.0.0.1:21502 1=127.0.0.1:21501`, and enter
//! `add 2 127.0.0.1:21502` at the first. With `--import`, a new cluster begins from the database
//! in `DIRECTORY/state`. On other addresses than loopback, set `STORE_SECRET` for every node.
//!
//! A copy needs redb 5.0.1. redb 3 can be unreadable after a power loss.

mod store;

use std::io::Write;
use std::process::ExitCode;
use std::{env, io, thread};

use service::{Config, DiskError, Node, OnDisk};
use store::{Command, Store};

const USAGE: &str = "usage: store ID DIRECTORY ADDRESS ID=ADDRESS[,ID=ADDRESS...] [--import]";
const COMMANDS: &str = "the commands are: put KEY VALUE, get KEY, delete KEY, len, \
    fill FIRST COUNT BYTES, add ID ADDRESS, remove ID, status";
const FILL_THREADS: u64 = 32;
const FILL_BYTES_MAX: usize = 1 << 20;

type StoreNode = Node<OnDisk<Store>>;

fn main() -> ExitCode {
    let result = run().inspect_err(|error| _ = writeln!(io::stderr(), "{error}"));
    ExitCode::from(u8::from(result.is_err()))
}

/// Serves until standard input is closed, or the node fails.
fn run() -> Result<(), DiskError> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    if arguments.is_empty() {
        println!("{USAGE}\n{COMMANDS}");
        return Ok(());
    }

    let [id, directory, address, members, ref flags @ ..] = arguments[..] else {
        return Err(USAGE.into());
    };
    let members = members.split(',').map(|member| {
        let (id, address) = member.split_once('=')?;
        Some((id.parse().ok()?, address))
    });
    let mut config = Config::new("store", id.parse().map_err(|_| USAGE)?, address, directory)
        .initial_members(members.collect::<Option<Vec<_>>>().ok_or(USAGE)?);
    if let Ok(secret) = env::var("STORE_SECRET") {
        config = config.secret(secret);
    }
    let node = StoreNode::start(match flags {
        [] => config,
        ["--import"] => config.import(),
        _ => return Err(USAGE.into()),
    })?;

    // `println!` would panic if the output is closed, but the other members need this node.
    _ = writeln!(io::stdout(), "started");
    let handle = node.clone();
    thread::spawn(move || {
        for line in io::stdin().lines().map_while(Result::ok) {
            let response = execute(&handle, &line);
            _ = writeln!(
                io::stdout(),
                "{}",
                response.unwrap_or_else(|error| format!("error: {error}"))
            );
        }
        handle.shutdown_blocking()
    });
    Ok(node.stopped_blocking()?)
}

fn execute(node: &StoreNode, line: &str) -> Result<String, DiskError> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["get", key] => {
            let key = key.to_owned();
            let value = node.read_blocking(move |store| store.get(&key))??;
            return Ok(value.unwrap_or("none".into()));
        }
        ["len"] => return Ok(node.read_blocking(Store::len)??.to_string()),
        ["status"] => return Ok(serde_json::to_string(&node.status())?),
        ["put", key, value] => _ = node.write_blocking(Command::Put(key.into(), value.into()))?,
        ["delete", key] => _ = node.write_blocking(Command::Delete(key.into()))?,
        ["fill", first, count, bytes] => {
            fill(node, first.parse()?, count.parse()?, bytes.parse()?)?
        }
        ["add", id, address] => node.add_blocking(id.parse()?, address)?,
        ["remove", id] => node.remove_blocking(id.parse()?)?,
        _ => return Err(COMMANDS.into()),
    }
    Ok("ok".into())
}

/// Writes numbered keys concurrently.
fn fill(node: &StoreNode, first: u64, count: u64, bytes: usize) -> Result<(), DiskError> {
    if bytes > FILL_BYTES_MAX {
        return Err(format!("`fill` writes values of at most {FILL_BYTES_MAX} bytes").into());
    }
    let write = |offset| -> Result<(), DiskError> {
        let keys = (first..first.saturating_add(count)).skip(offset as usize);
        for key in keys.step_by(FILL_THREADS as usize) {
            node.write_blocking(Command::Put(format!("{key:012}"), "x".repeat(bytes)))?;
        }
        Ok(())
    };
    thread::scope(|scope| {
        let writers: Vec<_> = (0..FILL_THREADS).map(|it| scope.spawn(move || write(it))).collect();
        writers.into_iter().try_for_each(|writer| writer.join().map_err(|_| "a writer panicked")?)
    })
}
