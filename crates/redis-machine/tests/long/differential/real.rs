//! A `redis-server` process that the test starts, queries and stops.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use redis_machine::VALUE_BYTES_MAX;

use super::grammar::Call;
use super::reply::Value;

const PATIENCE: Duration = Duration::from_secs(30);

pub(super) struct Real {
    process: Child,
    stream: TcpStream,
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
        let port = std::env::var("PORT").ok().and_then(|port| port.parse().ok());
        let port: u16 = port.unwrap_or(22_000);
        let first = std::process::id() as u16 % 900;
        let is_free = |port: &u16| TcpListener::bind(("127.0.0.1", *port)).is_ok();
        // Another process may take a free port first.
        for port in (port + first..port + 1_000).filter(is_free) {
            let folder = tempfile::tempdir().unwrap();
            let mut process = Command::new("redis-server")
                .args(["--bind", "127.0.0.1", "--port", &port.to_string()])
                .args(["--save", "", "--appendonly", "no", "--loglevel", "warning"])
                .args(["--proto-max-bulk-len", &VALUE_BYTES_MAX.to_string()])
                .current_dir(&folder)
                .stdout(Stdio::null())
                .spawn()
                .unwrap();
            if let Some(stream) = connect(port, &mut process) {
                let mut real = Self { process, stream, _folder: folder };
                // The store of somebody else must not be emptied.
                let own = format!("process_id:{}\r\n", real.process.id());
                if real.info().contains(&own) {
                    return Some(real);
                }
            }
        }
        panic!("no free port");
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
            request.extend(format!("*{}\r\n", call.len()).into_bytes());
            for word in *call {
                request.extend(format!("${}\r\n", word.len()).into_bytes());
                request.extend([word, &b"\r\n"[..]].concat());
            }
        }
        self.stream.write_all(&request).unwrap();
        let (mut input, mut replies, mut part) = (Vec::new(), Vec::new(), vec![0; 1 << 16]);
        while replies.len() < calls.len() {
            let len = self.stream.read(&mut part).unwrap();
            assert!(len > 0, "redis-server closed the connection");
            input.extend_from_slice(&part[..len]);
            let mut rest = &input[..];
            replies.extend(std::iter::from_fn(|| Value::read(&mut rest)));
            input = rest.to_vec();
        }
        replies
    }
}

impl Drop for Real {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A connection to the process; `None`: it has ended.
fn connect(port: u16, process: &mut Child) -> Option<TcpStream> {
    let begin = Instant::now();
    while process.try_wait().unwrap().is_none() {
        if let Ok(stream) = TcpStream::connect(("127.0.0.1", port)) {
            stream.set_read_timeout(Some(PATIENCE)).unwrap();
            return Some(stream);
        }
        assert!(begin.elapsed() < PATIENCE, "redis-server does not listen");
        std::thread::sleep(Duration::from_millis(10));
    }
    None
}
