//! The manifests of the generated workspace.

use toml::{Table, Value};

use super::{Args, Provenance, prefixed};

/// The feature that disables safety checks, which hosted documentation must not advertise.
const BUG_INJECTION: &str = "weaken";

/// The root manifest for these libraries, and their version.
pub(super) fn of_workspace(
    original: &str,
    libraries: &[&str],
    args: &Args,
) -> Result<(String, String), String> {
    let mut manifest = parse(original)?;
    manifest.remove("profile");
    let workspace = table(&mut manifest, "workspace")?;
    workspace.remove("default-members");

    let package = table(workspace, "package")?;
    let version = package
        .get("version")
        .and_then(Value::as_str)
        .ok_or("the workspace has no version")?
        .to_owned();
    // A package for one registry would find no siblings in another, or those of a stranger.
    package.insert("publish".into(), vec![args.registry.as_deref().unwrap_or("crates-io")].into());

    // The keys stay, because the sources and the features use them. Versions are exact, because
    // the libraries use each other's hidden items.
    let dependencies = table(workspace, "dependencies")?;
    let mut members = Vec::new();
    for library in libraries {
        let dependency = table(dependencies, library)?;
        members.extend(dependency.get("path").cloned());
        dependency.insert("package".into(), prefixed(library).into());
        dependency.insert("version".into(), format!("={version}").into());
        dependency.extend(args.registry.clone().map(|name| ("registry".into(), name.into())));
    }

    // A pattern would also match the directory of an owner of which only a part is packaged.
    workspace.insert("members".into(), members.into());
    Ok((manifest.to_string(), version))
}

pub(super) fn of_library(
    original: &str,
    library: &str,
    provenance: &Provenance,
    args: &Args,
) -> Result<String, String> {
    let mut manifest = parse(original)?;
    for key in ["dev-dependencies", "example", "test"] {
        manifest.remove(key);
    }
    if let Some(Value::Table(targets)) = manifest.get_mut("target") {
        for target in targets.iter_mut().filter_map(|(_, target)| target.as_table_mut()) {
            target.remove("dev-dependencies");
        }
    }

    table(&mut manifest, "lib")?.insert("name".into(), library.replace('-', "_").into());
    let metadata = metadata(&manifest, provenance);
    let package = table(&mut manifest, "package")?;
    package.entry("metadata").or_insert_with(|| Table::new().into());
    table(package, "metadata")?.extend(metadata);
    package.insert("name".into(), prefixed(library).into());
    package.extend(args.repository.clone().map(|url| ("repository".into(), url.into())));
    Ok(manifest.to_string())
}

/// The features for hosted documentation, and the commit.
fn metadata(manifest: &Table, provenance: &Provenance) -> Table {
    let mut metadata = match manifest.get("features").and_then(Value::as_table) {
        Some(features) if features.contains_key(BUG_INJECTION) => {
            let names =
                Vec::from_iter(features.keys().filter(|name| *name != BUG_INJECTION).cloned());
            toml::toml! { docs.rs.features = names }
        }
        _ => toml::toml! { docs.rs.all-features = true },
    };

    if let Some(commit) = provenance.commit.as_deref() {
        let is_dirty = provenance.is_dirty();
        metadata.extend(toml::toml! { concord = { commit = commit, dirty = is_dirty } });
    }
    metadata
}

fn parse(text: &str) -> Result<Table, String> {
    text.parse().map_err(|error| format!("a manifest is invalid: {error}"))
}

fn table<'a>(parent: &'a mut Table, key: &str) -> Result<&'a mut Table, String> {
    parent
        .get_mut(key)
        .and_then(Value::as_table_mut)
        .ok_or_else(|| format!("a manifest has no table `{key}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_has_the_commit_and_the_documented_features() {
        let provenance = Provenance { commit: Some("abc".into()), dirty_files: vec!["a".into()] };
        let metadata = |features: &str, provenance| {
            let original = format!("[package]\n[lib]\n[features]\n{features}");
            let text = of_library(&original, "a", provenance, &Args::default()).unwrap();
            parse(&text).unwrap()["package"]["metadata"].clone()
        };

        let expected = "docs.rs.all-features = true\nconcord = { commit = 'abc', dirty = true }";
        assert_eq!(metadata("std = []", &provenance), parse(expected).unwrap().into());
        let expected = parse("docs.rs.features = ['std']").unwrap();
        assert_eq!(metadata("std = []\nweaken = []", &Provenance::default()), expected.into());
    }

    #[test]
    fn siblings_are_pinned_to_their_version_and_registry() {
        let args = Args { registry: Some("company".to_owned()), ..Args::default() };
        let (text, version) =
            of_workspace(include_str!("../../../Cargo.toml"), &["clocks"], &args).unwrap();
        let workspace = &parse(&text).unwrap()["workspace"];

        let fields = ["package", "version", "registry"];
        let values =
            fields.map(|field| workspace["dependencies"]["clocks"][field].as_str().unwrap());
        assert_eq!(values, ["concord-clocks", &format!("={version}"), "company"]);
        assert_eq!(workspace["package"]["publish"], vec!["company"].into());
    }

    #[test]
    fn part_is_a_member_without_its_owner() {
        let original = include_str!("../../../Cargo.toml");
        let (text, _) = of_workspace(original, &["objects"], &Args::default()).unwrap();
        let members = &parse(&text).unwrap()["workspace"]["members"];
        assert_eq!(*members, vec!["crates/consistency/parts/objects"].into());
    }
}
