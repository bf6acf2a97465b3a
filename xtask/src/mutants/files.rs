//! Discovery of the workspace's mutant files.
//!
//! A crate has them in `tests/mutants.toml`, or in several files of `tests/mutants/`.

use super::parse::Source;
use super::table::Mutant;
use crate::workspace::{Workspace, read};

/// Every mutant, file by file, and each error of the files.
pub(super) fn all(workspace: &Workspace) -> (Vec<Mutant>, Vec<String>) {
    let files = match workspace.files() {
        Ok(files) => files,
        Err(error) => return (Vec::new(), vec![error]),
    };
    let mut mutants = Vec::new();
    let mut errors = Vec::new();
    for name in &files {
        let Some(folder) = home(name) else { continue };
        let path = workspace.root.join(folder);
        let home = workspace.packages.iter().find(|package| package.folder() == path);
        match (home, read(&workspace.root.join(name))) {
            (None, _) => errors.push(format!("{name}: there is no package in {folder}")),
            (_, Err(error)) => errors.push(error),
            (Some(home), Ok(text)) => {
                let source =
                    Source { name, text: &text, folder, home, packages: &workspace.packages };
                let (found, wrong) = source.mutants();
                mutants.extend(found);
                errors.extend(wrong);
            }
        }
    }
    if mutants.is_empty() && errors.is_empty() {
        errors.push("no crate has a file tests/mutants.toml".to_owned());
    }
    (mutants, errors)
}

/// The directory of the crate that owns this file, if it is a mutant file.
fn home(name: &str) -> Option<&str> {
    let (folder, rest) = name.rsplit_once("/tests/mutants")?;
    let is_data = rest == ".toml" || rest.starts_with('/') && rest.ends_with(".toml");
    is_data.then_some(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_stands_beside_the_tests_of_a_crate() {
        assert_eq!(home("crates/a/tests/mutants.toml"), Some("crates/a"));
        assert_eq!(home("crates/a/tests/mutants/b.toml"), Some("crates/a"));
        assert_eq!(home("crates/a/tests/mutants/b.rs"), None);
        assert_eq!(home("crates/a/tests/mutants-of-old.toml"), None);
        assert_eq!(home("crates/a/Cargo.toml"), None);
    }
}
