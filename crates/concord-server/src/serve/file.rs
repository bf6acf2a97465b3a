//! Configuration file (`--config`): the options of `serve` as TOML. The command line and
//! environment variables override it, but add to its `member` list.
//!
//! ```toml
//! node = 1
//! data = "/var/lib/shop"
//! password-file = "/etc/shop/secret"
//! tls-ca = "/etc/shop/ca.pem"
//! tls-cert = "/etc/shop/node.pem"
//! tls-key = "/etc/shop/node.key"
//! member = ["1=10.0.0.1:6379", "2=10.0.0.2:6379", "3=10.0.0.3:6379"]
//! ```

use std::ffi::OsString;
use std::path::Path;

use clap::{Args, FromArgMatches};
use toml::de::{DeTable, DeValue};

use super::Serve;
use crate::environment;
use crate::exit::BadInput;

/// Parses the options of the files, then those of the environment and the command line.
pub(super) fn read(first: &Path, second: Option<&Path>) -> Result<Serve, BadInput> {
    let command = Serve::augment_args(clap::Command::new("concord serve")).args_override_self(true);
    let given = command_line(&command);
    let mut args = vec![OsString::from("concord serve")];
    for file in [first].into_iter().chain(second) {
        args.extend(arguments(file, &given)?);
    }
    args.extend(given);
    let file_error = |error: clap::Error| BadInput::at(first.display(), reason(&error));
    Serve::from_arg_matches(&command.try_get_matches_from(args).map_err(file_error)?)
        .map_err(file_error)
}

/// The options in a file, as arguments that the `given` ones will follow.
fn arguments(file: &Path, given: &[OsString]) -> Result<Vec<OsString>, BadInput> {
    let file_error = |message: String| BadInput::at(file.display(), message);
    let text = super::join::read_toml(file).map_err(|error| file_error(error.to_string()))?;
    let table = DeTable::parse(&text).map_err(|error| file_error(error.to_string()))?;

    let mut args = Vec::new();
    for (key, value) in table.get_ref() {
        let key = key.get_ref();
        if key == "config" {
            return Err(file_error("a configuration file cannot contain `config`".into()));
        }
        // The parser would join the two lists, as it does for `member`.
        if key == "initial-members" && environment::has_option(given, key) {
            continue;
        }
        let values = match value.get_ref() {
            DeValue::Array(values) => values.iter().map(|value| value.get_ref()).collect(),
            one => vec![one],
        };
        for value in values {
            let arg = match value {
                DeValue::String(text) => format!("--{key}={text}"),
                DeValue::Integer(number) => format!("--{key}={number}"),
                DeValue::Boolean(true) => format!("--{key}"),
                DeValue::Boolean(false) => continue,
                _ => {
                    return Err(file_error(format!(
                        "{key}: expected a string, an integer, a boolean or an array of strings"
                    )));
                }
            };
            args.push(arg.into());
        }
    }
    Ok(args)
}

/// The first paragraph of an error, which is all that concerns a file.
fn reason(error: &clap::Error) -> String {
    let text = error.to_string();
    let paragraph = text.split("\n\n").next().unwrap_or_default();
    paragraph.trim_start_matches("error: ").trim_end().replace("\n  ", " ")
}

/// The options of the environment and those after `serve`, without `--config`.
fn command_line(command: &clap::Command) -> Vec<OsString> {
    let given: Vec<_> = std::env::args_os().skip_while(|arg| arg != "serve").skip(1).collect();
    let mut args = environment::arguments(command, &given).into_iter().chain(given);
    let mut kept = Vec::new();
    while let Some(arg) = args.next() {
        if arg == "--config" {
            args.next();
        } else if !arg.to_string_lossy().starts_with("--config=") {
            kept.push(arg);
        }
    }
    kept
}
