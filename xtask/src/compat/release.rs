//! The previous release: its packages, its pages and its documented programs.

use std::path::{Path, PathBuf};

use cargo_metadata::DependencyKind;

use super::blocks::{self, Block, Expect};
use super::breaks::CHANGELOG;
use super::hidden::Hidden;
use crate::checkout::Checkout;
use crate::findings::Findings;
use crate::workspace::{Package, Workspace, read};

/// The binaries that the guides quote.
const QUOTED: [&str; 2] = ["demo", "simulate_raft_rs"];

/// The examples that are only compiled: a server, and a benchmark that simulates five hours.
const NOT_RUN: [&str; 2] = ["serve", "ping"];

/// A release whose files are on disk.
#[derive(Debug)]
pub(super) struct Release {
    pub(super) workspace: Workspace,
    /// Every file, relative to the root.
    pub(super) files: Vec<String>,
}

/// A program that the release documented.
#[derive(Debug)]
pub(super) struct Program {
    /// `PAGE:LINE` for a block, and the path of the main file for an example.
    pub(super) key: String,
    pub(super) source: Source,
    pub(super) expect: Expect,
}

#[derive(Debug)]
pub(super) enum Source {
    /// The text of a source file.
    Block(String),
    /// The path of the main file.
    Example(PathBuf),
}

/// The numbers of blocks, by origin or by the reason to skip them.
#[derive(Debug, Default)]
struct Counts {
    pages: usize,
    rustdoc: usize,
    ignored: usize,
    hidden: usize,
    unstable: usize,
}

impl Release {
    pub(super) fn load(checkout: Checkout) -> Result<Self, String> {
        Ok(Self { workspace: Workspace::load_from(&checkout.root)?, files: checkout.files })
    }

    /// The public libraries, and the internal ones that they depend on and may re-export.
    pub(super) fn libraries(&self) -> impl Iterator<Item = &Package> {
        self.workspace.libraries().filter(|package| self.is_stable(package))
    }

    /// The package with the innermost directory that contains the file.
    pub(super) fn owner(&self, file: &str) -> Option<&Package> {
        let path = self.workspace.root.join(file);
        let owners = self.workspace.packages.iter().filter(|it| path.starts_with(it.dir()));
        owners.max_by_key(|package| package.dir())
    }

    /// All documented programs. Notes their numbers, and fails if one kind is missing.
    pub(super) fn programs(&self, findings: &mut Findings) -> Result<Vec<Program>, String> {
        let (mut programs, counts) = self.blocks()?;
        let examples = self.examples()?;

        let Counts { pages, rustdoc, ignored, hidden, unstable } = counts;
        let found = format!(
            "{pages} programs in READMEs and guides, {rustdoc} in rustdoc, {} examples",
            examples.len()
        );
        if pages == 0 || rustdoc == 0 || examples.len() == QUOTED.len() {
            return Err(format!("programs of the release were not found: {found}"));
        }
        findings.note(found);
        findings.note(format!(
            "skipped blocks: {ignored} ignored, {hidden} of hidden items, {unstable} without a \
             stable API"
        ));

        programs.extend(examples);
        Ok(programs)
    }

    fn blocks(&self) -> Result<(Vec<Program>, Counts), String> {
        let hidden_modules = self.hidden_modules()?;
        let mut programs = Vec::new();
        let mut counts = Counts::default();

        for file in self.files.iter().filter(|file| file.ends_with(".md") || is_source(file)) {
            let text = read(&self.workspace.root.join(file))?;
            let (blocks, hidden): (Vec<Block>, _) = if is_source(file) {
                (blocks::of_source(&text), Hidden::of(&text))
            } else {
                (blocks::of_page(&text), Hidden::default())
            };
            let is_stable = (is_user_page(file) || is_source(file))
                && self.owner(file).is_none_or(|package| self.is_stable(package));
            let module = Path::new(file).with_extension("");
            let is_hidden = hidden_modules.iter().any(|hidden| module.starts_with(hidden));

            for block in blocks {
                match block.expect() {
                    _ if !is_stable => counts.unstable += 1,
                    _ if is_hidden || hidden.contains(block.line) => counts.hidden += 1,
                    None => counts.ignored += 1,
                    Some(expect) => {
                        if is_source(file) {
                            counts.rustdoc += 1;
                        } else {
                            counts.pages += 1;
                        }
                        let key = format!("{file}:{}", block.line);
                        let source = Source::Block(block.program());
                        programs.push(Program { key, source, expect });
                    }
                }
            }
        }
        Ok((programs, counts))
    }

    /// The path of each hidden module, without `.rs`.
    fn hidden_modules(&self) -> Result<Vec<PathBuf>, String> {
        let mut modules = Vec::new();
        for file in self.files.iter().filter(|file| is_source(file)) {
            let dir = Path::new(file.trim_end_matches("/lib.rs")).with_extension("");
            let source = read(&self.workspace.root.join(file))?;
            modules.extend(Hidden::of(&source).modules.iter().map(|name| dir.join(name)));
        }
        Ok(modules)
    }

    /// The examples of the stable packages, and the [`QUOTED`] binaries.
    fn examples(&self) -> Result<Vec<Program>, String> {
        let packages = &self.workspace.packages;
        let stable = packages.iter().filter(|package| self.is_stable(package));
        let mut targets: Vec<_> =
            stable.flat_map(|it| &it.targets).filter(|it| it.is_example()).collect();
        for name in QUOTED {
            let binary = packages.iter().flat_map(|it| &it.targets).find(|it| it.name == name);
            targets.push(binary.ok_or_else(|| format!("the release has no binary {name}"))?);
        }

        let programs = targets.into_iter().map(|target| {
            let path = target.src_path.strip_prefix(&self.workspace.root);
            let is_run = !NOT_RUN.contains(&target.name.as_str());
            Program {
                key: path.unwrap_or(&target.src_path).as_str().replace('\\', "/"),
                source: Source::Example(target.src_path.clone().into()),
                expect: if is_run { Expect::Success } else { Expect::Compiles },
            }
        });
        Ok(programs.collect())
    }

    /// Whether the package's documentation shows stable API. One without a library can only use
    /// that of others.
    fn is_stable(&self, package: &Package) -> bool {
        let public = self.workspace.libraries().filter(|it| it.is_public_library());
        let mut parts =
            public.flat_map(|it| &it.dependencies).filter(|it| it.kind == DependencyKind::Normal);
        package.library().is_none()
            || package.is_public_library()
            || parts.any(|part| part.name == package.name)
    }
}

/// Whether the file is a README or a guide for users. The changelog also shows what is gone.
pub(super) fn is_user_page(file: &str) -> bool {
    file == "README.md" || file.starts_with("crates/") && file.ends_with(".md") && file != CHANGELOG
}

fn is_source(file: &str) -> bool {
    file.starts_with("crates/") && file.contains("/src/") && file.ends_with(".rs")
}
