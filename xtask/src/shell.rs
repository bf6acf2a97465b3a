//! Subprocess helpers, with output capture and timeouts.

use std::env;
use std::ffi::OsStr;
use std::io::{self, BufRead, BufReader, PipeReader, Read};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// The exit status, combined standard output and error, and duration of a process.
#[derive(Debug)]
pub(crate) struct Run {
    /// `None` on timeout: the process was killed, or a child of it still holds its output open.
    pub(crate) status: Option<ExitStatus>,
    pub(crate) output: String,
    pub(crate) elapsed: Duration,
}

/// The scheduling priority of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Priority {
    Normal,
    /// For work beside tests that have timeouts. It has an effect only on Unix.
    Low,
}

impl Run {
    pub(crate) fn succeeded(&self) -> bool {
        self.status.is_some_and(|status| status.success())
    }

    /// The output, if the command `line` succeeded. The error shows the end of the output.
    pub(crate) fn checked(self, line: &str) -> Result<String, String> {
        if self.succeeded() {
            Ok(self.output)
        } else {
            Err(format!("`{line}` failed:\n{}", tail(&self.output, 150)))
        }
    }
}

/// Returns a command for the Cargo binary that runs this task.
pub(crate) fn cargo() -> Command {
    cargo_at(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// Returns a Cargo command without the environment variables of xtask's own package.
pub(crate) fn cargo_at(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    // Its output is parsed, so the user's choice of colours must not apply.
    command.env_remove("CARGO_TERM_COLOR");

    let ours = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(ours) {
            command.env_remove(name);
        }
    }
    command
}

/// Formats the command as a shell command line.
pub(crate) fn line(command: &Command) -> String {
    let mut words: Vec<String> = command
        .get_envs()
        .filter_map(|(name, value)| {
            let value = value?.to_string_lossy();
            let quote = if value.contains(' ') { "\"" } else { "" };
            Some(format!("{}={quote}{value}{quote}", name.to_string_lossy()))
        })
        .collect();
    let program = Path::new(command.get_program());
    let name = program.file_name().unwrap_or(program.as_os_str());
    words.push(name.to_string_lossy().into_owned());
    words.extend(command.get_args().map(|word| word.to_string_lossy().into_owned()));
    words.join(" ")
}

/// Runs `command` until it exits or `limit` passes. A nonzero exit status is not an error.
pub(crate) fn run(command: Command, limit: Option<Duration>) -> Result<Run, String> {
    run_at(Priority::Normal, command, limit)
}

/// As [`run`], at this priority.
pub(crate) fn run_at(
    priority: Priority,
    mut command: Command,
    limit: Option<Duration>,
) -> Result<Run, String> {
    let failed = |error: io::Error| format!("cannot open a pipe: {error}");
    let (reader, writer) = io::pipe().map_err(failed)?;
    command.stdout(writer.try_clone().map_err(failed)?).stderr(writer);
    finish(priority, command, reader, limit)
}

/// As [`run`], but keeps standard output only.
pub(crate) fn run_quietly(mut command: Command, limit: Option<Duration>) -> Result<Run, String> {
    let failed = |error: io::Error| format!("cannot open a pipe: {error}");
    let (reader, writer) = io::pipe().map_err(failed)?;
    command.stdout(writer).stderr(Stdio::null());
    finish(Priority::Normal, command, reader, limit)
}

fn finish(
    priority: Priority,
    mut command: Command,
    mut reader: PipeReader,
    limit: Option<Duration>,
) -> Result<Run, String> {
    let line = line(&command);
    let failed = |error: io::Error| format!("cannot run `{line}`: {error}");
    let start = Instant::now();
    let mut child = command.spawn().map_err(failed)?;
    // `command` owns the write ends. Without dropping it, the pipe would never reach EOF.
    drop(command);
    if priority == Priority::Low {
        lower_priority(&child);
    }

    let output = thread::spawn(move || {
        let mut bytes = Vec::new();
        reader.read_to_end(&mut bytes).map(|_| bytes)
    });
    let status = match limit {
        None => Some(child.wait().map_err(failed)?),
        Some(limit) => wait(&mut child, &output, start + limit).map_err(failed)?,
    };

    // A killed process may leave children that hold the pipe open, so do not wait for its output.
    let bytes = match status {
        Some(_) => output.join().ok().and_then(Result::ok).unwrap_or_default(),
        None => Vec::new(),
    };
    Ok(Run {
        status,
        output: String::from_utf8_lossy(&bytes).into_owned(),
        elapsed: start.elapsed(),
    })
}

/// The programs that the child starts from now on inherit its priority.
#[cfg(unix)]
fn lower_priority(child: &Child) {
    use rustix::process::{Pid, setpriority_process};

    // This fails only if the child has exited, or has an even lower priority.
    let _ = setpriority_process(Some(Pid::from_child(child)), 19);
}

#[cfg(not(unix))]
fn lower_priority(_: &Child) {}

/// Waits until the child has exited and `reader` has reached the end of its output.
fn wait<T>(
    child: &mut Child,
    reader: &JoinHandle<T>,
    deadline: Instant,
) -> io::Result<Option<ExitStatus>> {
    loop {
        if let Some(status) = child.try_wait()?
            && reader.is_finished()
        {
            return Ok(Some(status));
        }
        if Instant::now() > deadline {
            child.kill()?;
            child.wait()?;
            return Ok(None);
        }
        thread::sleep(Duration::from_millis(10));
    }
}

/// Runs `command`, which must succeed. The error shows the command and the end of its output.
pub(crate) fn check(command: Command) -> Result<String, String> {
    check_at(Priority::Normal, command)
}

/// As [`check`], at this priority.
pub(crate) fn check_at(priority: Priority, command: Command) -> Result<String, String> {
    let line = line(&command);
    run_at(priority, command, None)?.checked(&line)
}

/// Runs `command` with inherited output, and returns whether it succeeded.
pub(crate) fn show(mut command: Command) -> Result<bool, String> {
    let line = line(&command);
    eprintln!("$ {line}");
    let status = command.status().map_err(|error| format!("cannot run `{line}`: {error}"))?;
    Ok(status.success())
}

/// Runs `command` and captures its standard output. Standard error is inherited.
pub(crate) fn stdout(mut command: Command) -> Result<(ExitStatus, String), String> {
    let line = line(&command);
    let output = command
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| format!("cannot run `{line}`: {error}"))?;
    Ok((output.status, String::from_utf8_lossy(&output.stdout).into_owned()))
}

