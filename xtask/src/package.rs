//! `cargo xtask package`: the libraries as packages for a registry.
//!
//! Some of their names belong to other projects, so each package is `concord-NAME`, with the same
//! library name. The task copies them into a generated workspace, and changes only manifests and
//! Markdown pages. It omits tests and examples, whose dependencies would need packages too.
//!
//! An internal part has its own package, and is not in that of its owner. Each manifest records
//! `commit` and `dirty` under `[package.metadata.concord]`, unless the sources are an archive
//! without Git. It requests all features but `weaken` for hosted documentation.

mod check;
mod manifests;
mod pages;
mod provenance;

use std::fs;
use std::path::{Path, PathBuf};

use cargo_metadata::DependencyKind;

use crate::mirror::{self, Files};
use crate::workspace::{Package, Workspace};
use crate::{TaskResult, shell, sources};
pub(crate) use check::step;
use pages::Repository;
use provenance::Provenance;

const DEFAULT_LIBRARIES: [&str; 9] = [
    "cap-model",
    "clocks",
    "consistency",
    "crdt",
    "paxos-core",
    "raft-core",
    "simulator",
    "snapshot",
    "transport",
];

/// `cargo xtask package`.
#[derive(Debug, Default, clap::Args)]
#[command(after_help = "Examples: cargo xtask package
          cargo xtask package raft-core --registry company --repository https://example.com/team/concord")]
pub(crate) struct Args {
    /// The libraries to package, with their dependencies [default: the seven core crates, crdt and
    /// simulator].
    #[arg(value_name = "LIBRARY")]
    libraries: Vec<String>,
    /// The web address of this repository. Links and pictures then lead to the current commit there.
    #[arg(long, value_name = "URL", value_parser = pages::parse_url)]
    repository: Option<String>,
    /// The registry of your Cargo configuration in which the packages will find each other [default:
    /// Rust's registry].
    #[arg(long, value_name = "NAME")]
    registry: Option<String>,
    /// Package untracked files and uncommitted changes too.
    #[arg(long)]
    allow_dirty: bool,
}

/// The generated files.
struct Generated {
    /// The workspace in which `cargo publish` works.
    sources: PathBuf,
    /// The name and the `.crate` file of each package, after those of its dependencies.
    packages: Vec<(String, PathBuf)>,
    version: String,
    provenance: Provenance,
}

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    let Generated { sources, packages, provenance, .. } =
        generate(&workspace, args, &workspace.scratch().join("package"))?;
    packages.iter().for_each(|(_, file)| println!("{}", file.display()));
    match &provenance.commit {
        Some(commit) if provenance.is_dirty() => {
            println!("Commit {commit}, with uncommitted changes.")
        }
        Some(commit) => println!("Commit {commit}."),
        None => println!("No Git commit is known, so the packages record none."),
    }

    let registry =
        args.registry.as_ref().map(|name| format!(" --registry {name}")).unwrap_or_default();
    println!("\nNothing was published. To publish, run these in order in {}:", sources.display());
    packages.iter().for_each(|(name, _)| println!("  cargo publish{registry} --package {name}"));

    if args.registry.is_none() {
        println!("\nFor a private registry, repeat this task with --registry NAME.");
    }
    if args.repository.is_none() {
        println!("Without --repository URL, a registry cannot follow the links of a README.");
    }
    Ok(true)
}

/// Replaces the contents of `dir` with the packages.
fn generate(workspace: &Workspace, args: &Args, dir: &Path) -> Result<Generated, String> {
    let libraries = publication_order(workspace, &args.libraries)?;
    let provenance = if args.allow_dirty && !sources::has_git(&workspace.root) {
        Provenance::default()
    } else {
        Provenance::of(&workspace.root, |file| is_input(workspace, &libraries, file))?
    };
    if !args.allow_dirty {
        provenance.require_clean()?;
    }

    let originals = mirror::files(workspace)?;
    let (root, version) =
        manifests::of_workspace(&text_of(&originals, "Cargo.toml")?, &libraries, args)?;

    let mut files = library_files(workspace, &originals, &libraries, &provenance, args)?;
    files.insert("Cargo.toml".to_owned(), root.into());
    files.insert("Cargo.lock".to_owned(), text_of(&originals, "Cargo.lock")?.into());
    mirror::mirror(
        dir,
        &files.into_iter().map(|(name, bytes)| (format!("sources/{name}"), bytes)).collect(),
    )?;

    // Without a lock file, Cargo does not look for the siblings in a registry.
    let sources = dir.join("sources");
    let mut command = shell::cargo();
    command.args([
        "package",
        "--workspace",
        "--no-verify",
        "--exclude-lockfile",
        "--target-dir=target",
    ]);
    command.current_dir(&sources);
    shell::check(command)?;

    let mut packages = Vec::new();
    for name in libraries.into_iter().map(prefixed) {
        let file = format!("{name}-{version}.crate");
        fs::rename(sources.join("target/package").join(&file), dir.join(&file))
            .map_err(|error| format!("{file}: {error}"))?;
        packages.push((name, dir.join(file)));
    }
    Ok(Generated { sources, packages, version, provenance })
}

