//! The files in `examples/cluster`, which spread a campaign or a history over many machines.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::common::folder;
use crate::common::tools::PARALLEL;

fn example(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/cluster").join(name)
}

/// Runs a command in `here`, and looks for programs in `programs` first.
fn run(here: &Path, programs: &Path, command: &mut Command) -> Output {
    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", programs.display());
    command.env("PATH", path).current_dir(here).output().expect("a shell")
}

/// The directory of the `concord` binary.
fn own() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_concord")).parent().expect("a folder")
}

/// Writes a program that stands for another one.
fn program(folder: &Path, name: &str, script: &str) {
    let file = folder.join(name);
    fs::write(&file, format!("#!/bin/sh\n{script}\n")).expect("a program");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("a program");
}

#[test]
fn gnu_parallel_runs_a_campaign() {
    if PARALLEL.command().is_none() {
        return;
    }
    let here = folder("cluster-campaign");
    let mut script = Command::new(example("parallel.sh"));
    script.envs([("SEEDS", "200"), ("SHARDS", "3"), ("SIM", "--protocol paxos")]);
    let ran = run(&here, own(), &mut script);
    let text = String::from_utf8_lossy(&ran.stdout);
    assert!(ran.status.success() && text.contains("paxos"), "{ran:?}");
    assert!(text.contains("  200 ") && text.contains("holds"), "{text}");
}

#[test]
fn gnu_parallel_checks_a_history_whose_name_has_spaces() {
    if PARALLEL.command().is_none() {
        return;
    }
    let here = folder("cluster-history");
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
    fs::write(here.join("last night's run.jsonl"), history).expect("a file");
    let mut script = Command::new(example("history.sh"));
    script.args(["last night's run.jsonl", "--model", "kv"]).env("SHARDS", "3");
    let ran = run(&here, own(), &mut script);
    let text = String::from_utf8_lossy(&ran.stdout);
    assert_eq!(ran.status.code(), Some(1), "{ran:?}");
    assert!(text.starts_with("violated  last night's run.jsonl  (3 operations"), "{text}");
}

/// The command of the pods, as a shell gets it.
fn pod() -> String {
    let text = fs::read_to_string(example("kubernetes.yaml")).expect("the file");
    let (_, command) = text.split_once("- >\n").expect("a folded command");
    let lines = command.lines().take_while(|line| line.starts_with(&" ".repeat(14)));
    let command: Vec<&str> = lines.map(str::trim).collect();
    // Only a pod has this file.
    command.join(" ").replace("/dev/termination-log", "/dev/null")
}

#[test]
fn findings_are_no_reason_to_run_a_shard_again() {
    let here = folder("cluster-codes");
    // It writes down its calls, and ends with the code that the test chose.
    let concord = "echo \"$1\" >> calls; test \"$1\" = merge || exit $CODE";
    program(&here, "concord", concord);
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
                "kubernetes.yaml" => command.arg("-c").arg(pod()),
                _ => command.arg(example(name)),
            };
            command.env("CODE", code.to_string()).env("SHARDS", "2");
            command.envs([("SLURM_CPUS_PER_TASK", "1"), ("SLURM_ARRAY_TASK_ID", "1")]);
            command.env("JOB_COMPLETION_INDEX", "0");
            let ran = run(&here, &here, &mut command);
            let calls = fs::read_to_string(here.join("calls")).expect("calls");
            fs::remove_file(here.join("calls")).expect("calls");
            let count = calls.lines().filter(|&call| call != "merge").count();
            let merges = calls.lines().filter(|&call| call == "merge").count();
            let is_failed = code == 2;
            match shards {
                // The scheduler starts a failed shard again.
                1 => assert_eq!(ran.status.success(), !is_failed, "{name}, code {code}: {ran:?}"),
                // The script does, three times in all.
                _ => {
                    assert_eq!(count, if is_failed { 6 } else { 2 }, "{name}, code {code}: {ran:?}")
                }
            }
            assert_eq!(merges, usize::from(shards > 1), "{name}, code {code}: {ran:?}");
        }
    }
}

#[test]
fn another_program_with_the_name_of_gnu_parallel_is_recognised() {
    let here = folder("cluster-moreutils");
    program(&here, "parallel", "echo \"parallel: invalid option -- '-'\" >&2; exit 1");
    for name in ["history.sh", "parallel.sh"] {
        let ran = run(&here, &here, &mut Command::new(example(name)));
        let text = String::from_utf8_lossy(&ran.stderr);
        assert!(ran.status.code() == Some(2) && text.contains("needs GNU parallel"), "{ran:?}");
    }
}

#[test]
fn a_pod_starts_as_many_threads_as_it_asked_for_cores() {
    let text = fs::read_to_string(example("kubernetes.yaml")).expect("the file");
    let mut lines = text.lines().map(str::trim);
    assert!(lines.any(|line| line == "- name: RAYON_NUM_THREADS"));
    assert!(lines.any(|line| line == "resource: requests.cpu"));
}