/// Runs `command`, and passes on each line of its standard output as it arrives. If `handle` fails,
/// the command's pipe is closed. A broken pipe is no error: the command decides how it ends.
pub(crate) fn for_each_line(
    mut command: Command,
    mut handle: impl FnMut(&str) -> io::Result<()>,
) -> Result<ExitStatus, String> {
    let line = line(&command);
    let failed = |error: io::Error| format!("cannot run `{line}`: {error}");
    let mut child = command.stdout(Stdio::piped()).spawn().map_err(failed)?;

    let read = child.stdout.take().map_or(Ok(()), |output| {
        BufReader::new(output).lines().try_for_each(|line| handle(&line?))
    });
    let status = child.wait();
    ignore_broken_pipe(read)
        .map_err(|error| format!("cannot forward the output of `{line}`: {error}"))?;
    status.map_err(failed)
}

/// A reader such as `head` may leave before the output ends.
pub(crate) fn ignore_broken_pipe(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => other,
    }
}

/// Whether `command` starts and succeeds. Used to detect installed tools.
pub(crate) fn succeeds(command: Command) -> bool {
    run(command, None).is_ok_and(|run| run.succeeded())
}

/// Returns the last `lines_max` lines of `text`, preceded by any earlier lines that name a failed
/// test.
pub(crate) fn tail(text: &str, lines_max: usize) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let skipped = lines.len().saturating_sub(lines_max);
    let mut tail = lines[skipped..].join("\n");
    if skipped > 0 {
        let failed = lines[..skipped].iter().filter(|line| line.ends_with(" ... FAILED"));
        let failed: String = failed.take(lines_max).flat_map(|line| [line, "\n"]).collect();
        tail.insert_str(0, &format!("{failed}({skipped} lines omitted)\n"));
    }
    tail
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tail_reports_omitted_line_count() {
        assert_eq!(tail("a\nb\nc", 3), "a\nb\nc");
        assert_eq!(tail("a\nb\nc", 1), "(2 lines omitted)\nc");
    }

    #[test]
    fn tail_keeps_names_of_failed_tests() {
        let output = "test a ... FAILED\ntest b ... ok\nend";
        assert_eq!(tail(output, 1), "test a ... FAILED\n(2 lines omitted)\nend");
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn descendants_inherit_low_priority() {
        // The priority changes after the start, so the script waits for that.
        let mut command = Command::new("sh");
        command.args(["-c", "until [ $(nice) = 19 ]; do sleep 0.01; done"]);
        assert!(run_at(Priority::Low, command, Some(Duration::from_secs(30))).unwrap().succeeded());
    }

    #[test]
    fn missing_program_error_includes_its_name() {
        let error = run(Command::new("no-such-program"), None).unwrap_err();
        assert!(error.contains("no-such-program"), "{error}");
    }

    #[test]
    fn run_captures_output_and_enforces_timeout() {
        let mut command = Command::new("rustc");
        command.arg("--version");
        let completed = run(command, None).unwrap();
        assert!(completed.succeeded() && completed.output.starts_with("rustc "));

        let mut command = Command::new("rustc");
        // rustc blocks reading source code from standard input, which stays open.
        command.arg("-").stdin(Stdio::piped());
        let limit = Duration::from_millis(50);
        assert!(run(command, Some(limit)).unwrap().status.is_none());
    }

    #[cfg(unix)]
    #[test]
    fn timeout_covers_orphan_that_holds_output_open() {
        // The orphan blocks until `_input` is dropped.
        let (stdin, _input) = io::pipe().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "exec 3<&0; cat <&3 &"]).stdin(stdin);
        assert!(run(command, Some(Duration::from_millis(200))).unwrap().status.is_none());
    }
}
