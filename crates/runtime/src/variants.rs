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

const NAME: &str = "variants";

/// Fails if a variant in the file has another position within this build's record type `R`.
pub(crate) fn check<R: DeserializeOwned>(dir: &dyn Dir) -> Result<(), Error> {
    let text = read(dir).map_err(Error::io(format!("read {NAME}")))?;
    for (stored, path, name) in text.lines().filter_map(parse_line) {
        if let Some((enum_name, current)) = probe::variant::<R>(&path, name)
            && current != stored
        {
            let variant = format!("{enum_name}::{name}");
            return Err(Error::VariantMoved { variant, stored, current });
        }
    }
    Ok(())
}

/// Writes the file, unless it is current.
pub(crate) fn store<R: DeserializeOwned>(dir: &dyn Dir) -> io::Result<()> {
    let text = describe::<R>();
    if read(dir)? == text { Ok(()) } else { dir.replace(NAME, text.as_bytes()) }
}

/// Lists each enum once, under its shortest path.
fn describe<R: DeserializeOwned>() -> String {
    let mut text = String::new();
    let mut seen = HashSet::new();
    let mut paths = VecDeque::from([Vec::new()]);
    while let Some(path) = paths.pop_front() {
        let Some(shape) = probe::shape::<R>(&path) else { continue };
        if shape.type_name.is_some_and(|name| !seen.insert(name)) {
            continue;
        }

        let steps: Vec<String> = path.iter().map(usize::to_string).collect();
        for name in shape.names.map_or(&[][..], |(_, variants)| variants) {
            let Some((_, position)) = probe::variant::<R>(&path, name) else { continue };
            let _ = writeln!(text, "{position} /{} {name}", steps.join("/"));
        }
        paths.extend((0..shape.parts).map(|part| [&path[..], &[part]].concat()));
    }
    text
}

/// The position, the path and the name of a variant.
fn parse_line(line: &str) -> Option<(usize, Vec<usize>, &str)> {
    let (position, rest) = line.split_once(" /")?;
    let (path, name) = rest.split_once(' ')?;
    let path = path.split_terminator('/').map(|step| step.parse().ok());
    Some((position.parse().ok()?, path.collect::<Option<_>>()?, name))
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
