//! A node's diagnostic log: one line per event, on standard error.
//!
//! ```text
//! 2026-12-21T08:01:02.345Z node 1 term 4 info: node 2 leads
//! ```
//!
//! Timestamps are in UTC, so the logs of all nodes can be merged by sorting. `docs/operate.md`
//! explains the messages.

use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use crate::say::log;

/// The log level.
#[derive(clap::ValueEnum, Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Level {
    /// The node exits, or its service is degraded.
    Error,
    /// An operator should investigate.
    Warning,
    /// Changes of the leader, the membership, links, the disk and the clock.
    #[default]
    Info,
}

impl Level {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Info => "info",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Journal {
    node: u32,
    level: Level,
    term: AtomicU64,
}

impl Journal {
    pub(crate) const fn new(node: u32, level: Level) -> Self {
        Self { node, level, term: AtomicU64::new(0) }
    }

    /// Sets the term for subsequent lines.
    pub(crate) fn set_term(&self, term: u64) {
        self.term.store(term, Ordering::Relaxed);
    }

    pub(crate) fn info(&self, text: impl Display) {
        self.write(Level::Info, &text);
    }

    pub(crate) fn warn(&self, text: impl Display) {
        self.write(Level::Warning, &text);
    }

    pub(crate) fn error(&self, text: impl Display) {
        self.write(Level::Error, &text);
    }

    pub(crate) fn write(&self, level: Level, text: &dyn Display) {
        if level <= self.level {
            let (node, term) = (self.node, self.term.load(Ordering::Relaxed));
            let time = humantime::format_rfc3339_millis(SystemTime::now());
            let name = level.name();
            log!("{time} node {node} term {term} {name}: {text}");
        }
    }
}
