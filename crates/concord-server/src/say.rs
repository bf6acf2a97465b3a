//! Terminal output that never panics, and never blocks a server.
//!
//! | macro | destination | on a write error |
//! |---|---|---|
//! | `say!` | standard output: results | exits with code 2; a closed pipe is ignored |
//! | `note!` | standard output: server status | continues |
//! | `log!` | standard error | continues |
//!
//! A full disk or a closed pipe must not stop a node, and a stalled reader must not delay it. So a
//! server queues its lines for one thread per stream, and drops them when the queue is full. The
//! next line that is written reports how many were dropped.

use std::fmt;
use std::io::{ErrorKind, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use crate::terminal::{HAS_COLOURS, escaped};

/// The capacity of a queue, in lines.
const LINES_MAX: usize = 1_024;
/// How long an exiting server waits for its last lines to be written.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

static NOTES: Output = Output::new();
static LOG: Output = Output::new();

/// One output stream of a server.
struct Output {
    /// Lines that could not be written.
    lost: AtomicU64,
    /// Queued lines.
    queued: AtomicU64,
    /// The queue of the writer thread, if this is a server.
    lines: OnceLock<SyncSender<String>>,
}

impl Output {
    const fn new() -> Self {
        Self { lost: AtomicU64::new(0), queued: AtomicU64::new(0), lines: OnceLock::new() }
    }

    fn begin(&'static self, mut out: impl Write + Send + 'static) {
        let (sender, lines): (_, Receiver<String>) = sync_channel(LINES_MAX);
        let thread = std::thread::Builder::new().name("lines".into());
        let spawned = thread.spawn(move || {
            for line in lines {
                write_or_count(&mut out, &self.lost, format_args!("{line}"));
                self.queued.fetch_sub(1, Ordering::Release);
            }
        });
        if spawned.is_ok() {
            let _ = self.lines.set(sender);
        }
    }

    fn write(&self, out: impl Write, text: fmt::Arguments<'_>) {
        let Some(lines) = self.lines.get() else {
            return write_or_count(out, &self.lost, text);
        };
        self.queued.fetch_add(1, Ordering::Relaxed);
        if lines.try_send(text.to_string()).is_err() {
            self.queued.fetch_sub(1, Ordering::Relaxed);
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Starts the writer threads, after which `note!` and `log!` never block.
pub(crate) fn begin_server() {
    NOTES.begin(std::io::stdout());
    LOG.begin(std::io::stderr());
}

/// Waits briefly for the queues to drain.
pub(crate) fn end_server() {
    let begin = Instant::now();
    let is_pending = |output: &Output| output.queued.load(Ordering::Acquire) > 0;
    while begin.elapsed() < DRAIN_TIMEOUT && (is_pending(&NOTES) || is_pending(&LOG)) {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Writes a line to standard output. After a closed pipe the command continues, so that its exit
/// code is meaningful. Any other error exits with code 2.
pub fn line(text: fmt::Arguments<'_>) {
    let text = escaped(&text.to_string(), *HAS_COLOURS);
    match writeln!(std::io::stdout(), "{text}") {
        Ok(()) => {}
        Err(error) if error.kind() == ErrorKind::BrokenPipe => {}
        Err(error) => {
            log_line(format_args!("error: standard output: {error}"));
            std::process::exit(i32::from(crate::exit::BAD_INPUT));
        }
    }
}

pub(crate) fn note_line(text: fmt::Arguments<'_>) {
    NOTES.write(std::io::stdout(), text);
}

/// Writes a line to standard error.
pub fn log_line(text: fmt::Arguments<'_>) {
    LOG.write(std::io::stderr(), text);
}

/// Writes a line in one call, so that the lines of two threads do not interleave. Counts it as lost
/// on an error.
fn write_or_count(mut out: impl Write, lost: &AtomicU64, text: fmt::Arguments<'_>) {
    let text = escaped(&text.to_string(), false);
    let before = lost.swap(0, Ordering::Relaxed);
    let lines = match before {
        0 => format!("{text}\n"),
        _ => format!("warning: {before} earlier lines could not be written\n{text}\n"),
    };
    if out.write_all(lines.as_bytes()).is_err() {
        lost.fetch_add(before + 1, Ordering::Relaxed);
    }
}

/// `println!`, but without a panic.
#[macro_export]
macro_rules! say_macro {
    ($($text:tt)*) => { $crate::say::line(format_args!($($text)*)) };
}

/// `println!` for a server.
macro_rules! note {
    ($($text:tt)*) => { $crate::say::note_line(format_args!($($text)*)) };
}

/// `eprintln!`, but without a panic.
#[macro_export]
macro_rules! log_macro {
    ($($text:tt)*) => { $crate::say::log_line(format_args!($($text)*)) };
}

pub(crate) use note;
pub use {log_macro as log, say_macro as say};

#[cfg(test)]
mod tests {
    use super::*;

    /// A disk that is sometimes full.
    struct Disk {
        is_full: bool,
        text: Vec<u8>,
    }

    impl Write for &mut Disk {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            match self.is_full {
                true => Err(ErrorKind::StorageFull.into()),
                false => self.text.write(bytes),
            }
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn next_line_reports_lost_lines() {
        let mut disk = Disk { is_full: false, text: Vec::new() };
        let lost = AtomicU64::new(0);
        for (at, is_full) in [false, true, true, true, false, false].into_iter().enumerate() {
            disk.is_full = is_full;
            write_or_count(&mut disk, &lost, format_args!("line {at}"));
        }
        let text = String::from_utf8(disk.text).expect("text");
        let expected = "line 0\nwarning: 3 earlier lines could not be written\nline 4\nline 5\n";
        assert_eq!(text, expected);
    }
}
