//! The scope of a CI run: the packages that its steps check.

use std::collections::BTreeSet;

use cargo_metadata::DependencyKind;

use crate::workspace::Workspace;

const CORE_CRATES: [&str; 7] =
    ["cap-model", "clocks", "consistency", "paxos-core", "raft-core", "snapshot", "transport"];

#[derive(Debug, Default)]
pub(crate) enum Scope {
    #[default]
    All,
    /// `ci --libraries`.
    Libraries(BTreeSet<String>),
    /// `ci --package`.
    Package(String),
}

impl Scope {
    /// The core crates, and the members that they depend on outside their tests.
    pub(crate) fn libraries(workspace: &Workspace) -> Self {
        let mut names = BTreeSet::new();
        let mut pending = CORE_CRATES.to_vec();
        while let Some(name) = pending.pop() {
            if let Some(package) = workspace.package(name)
                && names.insert(name.to_owned())
            {
                let normal =
                    package.dependencies.iter().filter(|it| it.kind == DependencyKind::Normal);
                pending.extend(normal.map(|dependency| dependency.name.as_str()));
            }
        }
        Self::Libraries(names)
    }

    pub(crate) fn contains(&self, package: &str) -> bool {
        match self {
            Self::All => true,
            Self::Libraries(names) => names.contains(package),
            Self::Package(name) => name == package,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_are_core_crates_and_their_dependencies() {
        let scope = Scope::libraries(&Workspace::load().unwrap());
        for name in CORE_CRATES.into_iter().chain(["crdt", "objects", "quorum", "stores"]) {
            assert!(scope.contains(name), "{name}");
        }
        for name in ["redis-machine", "runtime", "serde", "testkit"] {
            assert!(!scope.contains(name), "{name}");
        }
    }
}
