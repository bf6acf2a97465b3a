//! Discovery of the workspace's mutant files.
//!
//! A crate has them in `tests/mutants.toml`, or in several files of `tests/mutants/`.

use super::parse::Source;
use super::table::Mutant;
use crate::workspace::{Workspace, read};

/// Returns all mutants in file order, and all errors in their files.
pub(super) fn all(workspace: &Workspace) -> (Vec<Mutant>, Vec<String>) {
    let files = match workspace.files() {
        Ok(files) => files,
        Err(error) => return (Vec::new(), vec![error]),
    };

    let mut mutants = Vec::new();
    let mut errors = Vec::new();
    for name in &files {
        let Some(dir) = crate_dir(name) else { continue };
        let path = workspace.root.join(dir);
        let owner = workspace.packages.iter().find(|package| package.dir() == path);
        match (owner, read(&workspace.root.join(name))) {
            (None, _) => errors.push(format!("{name}: there is no package in {dir}")),
            (_, Err(error)) => errors.push(error),
            (Some(owner), Ok(text)) => {
                let source =
                    Source { name, text: &text, dir, owner, packages: &workspace.packages };
                let (found, invalid) = source.mutants();
                mutants.extend(found);
                errors.extend(invalid);
            }
        }
    }

    if mutants.is_empty() && errors.is_empty() {
        errors.push("no crate has a file tests/mutants.toml".to_owned());
    }
    (mutants, errors)
}

/// The directory of the crate that owns this file, if it is a mutant file.
fn crate_dir(name: &str) -> Option<&str> {
    let (dir, rest) = name.rsplit_once("/tests/mutants")?;
    let is_data = rest == ".toml" || rest.starts_with('/') && rest.ends_with(".toml");
    is_data.then_some(dir)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_mutant_files_have_a_crate_dir() {
        assert_eq!(crate_dir("crates/a/tests/mutants.toml"), Some("crates/a"));
        assert_eq!(crate_dir("crates/a/tests/mutants/b.toml"), Some("crates/a"));
        assert_eq!(crate_dir("crates/a/tests/mutants/b.rs"), None);
        assert_eq!(crate_dir("crates/a/tests/mutants-of-old.toml"), None);
        assert_eq!(crate_dir("crates/a/Cargo.toml"), None);
    }
}
