//! The Markdown pages of a package: its `cargo add` commands, links and pictures.

use super::prefixed;
use crate::ci::resolve;
use crate::markdown::{Link, local_links};

/// A repository on a host with the URL layout of GitHub and GitLab.
pub(super) struct Repository {
    pub(super) url: String,
    pub(super) commit: String,
}

/// Parses `--repository`. A user name is rejected, because it would be published with its password.
pub(super) fn parse_url(text: &str) -> Result<String, String> {
    let url = text.trim_end_matches('/').trim_end_matches(".git");
    let is_plain = |letter: char| letter.is_alphanumeric() || "/:.-_~%+".contains(letter);
    match url.split_once("://") {
        Some(("http" | "https", rest)) if rest.chars().all(is_plain) => Ok(url.to_owned()),
        _ => Err("expected a web address without a user or a query, such as https://example.com/team/concord".to_owned()),
    }
}

/// Rewrites each `cargo add --git`. A copy from Git would have other types than the package.
pub(super) fn with_package_names(
    page: &str,
    is_library: &dyn Fn(&str) -> bool,
    registry: Option<&str>,
) -> String {
    let rewrite = |line: &str| {
        let Some((prompt, arguments)) = line.split_once("cargo add --git REPOSITORY_URL ") else {
            return format!("{line}\n");
        };

        let mut words: Vec<String> =
            registry.iter().map(|name| format!("--registry {name}")).collect();
        for word in arguments.split(' ') {
            let is_feature = words.last().is_some_and(|last| last == "--features");
            words.push(if is_library(word) && !is_feature {
                prefixed(word)
            } else {
                word.to_owned()
            });
        }
        format!("{prompt}cargo add {}\n", words.join(" "))
    };
    page.lines().map(rewrite).collect()
}

impl Repository {
    /// Makes the links of the page at the path `name` absolute.
    pub(super) fn with_absolute_links(&self, name: &str, page: &str) -> String {
        let mut lines: Vec<String> = page.lines().map(|line| format!("{line}\n")).collect();
        let links = local_links(page).into_iter().filter(|link| !link.target.starts_with('#'));
        for Link { line: number, target, .. } in links {
            let is_picture = [".svg", ".png"].iter().any(|extension| target.ends_with(extension));
            let view = if is_picture { "raw" } else { "blob" };
            let url = format!("{}/{view}/{}/{}", self.url, self.commit, resolve(name, &target));

            let line = &mut lines[number - 1];
            *line = line.replace(&format!("]({target})"), &format!("]({url})"));
            *line = line.replace(&format!("]: {target}\n"), &format!("]: {url}\n"));
        }
        lines.concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_and_pictures_become_absolute() {
        let url = parse_url("https://example.com/r.git/").unwrap();
        let repository = Repository { url, commit: "c1".to_owned() };
        let unchanged = "[top](#top)\n```rust\ncalls[0](x);\n```\n";
        let page = format!("{unchanged}[`kv`](../kv/README.md#use)\n\n[plot]: docs/a.svg\n");
        assert_eq!(
            repository.with_absolute_links("crates/crdt/README.md", &page),
            format!(
                "{unchanged}[`kv`](https://example.com/r/blob/c1/crates/kv/README.md#use)\n\n\
                 [plot]: https://example.com/r/raw/c1/crates/crdt/docs/a.svg\n"
            )
        );
    }

    #[test]
    fn only_plain_web_addresses_are_accepted() {
        for url in
            ["git@example.com:r.git", "https://", "https://me:secret@example.com", "http://a/b)c"]
        {
            assert!(parse_url(url).is_err(), "{url}");
        }
    }

    #[test]
    fn commands_name_the_packages() {
        let page = "$ cargo add --git REPOSITORY_URL explorer --features checker\n";
        let page = with_package_names(page, &|name| !name.starts_with('-'), Some("own"));
        assert_eq!(page, "$ cargo add --registry own concord-explorer --features checker\n");
    }
}
