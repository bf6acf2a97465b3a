//! Configuration file (`--config`): the options of `serve` as TOML. The command line overrides it.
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
use crate::exit::BadInput;

/// Parses the options of the file, then those of the command line.
pub(super) fn read(file: &Path, command_line: &[OsString]) -> Result<Serve, BadInput> {
    let there = |message: String| BadInput::at(file.display(), message);
    let text = std::fs::read_to_string(file).map_err(|error| there(error.to_string()))?;
    let table = DeTable::parse(&text).map_err(|error| there(error.to_string()))?;
    let mut words = vec![OsString::from("concord serve")];
    for (key, value) in table.get_ref() {
        let key = key.get_ref();
        if key == "config" {
            return Err(there("a configuration file cannot contain `config`".into()));
        }
        let values = match value.get_ref() {
            DeValue::Array(values) => values.iter().map(|value| value.get_ref()).collect(),
            one => vec![one],
        };
        for value in values {
            let word = match value {
                DeValue::String(text) => format!("--{key}={text}"),
                DeValue::Integer(number) => format!("--{key}={number}"),
                DeValue::Boolean(true) => format!("--{key}"),
                DeValue::Boolean(false) => continue,
                _ => {
                    return Err(there(format!(
                        "{key}: expected a string, an integer, a boolean or an array of strings"
                    )));
                }
            };
            words.push(word.into());
        }
    }
    words.extend_from_slice(command_line);
    let command = Serve::augment_args(clap::Command::new("concord serve")).args_override_self(true);
    let matches = command.try_get_matches_from(words);
    let matches = matches.map_err(|error| there(reason(&error)))?;
    Serve::from_arg_matches(&matches).map_err(|error| there(reason(&error)))
}

/// The first line of an error, which is all that concerns a file.
fn reason(error: &clap::Error) -> String {
    let text = error.to_string();
    let line = text.lines().next().unwrap_or_default();
    line.trim_start_matches("error: ").to_owned()
}

/// The options after `serve`, without `--config`.
pub(super) fn command_line() -> Vec<OsString> {
    let mut words = std::env::args_os().skip_while(|word| word != "serve").skip(1);
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        if word == "--config" {
            words.next();
        } else if !word.to_string_lossy().starts_with("--config=") {
            kept.push(word);
        }
    }
    kept
}
