//! The CI step `compat`: the examples and README programs of the newest release still compile.
//!
//! They become the binaries of one temporary package outside the workspace, as a user's programs
//! would be. It depends on the current sources, with every feature that the release had. Nothing is
//! run; `cargo xtask compat` does that.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::NEWEST;
use super::earlier::EarlierWorkspace;
use crate::ci::standalone;
use crate::findings::Findings;
use crate::shell;
use crate::workspace::{Workspace, read, write};

/// The third-party crates that the programs import.
const IMPORTED: [&str; 9] = [
    "axum",
    "bincode",
    "ciborium",
    "crc32fast",
    "redb",
    "serde",
    "serde_json",
    "tempfile",
    "tokio",
];

/// The packages whose libraries have no stable API.
const BINARIES: [&str; 5] =
    ["concord", "concord-harness", "concord-models", "concord-server", "concord-testbed"];

/// How the members of the release, taken together, depend on a third-party crate.
#[derive(Default)]
struct Import<'a> {
    version: &'a str,
    features: BTreeSet<&'a String>,
    uses_default_features: bool,
}

pub(crate) fn step(workspace: &Workspace) -> Findings {
    let mut exists = Command::new("git");
    exists.args(["cat-file", "-e", NEWEST]).current_dir(&workspace.root);
    if !shell::succeeds(exists) {
        let absent = format!("commit {NEWEST}: `compat` needs a clone with the full history");
        return Findings { absent: vec![absent], is_skipped: true, ..Findings::default() };
    }
    check(workspace).into()
}

fn check(workspace: &Workspace) -> Result<Findings, String> {
    let scratch = workspace.scratch().join("compat");
    let mut earlier = EarlierWorkspace::check_out(workspace, NEWEST, &scratch)?;
    earlier.members.retain(|member| !BINARIES.contains(&member.name.as_str()));
    let dir = scratch.join("programs");

    let mut manifest = manifest(workspace, &earlier);
    let mut add = |name: &str, path: &Path| {
        let _ = write!(manifest, "\n[[bin]]\nname = {}\npath = {}\n", json!(name), json!(path));
    };

    let targets = earlier.members.iter().flat_map(|member| &member.targets);
    let examples: Vec<_> = targets.filter(|target| target.kind == ["example"]).collect();
    for example in &examples {
        add(&format!("example-{}", example.name), &example.src_path);
    }

    let mut readme_count = 0;
    let pages = earlier.members.iter().map(|member| format!("crates/{}/README.md", member.name));
    for page in pages.chain(["README.md".to_owned()]) {
        for (line, program) in programs(&read(&earlier.root.join(&page))?) {
            let name = format!("{}-line-{line}", page.replace(['/', '.'], "-"));
            let path = dir.join(format!("{name}.rs"));
            write(&path, program.as_bytes())?;
            add(&name, &path);
            readme_count += 1;
        }
    }

    let manifest = standalone::scratch(workspace, &dir, &manifest, "//! Only binaries.\n")?;
    let arguments = ["check", "--quiet", "--keep-going", "--bins"];
    standalone::cargo(&manifest, &standalone::check_target_dir(workspace), &arguments)?;

    let mut findings = Findings::default();
    findings.note(format!("{NEWEST}: {} examples, {readme_count} README programs", examples.len()));
    Ok(findings)
}

/// The manifest of the temporary package, without its binaries.
fn manifest(workspace: &Workspace, earlier: &EarlierWorkspace) -> String {
    let mut manifest = "[package]\nname = \"programs\"\nedition = \"2024\"\n\n[workspace]\n\n\
         [lints.rust]\nwarnings = \"allow\"\n\n[dependencies]\n"
        .to_owned();
    for member in earlier.members.iter().filter(|member| !member.targets("lib").is_empty()) {
        let path = json!(workspace.root.join(member.dir(&earlier.root)));
        let features = json!(member.features.keys().collect::<Vec<_>>());
        let _ = writeln!(manifest, "{} = {{ path = {path}, features = {features} }}", member.name);
    }

    // Each third-party crate gets all features that any member enabled, including its default ones.
    let mut imported = BTreeMap::<&str, Import<'_>>::new();
    for dependency in earlier.members.iter().flat_map(|member| &member.dependencies) {
        if dependency.path.is_none() && IMPORTED.contains(&dependency.name.as_str()) {
            let import = imported.entry(&dependency.name).or_default();
            import.version = &dependency.req;
            import.features.extend(&dependency.features);
            import.uses_default_features |= dependency.uses_default_features;
        }
    }
    for (name, Import { version, features, uses_default_features: defaults }) in imported {
        let (version, features) = (json!(version), json!(features));
        let settings = format!("version = {version}, features = {features}");
        let _ = writeln!(manifest, "{name} = {{ {settings}, default-features = {defaults} }}");
    }

    // The programs test for features of the package that they came from.
    let features = earlier.members.iter().flat_map(|member| member.features.keys());
    let features: BTreeSet<&String> = features.filter(|name| *name != "default").collect();
    let _ = writeln!(manifest, "\n[features]\ndefault = {}", json!(features));
    for feature in features {
        let _ = writeln!(manifest, "{feature} = []");
    }
    manifest
}

/// The Rust code blocks of a page as rustdoc compiles them, with the numbers of their first lines.
pub(crate) fn programs(page: &str) -> Vec<(usize, String)> {
    let mut programs = Vec::new();
    let mut lines = (1..).zip(page.lines());
    while let Some((number, line)) = lines.next() {
        if !matches!(line, "```rust" | "```rust,no_run") {
            continue;
        }
        let block = lines.by_ref().map(|(_, line)| line).take_while(|line| *line != "```");
        let code = block.map(unhide_line).collect::<Vec<_>>().join("\n");

        // The closure lets a fragment use `?`, if its last line names the error type.
        let is_complete = code.contains("fn main()");
        let program =
            if is_complete { code } else { format!("fn main() {{ let _ = || {{\n{code}\n}}; }}") };
        programs.push((number, program));
    }
    programs
}

/// Rustdoc compiles a line that begins with `# `, but does not show it.
fn unhide_line(line: &str) -> &str {
    match line.trim_start() {
        "#" => "",
        trimmed => trimmed.strip_prefix("# ").unwrap_or(line),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_extracts_only_rust_blocks() {
        let page = "```toml\na = 1\n```\n```rust\nfn main() {}\n```\n\
            ```rust,no_run\n# let a = 1;\n#[derive(Debug)]\nstruct B;\n```\n";
        let fragment = "fn main() { let _ = || {\nlet a = 1;\n#[derive(Debug)]\nstruct B;\n}; }";
        assert_eq!(programs(page), [(4, "fn main() {}".to_owned()), (7, fragment.to_owned())]);
    }
}
