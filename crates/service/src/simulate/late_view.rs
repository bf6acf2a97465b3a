//! View isolation check: later commits must not change an open database view.
//!
//! In production, commits happen before and between the reads of a view's parts. The check
//! therefore opens two views together, reads one immediately and the other across several commits,
//! and compares them.

use std::fs;
use std::path::Path;

use super::{Inspect, difference};
use crate::DiskError;

/// The text of the error for a view that has changed.
pub(super) const CHANGED: &str = "a view shows commits that came after it was opened";

/// How many commits pass before the first part is read.
const COMMITS_BEFORE_FIRST_PART: u32 = 2;

pub(super) struct LateView<D: Inspect> {
    view: D::View,
    /// The parts of the view that was read at once.
    expected: Vec<Vec<u8>>,
    parts: Vec<Vec<u8>>,
    commits: u32,
}

impl<D: Inspect> LateView<D> {
    pub(super) fn open(service: &D) -> Result<Self, DiskError> {
        let expected = service.view()?.collect::<Result<_, _>>()?;
        Ok(Self { view: service.view()?, expected, parts: Vec::new(), commits: 0 })
    }

    /// Reads more parts after a commit, and returns whether the view has ended. `scratch` is a
    /// directory for a database.
    pub(super) fn advance(&mut self, scratch: &Path) -> Result<bool, DiskError> {
        self.commits += 1;
        if self.commits < COMMITS_BEFORE_FIRST_PART {
            return Ok(false);
        }

        // Double the number of parts read each time, so that a large view is finished within the
        // run.
        for _ in 0..self.parts.len().max(1) {
            match self.view.next() {
                Some(part) => self.parts.push(part?),
                None => return self.compare(scratch).map(|()| true),
            }
        }
        Ok(false)
    }

    fn compare(&self, scratch: &Path) -> Result<(), DiskError> {
        if self.parts == self.expected {
            return Ok(());
        }

        // Two views of one state may order their data differently.
        let expected = contents::<D>(&self.expected, scratch)?;
        let found = contents::<D>(&self.parts, scratch)?;
        if found == expected {
            return Ok(());
        }
        Err(format!("{CHANGED}\n  {}", difference::describe(&found, &expected)).into())
    }
}

/// Loads `parts` into an empty database, and returns its contents.
fn contents<D: Inspect>(parts: &[Vec<u8>], scratch: &Path) -> Result<D::Contents, DiskError> {
    super::empty_directory(scratch);
    fs::create_dir_all(scratch)?;
    let mut service = D::open(scratch)?;
    for part in parts {
        service.load(part)?;
        service.commit(&crate::Commit::default())?;
    }
    service.contents()
}
