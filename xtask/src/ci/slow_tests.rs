//! The slow tests: ordinary tests that take more than two seconds without optimization.
//!
//! The step `tests` leaves them to the step `slow-tests`, which uses the same build. `cargo test`,
//! `ci --package` and `ci --libraries` run them with the others.

/// Their full names, under a comment that names the package.
const LIST: &str = include_str!("slow_tests.txt");

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    LIST.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// The test runner's last arguments that select only these tests.
pub(super) fn only(has_nextest: bool) -> Vec<String> {
    if has_nextest {
        return vec![format!("--filterset={}", filterset())];
    }
    ["--exact"].into_iter().chain(names()).map(str::to_owned).collect()
}

/// The test runner's last arguments that select all other tests.
pub(super) fn others(has_nextest: bool) -> Vec<String> {
    // Nextest accepts `--exact --skip NAME` too, but then skips nothing.
    if has_nextest {
        return vec![format!("--filterset=not ({})", filterset())];
    }
    let skipped = names().flat_map(|name| ["--skip", name]);
    ["--exact"].into_iter().chain(skipped).map(str::to_owned).collect()
}

fn filterset() -> String {
    names().map(|name| format!("test(={name})")).collect::<Vec<_>>().join(" | ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::{Workspace, read};

    /// A renamed test would return to the step `tests` unnoticed.
    #[test]
    fn listed_tests_exist() {
        let workspace = Workspace::load().unwrap();
        let mut missing: Vec<&str> = names().collect();
        for file in workspace.files().unwrap().iter().filter(|file| file.ends_with(".rs")) {
            let source = read(&workspace.root.join(file)).unwrap();
            for rest in source.split("fn ").skip(1) {
                let Some((function, _)) = rest.split_once('(') else { continue };
                missing.retain(|name| name.rsplit("::").next() != Some(function));
            }
        }
        assert_eq!(missing, [""; 0]);
    }
}
