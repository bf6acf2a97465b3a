//! A `redis-server` process that the test starts, queries and stops.

use std::io::Write;
use std::process::{Command, Stdio};

use redis_machine::VALUE_BYTES_MAX;
use testkit::process::{Process, reserve_port, wait_for};
use testkit::resp::{Client, encode};

use super::grammar::Call;
use super::reply::Value;

pub(super) struct RedisServer {
    process: Process,
    client: Client,
    _dir: tempfile::TempDir,
}

impl RedisServer {
    /// Starts the server. If Redis 7.0 is not installed, prints a line for CI and returns `None`.
    /// Other versions reply differently.
    pub(super) fn start() -> Option<Self> {
        let version = Command::new("redis-server").arg("--version").stdin(Stdio::null()).output();
        let absent = match version {
            Ok(output) if output.stdout.starts_with(b"Redis server v=7.0.") => None,
            Ok(_) => Some("the program of this name is not Redis 7.0"),
            Err(_) => Some("not installed"),
        };
        if let Some(reason) = absent {
            println!("redis-server absent: {reason}, so no reply was compared with a real one");
            return None;
        }

        // `PORT=21000` sets the first port to try.
        let first = std::env::var("PORT").ok().and_then(|port| port.parse().ok());
        let first: u16 = first.unwrap_or(30_000);
        let port = reserve_port(&(first..first + 1_000).collect::<Vec<_>>(), &[0]);

        let dir = tempfile::tempdir().unwrap();
        let mut command = Command::new("redis-server");
        command
            .args(["--bind", "127.0.0.1", "--port", &port.to_string()])
            .args(["--save", "", "--appendonly", "no", "--loglevel", "warning"])
            .args(["--proto-max-bulk-len", &VALUE_BYTES_MAX.to_string()])
            .current_dir(&dir);
        let process = Process::start(&mut command, &dir.path().join("log"));
        let client = wait_for("redis-server to listen", || Client::connect(port));
        let mut real = Self { process, client, _dir: dir };

        // Verify that this is our own process, so that the test never flushes another server.
        let own = format!("process_id:{}\r\n", real.process.id());
        assert!(real.info().contains(&own), "another server has taken port {port}");
        Some(real)
    }

    pub(super) fn version(&mut self) -> String {
        let info = self.info();
        let version = info.lines().find_map(|line| line.strip_prefix("redis_version:"));
        version.unwrap_or("of unknown version").to_owned()
    }

    /// Flushes the server, executes the calls, and returns their replies.
    pub(super) fn execute<'a>(
        &mut self,
        calls: impl IntoIterator<Item = &'a Call>,
        protocol: u8,
    ) -> Vec<Value> {
        let split = |line: &str| line.split(' ').map(|word| word.as_bytes().to_vec()).collect();
        let first: [Call; 3] =
            [split("RESET"), split("FLUSHALL"), split(&format!("HELLO {protocol}"))];
        let mut requests: Vec<&Call> = first.iter().collect();
        for call in calls {
            requests.push(call);
        }
        let mut replies = self.query(&requests);
        replies.drain(..first.len());
        replies
    }

    fn info(&mut self) -> String {
        let reply = self.query(&[&vec![b"INFO".to_vec(), b"server".to_vec()]]);
        String::from_utf8(reply[0].text.clone()).unwrap()
    }

    pub(super) fn query(&mut self, calls: &[&Call]) -> Vec<Value> {
        let mut request = Vec::new();
        for call in calls {
            encode(call, &mut request);
        }
        self.client.0.get_mut().write_all(&request).unwrap();

        let receive = |_| self.client.receive().expect("redis-server should reply").into();
        calls.iter().map(receive).collect()
    }
}