/// Whether a file belongs to one of these libraries, or is one that their packages inherit from.
fn is_input(workspace: &Workspace, libraries: &[&str], file: &str) -> bool {
    let is_packaged = |package: &Package| libraries.contains(&package.name.as_str());
    matches!(file, "Cargo.toml" | "Cargo.lock")
        || workspace.package_of(file).is_some_and(is_packaged)
}

/// The files of these libraries, as they are packaged. A part stays in its owner's directory, and
/// Cargo omits it from the owner's package.
fn library_files(
    workspace: &Workspace,
    originals: &Files,
    libraries: &[&str],
    provenance: &Provenance,
    args: &Args,
) -> Result<Files, String> {
    // Without a commit, links lead to the default branch.
    let commit = provenance.commit.as_deref().unwrap_or("HEAD").to_owned();
    let repository = args.repository.clone().map(|url| Repository { url, commit });
    let is_library = |name: &str| workspace.package(name).is_some();

    let mut files = Files::new();
    for (name, bytes) in originals {
        let Some((package, path)) = workspace.locate(name) else { continue };
        let library = package.name.as_str();
        let content = match path.split('/').collect::<Vec<_>>()[..] {
            _ if !libraries.contains(&library) => continue,
            ["examples" | "tests", ..] => continue,
            ["Cargo.toml"] => {
                manifests::of_library(&text_of(originals, name)?, library, provenance, args)?.into()
            }
            _ if name.ends_with(".md") => {
                let page = text_of(originals, name)?;
                let mut page =
                    pages::with_package_names(&page, &is_library, args.registry.as_deref());
                if let Some(repository) = &repository {
                    page = repository.with_absolute_links(name, &page);
                }
                page.into()
            }
            _ => bytes.clone(),
        };
        files.insert(name.clone(), content);
    }
    Ok(files)
}

/// The requested libraries and all that they depend on, each after its dependencies.
fn publication_order<'a>(
    workspace: &'a Workspace,
    requested: &[String],
) -> Result<Vec<&'a str>, String> {
    let public = || workspace.libraries().filter(|package| package.is_public_library());
    let defaults = DEFAULT_LIBRARIES.map(str::to_owned);

    let mut order = Vec::new();
    for name in if requested.is_empty() { &defaults } else { requested } {
        let Some(package) = public().find(|package| package.name == *name) else {
            let names: Vec<&str> = public().map(|package| package.name.as_str()).collect();
            return Err(format!("no library {name:?}: there are {}", names.join(", ")));
        };
        add_with_dependencies(workspace, package, &mut order);
    }
    Ok(order)
}

fn add_with_dependencies<'a>(
    workspace: &'a Workspace,
    package: &'a Package,
    order: &mut Vec<&'a str>,
) {
    if order.contains(&package.name.as_str()) {
        return;
    }
    let needed = package.dependencies.iter().filter(|it| it.kind != DependencyKind::Development);
    for dependency in needed.filter_map(|it| workspace.package(&it.name)) {
        add_with_dependencies(workspace, dependency, order);
    }
    order.push(&package.name);
}

fn prefixed(library: &str) -> String {
    format!("concord-{library}")
}

fn text_of(files: &Files, name: &str) -> Result<String, String> {
    let bytes = files.get(name).ok_or_else(|| format!("{name} is missing"))?;
    String::from_utf8(bytes.clone()).map_err(|error| format!("{name}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_come_first_and_programs_are_rejected() {
        let workspace = Workspace::load().unwrap();
        assert_eq!(
            publication_order(&workspace, &["crdt".to_owned()]).unwrap(),
            ["clocks", "crdt"]
        );
        let error = publication_order(&workspace, &["concord".to_owned()]).unwrap_err();
        assert!(error.contains("raft-core"), "{error}");
    }

    #[test]
    fn part_and_owner_are_packaged_independently() {
        let workspace = Workspace::load().unwrap();
        let owner = "crates/consistency/src/lib.rs";
        let part = "crates/consistency/parts/objects/src/lib.rs";
        let names = [owner, part, "crates/consistency/parts/objects/tests/a.rs"];
        let originals = names.map(|name| (name.to_owned(), Vec::new())).into();

        for (library, own, other) in [("consistency", owner, part), ("objects", part, owner)] {
            let (provenance, args) = Default::default();
            let files = library_files(&workspace, &originals, &[library], &provenance, &args);
            assert_eq!(Vec::from_iter(files.unwrap().into_keys()), [own]);

            let are_inputs =
                [own, other, "Cargo.lock"].map(|it| is_input(&workspace, &[library], it));
            assert_eq!(are_inputs, [true, false, true]);
        }
    }
}
