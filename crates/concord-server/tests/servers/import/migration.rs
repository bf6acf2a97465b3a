//! A redis-server, a Concord node, and a relay that lets a test act at a chosen request.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Command, Stdio};

use crate::harness::{Client, Node, Outcome, Process, Reply, SERVER, Site, wait_for};

pub(crate) struct Migration {
    pub(crate) source: Client,
    pub(super) target: Client,
    pub(super) source_port: u16,
    pub(super) target_port: u16,
    _processes: (Process, Node),
    pub(super) site: Site,
}

impl Migration {
    /// Returns `None` if redis-server is not installed. `CONCORD_REDIS_SERVER` selects another
    /// binary, such as Valkey's.
    pub(crate) fn new(options: &[&str]) -> Option<Self> {
        let site = Site::new();
        let binary = std::env::var("CONCORD_REDIS_SERVER").unwrap_or("redis-server".into());
        let [target_port, source_port, _] = site.ports;
        let mut command = Command::new(binary);
        command.args(["--bind", "127.0.0.1", "--save", "", "--port", &source_port.to_string()]);
        command.args(options).current_dir(site.path()).stdout(Stdio::null());
        let Ok(redis) = command.spawn().map(Process) else {
            println!("tool absent: redis-server: the import was not tested");
            return None;
        };

        // Under a limit, the import would scan the source once more.
        let node = site.single(&["--memory-max", "0"]);
        let mut target = wait_for("a node", || Client::connect(target_port));
        // Exact deadlines need the newest cluster version.
        wait_for("the newest cluster version", || {
            let reply = target.call(&[b"SET", b"probe", b"", b"PXAT", b"4102444800000"]);
            let info = target.call(&[b"INFO"]).filter(|it| matches!(it, Reply::Text(_)))?;
            let value = |name| info.text().lines().find_map(|line| line.strip_prefix(name));
            let is_newest = value("raft_rules:").expect("a version") == value("raft_rules_known:")?;
            (reply == Some(Reply::Text("OK".into())) && is_newest).then_some(())
        });
        target.run("DEL probe");

        let source = wait_for("redis-server", || Client::connect(source_port));
        let _processes = (redis, node);
        Some(Self { source, target, source_port, target_port, _processes, site })
    }

    pub(super) fn import(&self, options: &[&str]) -> Outcome {
        self.import_from(&url(self.source_port), options)
    }

    pub(crate) fn import_from(&self, url: &str, options: &[&str]) -> Outcome {
        self.import_into(self.target_port, url, options)
    }

    pub(super) fn import_into(&self, port: u16, url: &str, options: &[&str]) -> Outcome {
        let mut command = Command::new(SERVER);
        command.args(["ctl", "--server", &format!("127.0.0.1:{port}"), "import", url]);
        Outcome::of(command.args(options).current_dir(self.site.path()))
    }

    pub(super) fn source_has(&mut self, command: &str) -> bool {
        self.source.run(&format!("COMMAND INFO {command}")).list()[0] != Reply::Text("(nil)".into())
    }
}

pub(super) fn url(port: u16) -> String {
    format!("redis://127.0.0.1:{port}")
}

/// A relay's handling of a request.
pub(super) enum Action {
    Forward,
    Disconnect,
    /// Sends this reply instead of forwarding the request.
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
