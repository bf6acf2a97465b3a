//! The result of a CI step: failures, missing tools and notes.

/// The result of a step.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// Each fails the step.
    pub(crate) failures: Vec<String>,
    /// Tools that are not installed, and what was done instead.
    pub(crate) absent: Vec<String>,
    /// The work done, in a few words.
    pub(crate) notes: Vec<String>,
    /// Whether the step could not run at all, because a tool is missing.
    pub(crate) idle: bool,
}

impl Findings {
    /// Runs one part of a step: an error is a failure.
    pub(crate) fn expect(&mut self, outcome: Result<impl Sized, String>) {
        if let Err(failure) = outcome {
            self.failures.push(failure);
        }
    }

    pub(crate) fn note(&mut self, note: impl Into<String>) {
        self.notes.push(note.into());
    }

    pub(crate) const fn verdict(&self) -> &'static str {
        match (self.failures.is_empty(), self.idle) {
            (false, _) => "FAIL",
            (true, true) => "NOT RUN",
            (true, false) => "PASS",
        }
    }

    pub(crate) fn remarks(&self) -> String {
        let mut remarks = Vec::new();
        if !self.failures.is_empty() {
            remarks.push(format!("{} found", self.failures.len()));
        }
        remarks.extend(self.absent.iter().map(|absent| format!("ABSENT: {absent}")));
        remarks.extend(self.notes.iter().cloned());
        remarks.join("; ")
    }
}

impl From<Result<Self, String>> for Findings {
    fn from(outcome: Result<Self, String>) -> Self {
        outcome.unwrap_or_else(|failure| Self { failures: vec![failure], ..Self::default() })
    }
}
