//! Environment variables: `CONCORD_MEMORY_MAX=2G` stands for `--memory-max 2G`.
//!
//! They are turned into arguments, because clap's own support would rank them below the
//! configuration file, and has no way to ignore the variables that Kubernetes injects.

use std::ffi::OsString;

use clap::{Arg, Command};

/// The visible options of a command, each with the name of its variable.
pub(crate) fn variables(command: &Command) -> impl Iterator<Item = (&Arg, String)> {
    command.get_arguments().filter(|option| !option.is_hide_set()).filter_map(|option| {
        let long = option.get_long().filter(|long| !matches!(*long, "help" | "version"))?;
        Some((option, format!("CONCORD_{}", long.to_ascii_uppercase().replace('-', "_"))))
    })
}

/// The arguments for the variables that are set, unless their options are among `given`.
pub(crate) fn arguments(command: &Command, given: &[OsString]) -> Vec<OsString> {
    let mut args = Vec::new();
    for (option, variable) in variables(command) {
        let long = option.get_long().unwrap_or_default();
        let value = std::env::var_os(variable).filter(|_| !has_option(given, long));
        let takes_value = option.get_action().takes_values();
        args.extend(value.and_then(|value| argument(long, takes_value, value)));
    }
    args
}

/// Returns the `CONCORD_` variables that are set but match no option of these commands.
pub(crate) fn unknown<'a>(commands: impl Iterator<Item = &'a Command>) -> Vec<String> {
    let known: Vec<String> = commands.flat_map(variables).map(|(_, name)| name).collect();
    let is_unknown = |(name, value): (OsString, OsString)| {
        let name = name.into_string().ok().filter(|name| name.starts_with("CONCORD_"))?;
        (!known.contains(&name) && !is_injected(&name, &value.to_string_lossy())).then_some(name)
    };
    std::env::vars_os().filter_map(is_unknown).collect()
}

/// Whether a variable has a form that Kubernetes sets for each service, such as `X_SERVICE_HOST`,
/// `X_PORT=tcp://...` and `X_PORT_6379_TCP_ADDR`.
fn is_injected(name: &str, value: &str) -> bool {
    name.contains("_SERVICE_") || name.contains("_PORT_") || value.starts_with("tcp://")
}

/// Whether the option `--long` is among the arguments.
pub(crate) fn has_option(args: &[OsString], long: &str) -> bool {
    args.iter().any(|arg| {
        let arg = arg.to_string_lossy();
        arg.strip_prefix("--").and_then(|rest| rest.split('=').next()) == Some(long)
    })
}

fn argument(long: &str, takes_value: bool, value: OsString) -> Option<OsString> {
    let text = value.to_string_lossy().to_ascii_lowercase();
    // Kubernetes sets CONCORD_PORT=tcp://... in a namespace with a service named `concord`.
    if text.is_empty() || text.starts_with("tcp://") && long.ends_with("port") {
        return None;
    }
    let mut arg = OsString::from(format!("--{long}"));
    match text.as_str() {
        "false" | "0" | "no" if !takes_value => return None,
        "true" | "1" | "yes" if !takes_value => {}
        // The parser rejects any other value of a flag.
        _ => arg.extend(["=".into(), value]),
    }
    Some(arg)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_variables_to_arguments() {
        let arg = |long, takes_value, value: &str| argument(long, takes_value, value.into());
        assert_eq!(arg("data", true, "/Data"), Some("--data=/Data".into()));
        assert_eq!(arg("open", false, "True"), Some("--open".into()));
        assert_eq!(arg("open", false, "off"), Some("--open=off".into()));
        assert_eq!(arg("step-limit", true, "0"), Some("--step-limit=0".into()));
        assert_eq!([arg("open", false, "0"), arg("data", true, "")], [None, None]);
        assert_eq!(arg("port", true, "tcp://10.0.0.1:6379"), None);
        let given = ["--port=1".into(), "--tls-ca".into()];
        assert_eq!(["port", "tls-ca", "tls"].map(|it| has_option(&given, it)), [true, true, false]);
    }
}
