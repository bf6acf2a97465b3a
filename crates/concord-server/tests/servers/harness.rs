//! Ports, processes, certificates and waiting, for all tests of this binary.

mod client;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;
use testkit::process::poll;

pub(crate) use client::{request, send, wait_for_reply};
pub(crate) use testkit::process::{Process, TIMEOUT, expect, wait_for};
pub(crate) use testkit::resp::{Client, Reply};

/// The binary under test. CI substitutes the release binary.
pub(crate) const SERVER: &str = match option_env!("TEST_CONCORD_SERVER") {
    Some(path) => path,
    None => env!("CARGO_BIN_EXE_concord-server"),
};

/// Reserves a client port until this process exits, and with it the ports at these offsets:
///
/// | offset | use |
/// |---|---|
/// | 1 | an explicit peer port |
/// | 2 | HTTP |
/// | 1,000 | the default peer port |
/// | 10,000 | the bus of a Redis Cluster |
///
/// All are below 20,000, where those of the other crates' tests begin, and so are not ephemeral.
pub(crate) fn reserve_port() -> u16 {
    let candidates: Vec<u16> = (8_200..9_000).step_by(4).collect();
    testkit::process::reserve_port(&candidates, &[0, 1, 2, 1_000, 10_000])
}

/// The exit code of a command, and its combined standard output and error.
#[derive(Debug)]
pub(crate) struct Outcome(pub(crate) i32, pub(crate) String);

impl Outcome {
    /// Runs a command, and fails the test if it does not exit.
    pub(crate) fn of(command: &mut Command) -> Self {
        let log = tempfile::NamedTempFile::new().expect("a file");
        let mut process = Process::start(command, log.path());
        let status = wait_for(&format!("{command:?}"), || process.0.try_wait().expect("a state"));
        Self(status.code().expect("an exit code"), fs::read_to_string(&log).expect("UTF-8"))
    }

    #[track_caller]
    pub(crate) fn expect(self, code: i32, texts: &[&str]) -> String {
        assert!(self.0 == code && texts.iter().all(|text| self.1.contains(text)), "{self:#?}");
        self.1
    }
}

pub(crate) fn run(args: &[&str]) -> Outcome {
    Outcome::of(Command::new(SERVER).args(args))
}

pub(crate) fn ctl(port: u16, args: &[&str]) -> Outcome {
    run(&[&["ctl", "--server", &format!("127.0.0.1:{port}")], args].concat())
}

/// Repeats a `ctl` command until it exits with this code, and returns that output.
#[track_caller]
pub(crate) fn ctl_until(code: i32, port: u16, args: &[&str]) -> String {
    poll(|| match ctl(port, args) {
        Outcome(found, text) if found == code => Ok(text),
        other => Err(format!("ctl {args:?}: {other:#?}")),
    })
}

/// A directory for data and logs, and the client ports of up to three nodes.
pub(crate) struct Site {
    root: TempDir,
    pub(crate) ports: [u16; 3],
}

impl Site {
    pub(crate) fn new() -> Self {
        let root = tempfile::tempdir().expect("a directory");
        Self { root, ports: [(); 3].map(|()| reserve_port()) }
    }

    pub(crate) fn path(&self) -> &Path {
        self.root.path()
    }

    pub(crate) fn data(&self, node: usize) -> PathBuf {
        self.path().join(node.to_string())
    }

    /// Runs `serve` in this directory. The options or variables must make it listen at `port`.
    pub(crate) fn serve(
        &self,
        name: &str,
        port: u16,
        options: &[&str],
        variables: &[(&str, &str)],
    ) -> Node {
        let (mut command, log) = (Command::new(SERVER), self.path().join(format!("{name}.txt")));
        command.arg("serve").args(options).envs(variables.iter().copied()).current_dir(self.path());
        Node { process: Process::start(&mut command, &log), port, log }
    }

    /// Starts a cluster of one node, at the first port.
    pub(crate) fn single(&self, options: &[&str]) -> Node {
        let own = ["--data", "1", "--port", &self.ports[0].to_string()];
        self.serve("1", self.ports[0], &[&own, options].concat(), &[])
    }

    /// Starts one of the members 1, 2 and 3, which have these ports.
    pub(crate) fn member(&self, node: usize, ports: [u16; 3], options: &[&str]) -> Node {
        let (id, port, data) = (node.to_string(), ports[node - 1], self.data(node));
        let members = [1, 2, 3].map(|id| format!("--member={id}=127.0.0.1:{}", ports[id - 1]));
        let (data, http) = (data.to_str().expect("UTF-8"), (port + 2).to_string());
        let own = ["--node", &id, "--data", data, "--metrics-port", &http];
        let options = [&own, &members.each_ref().map(String::as_str)[..], options].concat();
        self.serve(&id, port, &options, &[])
    }
}

/// A server that is killed when it is dropped. A failing test prints its log.
pub(crate) struct Node {
    process: Process,
    port: u16,
    log: PathBuf,
}

impl Node {
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).expect("a log")
    }

    pub(crate) fn is_running(&mut self) -> bool {
        self.process.0.try_wait().expect("a state").is_none()
    }

    pub(crate) fn request(&self, command: &str) -> String {
        request(self.port, command)
    }

    /// The HTTP response, or an empty string after an error.
    pub(crate) fn probe(&self, path: &str) -> String {
        let stream = send(self.port + 2, &format!("GET {path} HTTP/1.1\r\n"));
        stream.and_then(|stream| io::read_to_string(stream).ok()).unwrap_or_default()
    }

    /// Polls until `source` contains the text.
    #[track_caller]
    pub(crate) fn wait(&self, text: &str, source: impl Fn(&Self) -> String) {
        expect(&[text], || source(self));
    }

    #[track_caller]
    pub(crate) fn wait_until_ready(&self) {
        self.wait("200 OK", |node| node.probe("/ready"));
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(&self.log).unwrap_or_default();
            eprintln!("{}:\n{log}", self.log.display());
        }
    }
}

/// Writes `ca.crt`, and `tls.crt` and `tls.key` for these names.
pub(crate) fn write_certificates(directory: &Path, names: &[String]) {
    let mut params = CertificateParams::new(Vec::new()).expect("names");
    params.distinguished_name.push(DnType::CommonName, "test CA");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().expect("a key");
    let authority = CertifiedIssuer::self_signed(params, key).expect("an authority");

    let key = KeyPair::generate().expect("a key");
    let params = CertificateParams::new(names).expect("names");
    let certificate = params.signed_by(&key, &authority).expect("a signature");

    for (name, text) in [
        ("ca.crt", authority.pem()),
        ("tls.crt", certificate.pem()),
        ("tls.key", key.serialize_pem()),
    ] {
        fs::write(directory.join(name), text).expect("a file");
    }
}
