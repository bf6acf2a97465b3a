//! The file `variants`: detects a build that has moved a variant of a stored enum.
//!
//! Bincode stores only the position of a variant, so an old record would decode as another one. Each
//! start therefore stores the variants of all enums within the record type, and the next start
//! compares them with its own. Writing a record costs nothing extra.
//!
//! The file has a line for each variant: its position, the enum's path, and its name. The path lists
//! the positions of the variants and fields that lead to the enum, so it survives any renaming.
//!
//! ```text
//! 1 /1/2/0/0 Withdraw
//! ```
//!
//! # Invariants
//!
//! - **Only a stored name at another position is rejected.** A name that is gone counts as renamed.
//! - **A rejection changes no file**, so the previous build still starts.

mod probe;

use std::collections::{HashSet, VecDeque};
use std::fmt::Write;
use std::io;

use serde::de::DeserializeOwned;

use crate::Error;
use crate::log::Dir;
use probe::Type;

const NAME: &str = "variants";

/// The variants of the enums within a record type.
pub(crate) struct Variants(Type);

impl Variants {
    pub(crate) fn of<R: DeserializeOwned>() -> Self {
        Self(Type::of::<R>())
    }

    /// Fails if a variant in the file has another position in this build.
    pub(crate) fn check(&self, dir: &dyn Dir) -> Result<(), Error> {
        let text = read(dir).map_err(Error::io(format!("read {NAME}")))?;
        let lines: Vec<Line<'_>> = text.lines().filter_map(Line::parse).collect();

        for lines in lines.chunk_by(|one, other| one.path == other.path) {
            let Some(found) = self.0.enum_at(&lines[0].path) else { continue };
            for line in lines {
                if let Some(&(_, current)) = found.variants.iter().find(|it| it.0 == line.name)
                    && current != line.position
                {
                    let variant = format!("{}::{}", found.name, line.name);
                    return Err(Error::VariantMoved { variant, stored: line.position, current });
                }
            }
        }
        Ok(())
    }

    /// Writes the file, unless it is current.
    pub(crate) fn store(&self, dir: &dyn Dir) -> io::Result<()> {
        let text = self.describe();
        if read(dir)? == text { Ok(()) } else { dir.replace(NAME, text.as_bytes()) }
    }

    /// Lists each enum once, under its shortest path.
    fn describe(&self) -> String {
        let mut text = String::new();
        let mut seen = HashSet::new();
        let mut paths = VecDeque::from([Vec::new()]);
        while let Some(path) = paths.pop_front() {
            let Some(shape) = self.0.shape_at(&path) else { continue };
            if shape.type_name.is_some_and(|name| !seen.insert(name)) {
                continue;
            }

            for (name, position) in self.0.enum_at(&path).into_iter().flat_map(|it| it.variants) {
                let steps: Vec<String> = path.iter().map(usize::to_string).collect();
                let _ = writeln!(text, "{position} /{} {name}", steps.join("/"));
            }
            paths.extend((0..shape.parts).map(|part| [&path[..], &[part]].concat()));
        }
        text
    }
}

struct Line<'a> {
    position: usize,
    path: Vec<usize>,
    name: &'a str,
}

impl<'a> Line<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (position, rest) = line.split_once(" /")?;
        let (path, name) = rest.split_once(' ')?;
        let path = path.split_terminator('/').map(|step| step.parse().ok());
        Some(Self { position: position.parse().ok()?, path: path.collect::<Option<_>>()?, name })
    }
}

/// A missing file is empty, as in a directory of a release before 0.2.0.
fn read(dir: &dyn Dir) -> io::Result<String> {
    match dir.read(NAME) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        bytes => Ok(String::from_utf8_lossy(&bytes?).into_owned()),
    }
}

#[cfg(test)]
mod tests;
