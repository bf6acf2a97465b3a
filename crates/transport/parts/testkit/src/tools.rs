//! Detection of optional external tools.
//!
//! Unrelated programs have the same names (`parallel` of moreutils, `node` for packet radio), so
//! each tool must identify itself.

use std::process::{Command, Stdio};

/// The name of a program, and the expected prefix of its `--version` output.
#[derive(Clone, Copy, Debug)]
pub struct Tool(&'static str, &'static str);

/// Node.js.
pub const NODE: Tool = Tool("node", "v");
/// GNU Parallel.
pub const PARALLEL: Tool = Tool("parallel", "GNU parallel");
/// Python 3.
pub const PYTHON: Tool = Tool("python3", "Python 3");
/// The load generator of Redis.
pub const REDIS_BENCHMARK: Tool = Tool("redis-benchmark", "redis-benchmark ");
/// The command-line client of Redis.
pub const REDIS_CLI: Tool = Tool("redis-cli", "redis-cli ");
/// Redis 7.0, whose replies the server matches.
pub const REDIS_SERVER: Tool = Tool("redis-server", "Redis server v=7.0.");
/// The checker of systemd units.
pub const SYSTEMD_ANALYZE: Tool = Tool("systemd-analyze", "systemd ");

impl Tool {
    /// A command that starts the tool. If the tool is absent, prints a line for CI and returns
    /// `None`.
    #[must_use]
    pub fn command(self) -> Option<Command> {
        let Self(name, version) = self;
        let reason = match Command::new(name).arg("--version").stdin(Stdio::null()).output() {
            Ok(output) if output.stdout.starts_with(version.as_bytes()) => {
                return Some(Command::new(name));
            }
            Ok(_) => "another program has this name",
            Err(_) => "not installed",
        };

        // A bare "parallel: not installed" would suggest that the tests ran serially.
        let title = if version.starts_with("GNU ") { version } else { name };
        println!("tool absent: {title}: {reason}");
        None
    }
}
