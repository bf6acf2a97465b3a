//! Timeout handling: kills the processes of CI steps that hang.
//!
//! A hung test is a descendant of cargo, and keeps its step's output pipe open. So all descendants
//! of this process are killed. A process group per step is not used, because Ctrl-C would not reach
//! it.

use std::process::Command;

use crate::shell;

/// Kills every program that `ancestor` has started, directly or not.
pub(super) fn descendants(ancestor: u32) -> Result<(), String> {
    // The `ps` of Git for Windows uses its own process IDs.
    if !cfg!(unix) {
        return Err("killing a step is supported only on Unix".to_owned());
    }

    let found = find_descendants(ancestor, &shell::check(list())?);
    // Use the shell builtin, because `kill` may not be installed. It fails for processes that have
    // already exited, such as `ps`.
    let mut kill = Command::new("sh");
    kill.args(["-c", "kill -9 \"$@\"", "sh"]).args(found.iter().map(u32::to_string));
    shell::run(kill, None).map(drop)
}

fn list() -> Command {
    let mut command = Command::new("ps");
    command.args(["-A", "-o", "pid=", "-o", "ppid="]);
    command
}

/// `list` has one line per process, with its PID and parent PID. The result lists parents before
/// children, so that a parent is killed before it can restart a child.
fn find_descendants(ancestor: u32, list: &str) -> Vec<u32> {
    let pair = |line: &str| {
        let mut numbers = line.split_whitespace().map(str::parse::<u32>);
        Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
    };
    let mut others: Vec<(u32, u32)> = list.lines().filter_map(pair).collect();
    others.retain(|(process, _)| *process != ancestor);
    let mut found = vec![ancestor];
    while let Some(index) = others.iter().position(|(_, parent)| found.contains(parent)) {
        found.push(others.remove(index).0);
    }
    found.split_off(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descendants_are_listed_parents_first() {
        let list = "  1  0\n 12 30\n 20  1\n 21  1\n 30 20\n 31 21\n 40 12\nno numbers\n";
        assert_eq!(find_descendants(20, list), [30, 12, 40]);
        assert_eq!(find_descendants(40, list), [0; 0]);
    }

    #[cfg(unix)]
    #[test]
    fn killing_grandchild_closes_its_pipe() {
        use std::io::{BufRead, BufReader, Read};
        use std::process::Stdio;

        if !shell::succeeds(list()) {
            return println!("tool absent: ps: a step that hangs cannot be stopped");
        }

        let mut command = Command::new("sh");
        command.args([
            "-c",
            "sh -c '(sleep 30 & echo started; wait; echo survived) & wait'; echo over",
        ]);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        let mut printed = String::new();
        output.read_line(&mut printed).unwrap();

        descendants(child.id()).unwrap();
        output.read_to_string(&mut printed).unwrap();
        child.wait().unwrap();
        assert_eq!(printed, "started\nover\n");
    }
}
