//! A redis-server, a Concord node, and a relay that lets a test act at a chosen request.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};

use tempfile::TempDir;

use crate::common::{Client, Process, Reply, SERVER, wait_for};

pub(super) struct Site {
    pub(super) source: Client,
    pub(super) target: Client,
    pub(super) source_port: u16,
    pub(super) target_port: u16,
    _processes: [Process; 2],
    pub(super) directory: TempDir,
}

/// The exit code of a command, and both its outputs.
#[derive(Debug)]
pub(super) struct Outcome(pub(super) i32, pub(super) String);

impl Outcome {
    #[track_caller]
    pub(super) fn expect(self, code: i32, texts: &[&str]) -> String {
        assert!(self.0 == code && texts.iter().all(|text| self.1.contains(text)), "{self:#?}");
        self.1
    }
}

impl Site {
    /// `None`: redis-server is absent. `CONCORD_REDIS_SERVER` names another binary, such as Valkey's.
    pub(super) fn new(options: &[&str]) -> Option<Self> {
        let directory = tempfile::tempdir().expect("a directory");
        let binary = std::env::var("CONCORD_REDIS_SERVER").unwrap_or("redis-server".into());
        let source_port = free_port();
        let mut command = Command::new(binary);
        command.args(["--bind", "127.0.0.1", "--save", "", "--port", &source_port.to_string()]);
        command.args(options).current_dir(&directory).stdout(Stdio::null());
        let Ok(redis) = command.spawn().map(Process) else {
            println!("tool absent: redis-server: the import was not tested");
            return None;
        };
        let mut command = Command::new(SERVER);
        command.args(["serve", "--port", "0", "--data", "data"]).current_dir(&directory);
        command.stderr(Stdio::null());
        let mut node = Process(command.stdout(Stdio::piped()).spawn().expect("the binary"));
        let lines = BufReader::new(node.0.stdout.take().expect("a pipe")).lines();
        let line = lines.map_while(Result::ok).find(|line| line.contains("serves clients at"));
        let port = line.expect("a node").rsplit(':').next().map(str::parse);
        let target_port = port.expect("a port").expect("a number");
        let mut target = Client::connect(target_port).expect("a node");
        // Exact deadlines need the newest cluster version.
        wait_for("the newest cluster version", || {
            let reply = target.call(&[b"SET", b"probe", b"", b"PXAT", b"4102444800000"]);
            let info = target.run("INFO");
            let value = |name| info.text().lines().find_map(|line| line.strip_prefix(name));
            let is_newest = value("raft_rules:").expect("a version") == value("raft_rules_known:")?;
            (reply == Some(Reply::Text("OK".into())) && is_newest).then_some(())
        });
        target.run("DEL probe");
        let source = wait_for("redis-server", || Client::connect(source_port));
        let _processes = [redis, node];
        Some(Self { source, target, source_port, target_port, _processes, directory })
    }

    pub(super) fn import(&self, options: &[&str]) -> Outcome {
        self.import_from(&url(self.source_port), options)
    }

    pub(super) fn import_from(&self, url: &str, options: &[&str]) -> Outcome {
        self.import_into(self.target_port, url, options)
    }

    pub(super) fn import_into(&self, port: u16, url: &str, options: &[&str]) -> Outcome {
        let mut command = Command::new(SERVER);
        command.args(["ctl", "--server", &format!("127.0.0.1:{port}"), "import", url]);
        let output = command.args(options).current_dir(&self.directory).output().expect("a run");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        Outcome(output.status.code().expect("an exit code"), text)
    }

    pub(super) fn source_has(&mut self, command: &str) -> bool {
        self.source.run(&format!("COMMAND INFO {command}")).list()[0] != Reply::Text("(nil)".into())
    }
}

pub(super) fn url(port: u16) -> String {
    format!("redis://127.0.0.1:{port}")
}

/// A free port below the ephemeral ones. A node of a Redis Cluster also uses the one 10,000 above.
pub(super) fn free_port() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = 12_000 + (std::process::id() % 100) as u16 * 50;
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    wait_for("a free port", || {
        let port = first + NEXT.fetch_add(1, Ordering::Relaxed);
        (is_free(port) && is_free(port + 10_000)).then_some(port)
    })
}

/// What a relay does with some requests.
pub(super) enum Action {
    Forward,
    Disconnect,
    /// Sends this reply instead of forwarding them.
    Reply(String),
}

/// Starts a relay to `port`, and returns its own port. `hook` sees the requests of each read, and
/// `rewrite` replaces a text in the replies.
pub(super) fn relay(
    port: u16,
    rewrite: Option<(&'static str, &'static str)>,
    mut hook: impl FnMut(&str) -> Action + Send + 'static,
) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let own = listener.local_addr().expect("an address").port();
    std::thread::spawn(move || {
        for mut client in listener.incoming().map_while(Result::ok) {
            let mut server = TcpStream::connect(("127.0.0.1", port)).expect("a server");
            let mut back = [&server, &client].map(|it| it.try_clone().expect("a socket"));
            back.iter().for_each(|socket| socket.set_nodelay(true).expect("an option"));
            std::thread::spawn(move || {
                let mut buffer = vec![0; 1 << 16];
                while let Ok(len @ 1..) = back[0].read(&mut buffer) {
                    let text = || String::from_utf8_lossy(&buffer[..len]);
                    let changed = rewrite.map(|(old, new)| text().replace(old, new).into_bytes());
                    let _ = back[1].write_all(changed.as_deref().unwrap_or(&buffer[..len]));
                }
            });
            let mut buffer = vec![0; 1 << 16];
            while let Ok(len @ 1..) = client.read(&mut buffer) {
                let _ = match hook(&String::from_utf8_lossy(&buffer[..len])) {
                    Action::Forward => server.write_all(&buffer[..len]),
                    Action::Reply(reply) => client.write_all(reply.as_bytes()),
                    Action::Disconnect => break,
                };
            }
            let _ = [client, server].map(|socket| socket.shutdown(Shutdown::Both));
        }
    });
    own
}

/// Starts a relay that sends `commands` to `other` just before the `nth` request with this text.
pub(super) fn interfere(port: u16, (nth, text): (u32, &str), other: u16, commands: &str) -> u16 {
    let (text, commands, mut seen) = (text.to_owned(), commands.to_owned(), 0);
    relay(port, None, move |requests| {
        if requests.contains(&text) {
            seen += 1;
            if seen == nth {
                Client::connect(other).expect("a server").run(&commands);
            }
        }
        Action::Forward
    })
}
