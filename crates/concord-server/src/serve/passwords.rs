//! Password options. The password admits clients, and is the secret that peers prove to each other.

use std::path::{Path, PathBuf};

use runtime::bootstrap::Bootstrap;

use crate::exit::BadInput;
use crate::password::Secret;

#[derive(clap::Args, Debug)]
#[group(id = "passwords")]
pub(super) struct Files {
    /// File with the cluster's password. Clients send it with AUTH, and peers prove that they know
    /// it. Use the same password on every node.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// File with a second password that clients and peers may use, while you change the password.
    #[arg(long, value_name = "FILE", requires = "password_file")]
    previous_password_file: Option<PathBuf>,
}

/// The passwords that a node accepts. There is no previous one without a current one.
#[derive(Clone, Debug)]
pub(super) struct Passwords {
    pub(super) current: Option<Secret>,
    pub(super) previous: Option<Secret>,
}

impl Files {
    pub(super) fn read(&self) -> Result<Passwords, BadInput> {
        Ok(Passwords {
            current: Secret::read(self.current())?,
            previous: Secret::read(self.previous_password_file.as_deref())?,
        })
    }

    pub(super) fn current(&self) -> Option<&Path> {
        self.password_file.as_deref()
    }

    /// Returns the password options, for passing to another node.
    pub(super) fn options(&self) -> Vec<(&'static str, &Path)> {
        let options = [
            ("--password-file", self.current()),
            ("--previous-password-file", self.previous_password_file.as_deref()),
        ];
        options.into_iter().filter_map(|(name, file)| Some((name, file?))).collect()
    }
}

impl Passwords {
    /// Gives the passwords to a bootstrap, which talks to peers before the server starts.
    pub(super) fn protect(&self, mut bootstrap: Bootstrap) -> Bootstrap {
        let Some(current) = &self.current else { return bootstrap };
        bootstrap = bootstrap.secret(current.expose());
        if let Some(previous) = &self.previous {
            bootstrap = bootstrap.previous_secret(previous.expose());
        }
        bootstrap
    }
}
