//! HTML report of `concord plan`, with charts that compare the candidates.

mod html;

use std::path::Path;

use super::object::Object;
use crate::exit::BadInput;
use crate::report_file::ReportFile;

/// The report file.
pub(super) struct Page(ReportFile);

impl Page {
    /// Checks before any computation that the file can be written, without changing it.
    pub(super) fn prepare(path: &Path, plan: Option<&Path>) -> Result<Self, BadInput> {
        ReportFile::prepare(path, plan).map(Self)
    }

    /// Writes the report: a title, a description of the plan, and the results of each candidate.
    pub(super) fn write(
        &self,
        title: &str,
        about: &str,
        candidates: &[Object<'_>],
    ) -> Result<(), BadInput> {
        let page = html::html(title, about, candidates).map_err(BadInput::new)?;
        self.0.write(&page)
    }
}
