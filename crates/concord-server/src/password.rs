//! Passwords: reading them from files, and keeping them out of `Debug` output.

use std::fmt;
use std::path::Path;

use crate::exit::BadInput;

/// A password, or text that may contain one. `Debug` does not show it.
#[derive(Clone)]
pub(crate) struct Secret(String);

impl Secret {
    /// Reads a password from a file, if one is given.
    pub(crate) fn read(file: Option<&Path>) -> Result<Option<Self>, BadInput> {
        let Some(file) = file else {
            return Ok(None);
        };
        let text = std::fs::read_to_string(file);
        let text = text.map_err(|error| BadInput::at(file.display(), error))?;
        let password = text.trim_end_matches(['\r', '\n']);
        if password.is_empty() {
            return Err(BadInput::at(file.display(), "the password is empty"));
        }
        Ok(Some(Self(password.to_owned())))
    }

    pub(crate) fn expose(&self) -> &str {
        &self.0
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(redacted)")
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};
    use redis_machine::{NodeConfig, ServerConfig};
    use testkit::sockets::listen;
    use transport::NodeId;

    use crate::Ctl;
    use crate::ctl::access::Access;

    #[test]
    fn debug_shows_no_password() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "sesame").unwrap();
        let access = Access::read(Some(file.path()), None).unwrap();

        let parser = Ctl::augment_args(clap::Command::new("ctl"));
        let matches = parser.get_matches_from(["ctl", "import", "redis://:sesame@old"]);
        let ctl = Ctl::from_arg_matches(&matches).unwrap();

        let id = NodeId(1);
        let server = ServerConfig {
            runtime: runtime::Config::new("test", id, "data", listen()),
            node: NodeConfig::new(raft_core::Config::new(id, [id]).unwrap()),
            members: Vec::new(),
            listener: listen(),
            password: Some("sesame".into()),
            clients_max: 1,
        };

        for text in [format!("{access:?}"), format!("{ctl:?}"), format!("{server:?}")] {
            assert!(text.contains("(redacted)") && !text.contains("sesame"), "{text}");
        }
    }
}
