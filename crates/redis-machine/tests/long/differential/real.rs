//! A `redis-server` process that the test starts, queries and stops.

use std::io::Write;
use std::process::{Command, Stdio};

use redis_machine::VALUE_BYTES_MAX;
use testkit::process::{Process, reserve_port, wait_for};
use testkit::resp::{Client, encode};

use super::grammar::Call;
use super::reply::Value;

pub(super) struct Real {
    process: Process,
    client: Client,
    _folder: tempfile::TempDir,
}

impl Real {
    /// `None`: the program is absent, and a line for the gate says so. Other versions have other replies.
    pub(super) fn start() -> Option<Self> {
        let version = Command::new("redis-server").arg("--version").stdin(Stdio::null()).output();
        let absent = match version {
            Ok(ran) if ran.stdout.starts_with(b"Redis server v=7.0.") => None,
            Ok(_) => Some("the program of this name is not Redis 7.0"),
            Err(_) => Some("not installed"),
        };
        if let Some(why) = absent {
            println!("redis-server absent: {why}, so no reply was compared with a real one");
            return None;
        }

        // `PORT=21000` says where the ports begin.
        let first = std::env::var("PORT").ok().and_then(|port| port.parse().ok());
        let first: u16 = first.unwrap_or(30_000);
        let port = reserve_port(&(first..first + 1_000).collect::<Vec<_>>(), &[0]);

        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("redis-server");
        command
            .args(["--bind", "127.0.0.1", "--port", &port.to_string()])
            .args(["--save", "", "--appendonly", "no", "--loglevel", "warning"])
            .args(["--proto-max-bulk-len", &VALUE_BYTES_MAX.to_string()])
            .current_dir(&folder);
        let process = Process::start(&mut command, &folder.path().join("log"));
        let client = wait_for("redis-server to listen", || Client::connect(port));
        let mut real = Self { process, client, _folder: folder };

        // The store of somebody else must not be emptied.
        let own = format!("process_id:{}\r\n", real.process.id());
        assert!(real.info().contains(&own), "another server has taken port {port}");
        Some(real)
    }

    pub(super) fn version(&mut self) -> String {
        let info = self.info();
        let version = info.lines().find_map(|line| line.strip_prefix("redis_version:"));
        version.unwrap_or("of unknown version").to_owned()
    }

    /// The replies to calls on an empty store.
    pub(super) fn execute<'a>(
        &mut self,
        calls: impl IntoIterator<Item = &'a Call>,
        protocol: u8,
    ) -> Vec<Value> {
        let words = |line: &str| line.split(' ').map(|word| word.as_bytes().to_vec()).collect();
        let first: [Call; 3] =
            [words("RESET"), words("FLUSHALL"), words(&format!("HELLO {protocol}"))];
        let mut asked: Vec<&Call> = first.iter().collect();
        for call in calls {
            asked.push(call);
        }
        let mut replies = self.ask(&asked);
        replies.drain(..first.len());
        replies
    }

    fn info(&mut self) -> String {
        let reply = self.ask(&[&vec![b"INFO".to_vec(), b"server".to_vec()]]);
        String::from_utf8(reply[0].text.clone()).unwrap()
    }

    pub(super) fn ask(&mut self, calls: &[&Call]) -> Vec<Value> {
        let mut request = Vec::new();
        for call in calls {
            encode(call, &mut request);
        }
        self.client.0.get_mut().write_all(&request).unwrap();

        let receive = |_| self.client.receive().expect("a reply of redis-server").into();
        calls.iter().map(receive).collect()
    }
}
