//! Commands that run to their end, such as `ctl`.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use tempfile::NamedTempFile;
use testkit::process::poll;

use super::{Process, SERVER, wait_for};

/// The exit code of a command, its standard output and its standard error.
#[derive(Debug)]
pub(crate) struct RunOutput {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl RunOutput {
    /// Runs a command, and fails the test if it does not exit.
    fn of(command: &mut Command) -> Self {
        let files = [(); 2].map(|()| NamedTempFile::new().expect("a file"));
        let [out, err] = files.each_ref().map(|file| file.reopen().expect("the file"));
        command.stdin(Stdio::null()).stdout(out).stderr(err);

        let mut process = Process(command.spawn().expect("the binary runs"));
        let status = wait_for(&format!("{command:?}"), || process.try_wait().expect("a state"));
        let [out, err] = files.map(|file| fs::read_to_string(file).expect("UTF-8"));
        Self { code: status.code().expect("an exit code"), out, err }
    }
}

/// The exit code of a command, and its combined standard output and error.
#[derive(Debug)]
pub(crate) struct Outcome(pub(crate) i32, pub(crate) String);

impl Outcome {
    /// Runs a command, and fails the test if it does not exit.
    pub(crate) fn of(command: &mut Command) -> Self {
        let RunOutput { code, out, err } = RunOutput::of(command);
        Self(code, out + &err)
    }

    #[track_caller]
    pub(crate) fn expect(self, code: i32, texts: &[&str]) -> String {
        assert!(self.0 == code && texts.iter().all(|text| self.1.contains(text)), "{self:#?}");
        self.1
    }
}

/// Runs a command of the server's binary in `dir`.
pub(crate) fn run_server(dir: &Path, args: &[&str]) -> RunOutput {
    RunOutput::of(Command::new(SERVER).args(args).current_dir(dir))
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
