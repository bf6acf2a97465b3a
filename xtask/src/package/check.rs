//! The CI step `packages`: uses the generated packages as a user of a registry would.
//!
//! The `.crate` files are unpacked into a directory source, beside their vendored dependencies. It
//! replaces Rust's registry for some temporary packages, which have no path to the workspace.

use std::path::Path;
use std::process::Command;

use super::{Args, DEFAULT_LIBRARIES, Generated, generate, prefixed, publication_order};
use crate::compat::readme_programs;
use crate::findings::Findings;
use crate::shell;
use crate::workspace::{Workspace, read, write};

const CONFIG: &str = r#"
source.crates-io.replace-with = "packages"
source.packages.directory = "../registry"
profile.dev = { debug = false, incremental = false }
"#;

pub(crate) fn step(workspace: &Workspace) -> Findings {
    check(workspace).into()
}

fn check(workspace: &Workspace) -> Result<Findings, String> {
    // Cargo assumes that a package of a registry never changes, so no earlier build is reused.
    let dir = workspace.scratch().join("packages-check");
    let args = Args {
        repository: Some("https://example.com/concord".to_owned()),
        allow_dirty: true,
        ..Args::default()
    };
    let generated = generate(workspace, &args, &dir)?;
    fill_registry(&generated, &dir.join("registry"))?;

    let users = dir.join("users");
    write(&users.join(".cargo/config.toml"), CONFIG.as_bytes())?;
    let cargo = |user: &str, arguments: &[&str]| {
        let mut command = shell::cargo();
        command.args(arguments).current_dir(users.join(user));
        command.env("CARGO_TARGET_DIR", dir.join("target"));
        shell::check(command)
    };

    let mut findings = Findings::default();
    let mut count = 0;
    for library in DEFAULT_LIBRARIES {
        // These READMEs say that an example also uses another crate.
        let needed: &[&str] = match library {
            "simulator" => &[library, "paxos-core"],
            "cap-model" => &[library, "raft-core"],
            _ => &[library],
        };
        create_user(&users, library, needed, &generated.version)?;
        let package = format!("{}-{}", prefixed(library), generated.version);
        let programs =
            readme_programs(&read(&dir.join("registry").join(package).join("README.md"))?);
        if programs.is_empty() {
            return Err(format!("the README of {library} has no program"));
        }

        for (line, program) in programs {
            let name = format!("{library}-line-{line}");
            write(&users.join(library).join(format!("src/bin/{name}.rs")), program.as_bytes())?;
            findings.expect(cargo(library, &["run", "--bin", &name]));
            count += 1;
        }
    }

    create_user(&users, "docs", &publication_order(workspace, &[])?, &generated.version)?;
    let names = generated.packages.iter().flat_map(|(name, _)| ["--package", name]);
    findings.expect(cargo("docs", &Vec::from_iter(["doc", "--no-deps"].into_iter().chain(names))));

    create_user(&users, "library", &["crdt"], &generated.version)?;
    findings.expect(cargo("library", &["package"]));

    findings.note(format!("{} packages, {count} programs", generated.packages.len()));
    Ok(findings)
}

fn fill_registry(generated: &Generated, registry: &Path) -> Result<(), String> {
    let mut vendor = shell::cargo();
    vendor
        .args(["vendor", "--respect-source-config"])
        .arg(registry)
        .current_dir(&generated.sources);
    shell::check(vendor)?;

    for (name, file) in &generated.packages {
        let mut unpack = Command::new("tar");
        unpack.arg("-xzf").arg(file).current_dir(registry);
        shell::check(unpack)?;

        let unpacked = registry.join(format!("{name}-{}", generated.version));
        check_contents(&unpacked)?;
        write(&unpacked.join(".cargo-checksum.json"), br#"{"files":{}}"#)?;
    }
    Ok(())
}

fn check_contents(unpacked: &Path) -> Result<(), String> {
    for required in ["README.md", "LICENSE-APACHE", "LICENSE-MIT"] {
        read(&unpacked.join(required))?;
    }

    let parts = unpacked.join("parts");
    if parts.exists() {
        return Err(format!("{}: a part must be in its own package only", parts.display()));
    }
    Ok(())
}

/// Writes a library that re-exports these libraries.
fn create_user(users: &Path, name: &str, libraries: &[&str], version: &str) -> Result<(), String> {
    let mut manifest = format!(
        "[workspace]\n[package]\nname = \"user-{name}\"\nversion = \"0.1.0\"\nedition = \"2024\"\n[dependencies]\n"
    );
    let mut source = String::new();
    for library in libraries {
        manifest += &format!("{} = \"{version}\"\n", prefixed(library));
        source += &format!("pub use {};\n", library.replace('-', "_"));
    }
    write(&users.join(name).join("Cargo.toml"), manifest.as_bytes())?;
    write(&users.join(name).join("src/lib.rs"), source.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_that_contains_a_part_is_rejected() {
        let workspace = Workspace::load().unwrap();
        let check = |name| check_contents(workspace.require(name).unwrap().dir());
        assert_eq!(check("objects"), Ok(()));
        assert!(check("consistency").unwrap_err().contains("its own package only"));
    }
}
