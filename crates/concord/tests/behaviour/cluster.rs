//! The files in `examples/cluster`, which spread a campaign or a history over many machines.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use testkit::tools::PARALLEL;

use crate::common::temp_dir;

fn example(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/cluster").join(name)
}

/// Runs a command in `dir`, with `programs` at the front of `PATH`.
fn run(dir: &Path, programs: &Path, command: &mut Command) -> Output {
    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", programs.display());
    command.env("PATH", path).current_dir(dir).output().expect("a shell")
}

/// The directory of the `concord` binary.
fn binary_dir() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_concord")).parent().expect("a directory")
}

/// Writes a shell script that replaces the program `name`.
fn write_stub(dir: &Path, name: &str, script: &str) {
    let file = dir.join(name);
    fs::write(&file, format!("#!/bin/sh\n{script}\n")).expect("a program");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("a program");
}

#[test]
fn gnu_parallel_runs_a_campaign() {
    if PARALLEL.command().is_none() {
        return;
    }
    let dir = temp_dir("cluster-campaign");
    let mut script = Command::new(example("parallel.sh"));
    script.envs([("SEEDS", "200"), ("SHARDS", "3"), ("SIM", "--protocol paxos")]);
    let output = run(&dir, binary_dir(), &mut script);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("paxos"), "{output:?}");
    assert!(text.contains("  200 ") && text.contains("holds"), "{text}");
}

#[test]
fn gnu_parallel_handles_file_names_with_spaces() {
    if PARALLEL.command().is_none() {
        return;
    }

    let dir = temp_dir("cluster-history");
    let event = |kind: &str, function: &str, value: u32| {
        format!(
            "{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{function}\",\"key\":\"k\",\"value\":{value}}}\n"
        )
    };
    let calls = [("put", 1), ("get", 1), ("get", 2)];
    let history: String = calls
        .iter()
        .flat_map(|&(function, value)| ["invoke", "ok"].map(|kind| event(kind, function, value)))
        .collect();
    fs::write(dir.join("last night's run.jsonl"), history).expect("a file");

    let mut script = Command::new(example("history.sh"));
    script.args(["last night's run.jsonl", "--model", "kv"]).env("SHARDS", "3");
    let output = run(&dir, binary_dir(), &mut script);
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(text.starts_with("violated  last night's run.jsonl  (3 operations"), "{text}");
}

/// The shell command of the Kubernetes pods.
fn pod_command() -> String {
    let text = fs::read_to_string(example("kubernetes.yaml")).expect("the file");
    let (_, command) = text.split_once("- >\n").expect("a folded command");
    let lines = command.lines().take_while(|line| line.starts_with(&" ".repeat(14)));
    let command: Vec<&str> = lines.map(str::trim).collect();
    // Only a pod has this file.
    command.join(" ").replace("/dev/termination-log", "/dev/null")
}

#[test]
fn shards_are_retried_only_after_errors() {
    let dir = temp_dir("cluster-codes");
    // The stub logs its invocations, and exits with the code that the test sets.
    let concord = "echo \"$1\" >> calls; test \"$1\" = merge || exit $CODE";
    write_stub(&dir, "concord", concord);
    let mut scripts = vec![("slurm.sbatch", 1), ("kubernetes.yaml", 1)];
    if PARALLEL.command().is_some() {
        scripts.extend([("history.sh", 2), ("parallel.sh", 2)]);
    }

    for (name, shards) in scripts {
        // GNU parallel takes a second to start.
        let codes: &[i32] = if shards == 1 { &[0, 1, 3, 2] } else { &[3, 2] };
        for &code in codes {
            let mut command = Command::new("sh");
            match name {
                "kubernetes.yaml" => command.arg("-c").arg(pod_command()),
                _ => command.arg(example(name)),
            };
            command.env("CODE", code.to_string()).env("SHARDS", "2");
            command.envs([("SLURM_CPUS_PER_TASK", "1"), ("SLURM_ARRAY_TASK_ID", "1")]);
            command.env("JOB_COMPLETION_INDEX", "0");
            let output = run(&dir, &dir, &mut command);

            let calls = fs::read_to_string(dir.join("calls")).expect("calls");
            fs::remove_file(dir.join("calls")).expect("calls");
            let count = calls.lines().filter(|&call| call != "merge").count();
            let merges = calls.lines().filter(|&call| call == "merge").count();
            let is_failed = code == 2;
            match shards {
                // The scheduler retries a failed shard.
                1 => assert_eq!(
                    output.status.success(),
                    !is_failed,
                    "{name}, code {code}: {output:?}"
                ),
                // The script itself retries, for three attempts in total.
                _ => {
                    assert_eq!(
                        count,
                        if is_failed { 6 } else { 2 },
                        "{name}, code {code}: {output:?}"
                    )
                }
            }
            assert_eq!(merges, usize::from(shards > 1), "{name}, code {code}: {output:?}");
        }
    }
}

#[test]
fn scripts_reject_moreutils_parallel() {
    let dir = temp_dir("cluster-moreutils");
    write_stub(&dir, "parallel", "echo \"parallel: invalid option -- '-'\" >&2; exit 1");
    for name in ["history.sh", "parallel.sh"] {
        let output = run(&dir, &dir, &mut Command::new(example(name)));
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(2) && text.contains("needs GNU parallel"),
            "{output:?}"
        );
    }
}

#[test]
fn pod_thread_count_matches_cpu_request() {
    let text = fs::read_to_string(example("kubernetes.yaml")).expect("the file");
    let mut lines = text.lines().map(str::trim);
    assert!(lines.any(|line| line == "- name: RAYON_NUM_THREADS"));
    assert!(lines.any(|line| line == "resource: requests.cpu"));
}
