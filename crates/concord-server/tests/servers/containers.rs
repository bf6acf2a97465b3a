//! The Dockerfile, the Compose file and the StatefulSet of `deploy/`, run in namespaces.
//!
//! The commands, variables, mounts and probes come from the files. The tests act as the container
//! engine and the operator, following `docs/containers.md`.
//!
//! They do not build the image, validate the files against the schemas of Docker and Kubernetes, or
//! cover the ownership of volumes, resource limits and DNS caches.

mod clients;
mod engine;
mod files;

use std::fs::{self, File};
use std::net::SocketAddr;
use std::process::Stdio;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use runtime::TlsClient;

use crate::harness::{earlier_binary, wait_for, write_certificates};
use clients::{Clients, PASSWORD};
use engine::{Engine, Pod, is_inside};
use files::{Manifest, Spec};

struct Scenario<'a> {
    engine: &'a mut Engine,
    clients: &'a Clients,
    begin: Instant,
}

impl Scenario<'_> {
    fn run(mut engine: Engine, clients: &Clients, steps: impl FnOnce(&mut Scenario<'_>)) {
        let mut scenario = Scenario { engine: &mut engine, clients, begin: Instant::now() };
        clients.watch(|| steps(&mut scenario));
    }

    /// Starts the first pod, which must wait alone, and then the others.
    fn bootstrap(&mut self, pods: &[Spec]) {
        self.create(&pods[..1]);
        self.engine.wait("the first pod is live", |engine| engine.pods()[0].is_live());
        std::thread::sleep(Duration::from_secs(1));
        assert!(!self.engine.pods()[0].is_ready(), "a pod without a quorum is ready");
        self.create(&pods[1..]);
        self.settle("first start");
    }

    /// Kills all pods, and starts them with new IPs. Their names are stale at first.
    fn move_all(&mut self, pods: &[Spec]) {
        pods.iter().for_each(|pod| self.engine.delete(pod));
        pods.iter().for_each(|pod| self.engine.create(pod));
        self.engine.wait("liveness", |engine| engine.pods().iter().all(Pod::is_live));
        std::thread::sleep(Duration::from_secs(1));
        self.engine.publish();
        self.settle("new IPs for all");
    }

    /// Replaces each pod as soon as the previous one is ready, without the pause `minReadySeconds`.
    fn roll(&mut self, pods: &[Spec]) {
        let ids = self.ids(pods);
        for pod in pods.iter().rev() {
            self.engine.pod(pod).terminate();
            self.engine.delete(pod);
            self.create(std::slice::from_ref(pod));
            self.await_readiness("a rolling restart");
        }
        self.settle("a rolling restart");
        assert_eq!(self.ids(pods), ids);
    }

    /// Replaces a pod with one that cannot link to the others, so that a rollout waits for ever.
    fn stall_rollout(&mut self, pod: &Spec) {
        self.engine.pod(pod).terminate();
        self.engine.delete(pod);
        self.create(std::slice::from_ref(pod));

        let writes = self.clients.writes.load(Relaxed);
        self.engine.wait("the upgrade step in the log, and writes at the others", |engine| {
            engine.pods().last().is_some_and(|pod| pod.log().contains("stop all nodes"))
                && self.clients.writes.load(Relaxed) >= writes + 10
        });
        let pod = self.engine.pod(pod);
        assert!(pod.is_live() && !pod.is_ready());
    }

    /// Runs the guide's scripts for a copy and for a rollback, in a pod that has the volume.
    fn save_and_restore_volume(&mut self, pod: &Spec) {
        let mut idle = pod.clone();
        idle.entrypoint = vec!["sleep".into()];
        idle.arguments = vec!["infinity".into()];
        let archive = self.engine.path().join("volume.tar");
        let stray = self.engine.path().join(&pod.volume.0).join("stray.log");

        self.engine.create(&idle);
        let pod = self.engine.pod(&idle);
        let saved = pod.run_script(files::upgrade_script("save"), Stdio::null());
        fs::write(&archive, saved).expect("a file");
        fs::write(&stray, "").expect("a file");
        pod.run_script(
            files::upgrade_script("restore"),
            File::open(archive).expect("a file").into(),
        );
        assert!(!stray.exists());
        self.engine.delete(&idle);
    }

    fn lose_volume(&mut self, pod: &Spec) {
        let (old, pods) = (self.id(pod), std::slice::from_ref(pod));
        self.engine.delete(pod);
        self.engine.delete_volume(pod);
        self.create(pods);
        self.settle(&format!("{} lost its volume", pod.host));
        assert!(self.id(pod) > old, "a node ID was reused");
    }

    /// Loses two of three volumes, and forces the recovery of the third.
    fn lose_quorum(&mut self, pods: &[Spec]) {
        let (lost, survivor) = pods.split_at(2);
        // With the first pod down, the survivor is in every quorum, so it has all writes.
        self.engine.delete(&lost[0]);
        self.await_readiness("two pods");
        let writes = self.clients.writes.load(Relaxed);
        self.engine.wait("writes", |_| self.clients.writes.load(Relaxed) >= writes + 10);
        self.engine.delete(&lost[1]);
        lost.iter().for_each(|pod| self.engine.delete_volume(pod));
        self.create(lost);
        self.engine.wait("advice", |engine| engine.pods()[1].log().contains("ctl rescue"));
        self.engine.wait("pods that are live and not ready", |engine| {
            engine.pods().iter().all(|pod| pod.is_live() && !pod.is_ready())
        });

        pods.iter().for_each(|pod| self.engine.delete(pod));
        let mut rescue = survivor[0].clone();
        rescue.arguments = ["ctl", "rescue", "/data", "--accept-loss"].map(String::from).into();
        self.engine.create(&rescue);
        assert_eq!(self.engine.pod(&rescue).wait_for_exit(), 0);
        self.engine.delete(&rescue);
        self.create(pods);
        self.settle("forced recovery");
    }

    /// `kubectl apply`: creates the missing pods, and deletes the others. Their volumes remain.
    fn apply(&mut self, manifest: &Manifest) {
        let running: Vec<Spec> = self.engine.pods().iter().map(|pod| pod.spec.clone()).collect();
        let mut wanted = manifest.pods();
        let has = |pods: &[Spec], pod: &Spec| pods.iter().any(|other| other.host == pod.host);

        for pod in running.iter().filter(|pod| !has(&wanted, pod)) {
            self.engine.delete(pod);
        }
        wanted.retain(|pod| !has(&running, pod));
        self.create(&wanted);
    }

    fn create(&mut self, pods: &[Spec]) {
        pods.iter().for_each(|pod| self.engine.create(pod));
        self.engine.publish();
    }

    /// Waits until all pods are ready, and meanwhile routes the clients to the ready ones.
    fn await_readiness(&mut self, what: &str) {
        self.engine.wait(what, |engine| {
            let ready = engine.pods().iter().filter(|pod| pod.is_ready());
            let ready: Vec<_> = ready.map(address).collect();
            self.clients.endpoints.lock().expect("endpoints").clone_from(&ready);
            ready.len() == engine.pods().len()
        });
    }

    /// Waits until the pods, and no other nodes, are one healthy cluster that acknowledges writes.
    fn settle(&mut self, what: &str) {
        self.await_readiness(what);
        let writes = self.clients.writes.load(Relaxed);
        self.engine.wait(&format!("{what}: ctl status, liveness and writes"), |engine| {
            let status = ctl(&engine.pods()[0], &["status", "--json"]);
            status.is_ok_and(|nodes| nodes.lines().count() == engine.pods().len())
                && engine.pods().iter().all(Pod::is_live)
                && self.clients.writes.load(Relaxed) >= writes + 10
        });
        println!("{:.1?}: {what}", self.begin.elapsed());
    }

    fn ids(&mut self, pods: &[Spec]) -> Vec<u32> {
        pods.iter().map(|pod| self.id(pod)).collect()
    }

    fn id(&mut self, pod: &Spec) -> u32 {
        let address = address(self.engine.pod(pod));
        let info = wait_for("INFO", || self.clients.connect(address)?.call(&[b"INFO"]));
        let id = info.text().lines().find_map(|line| line.strip_prefix("raft_node_id:"));
        id.expect("an ID").trim_start_matches('n').parse().expect("a number")
    }
}

fn address(pod: &Pod) -> SocketAddr {
    SocketAddr::from((pod.ip, pod.spec.client_port))
}

/// Runs `ctl` in a pod, without connection options.
fn ctl(pod: &Pod, arguments: &[&str]) -> Result<String, String> {
    let words = ["concord-server", "ctl"].iter().chain(arguments).map(|&word| word.into());
    let output = pod.exec(&words.collect::<Vec<_>>());
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(text);
    }
    let error = format!("ctl {}: {text}{}", arguments[0], String::from_utf8_lossy(&output.stderr));
    eprintln!("{error}");
    Err(error)
}

/// An engine with the password in the file `password` of this directory.
fn engine_with_password(directory: &str) -> Engine {
    let engine = Engine::new();
    let directory = engine.path().join(directory);
    fs::create_dir(&directory).expect("a directory");
    fs::write(directory.join("password"), format!("{PASSWORD}\n")).expect("a file");
    engine
}

/// An engine with the secrets of the manifest, and clients that trust its CA.
fn kubernetes(manifest: &Manifest) -> (Engine, Clients) {
    let engine = engine_with_password("concord-password");
    let certificates = engine.path().join("concord-tls");
    fs::create_dir(&certificates).expect("a directory");
    write_certificates(
        &certificates,
        &[format!("*.{}", manifest.domain()), manifest.client_name()],
    );
    let authority = TlsClient::read(certificates.join("ca.crt")).expect("a CA");
    (engine, Clients::new(Some((authority, manifest.client_name()))))
}

#[test]
fn stateful_set_survives_restarts_volume_loss_and_scaling() {
    let mut manifest = Manifest::read();
    if !is_inside() {
        return;
    }

    let (engine, clients) = kubernetes(&manifest);
    let initial = &manifest.pods();

    Scenario::run(engine, &clients, |scenario| {
        scenario.bootstrap(initial);
        scenario.move_all(initial);
        scenario.roll(initial);
        initial.iter().for_each(|pod| scenario.lose_volume(pod));

        manifest.follow_guide("grow");
        scenario.apply(&manifest);
        scenario.settle("3 to 5");
        let pods = manifest.pods();
        let ids = scenario.ids(&pods);
        // An upgrade applies the manifest again.
        scenario.apply(&manifest);
        assert_eq!(scenario.ids(&pods), ids);
        // All five have joined by now, and two are not in the list of initial members.
        scenario.move_all(&pods);

        manifest.follow_guide("shrink");
        for pod in pods[manifest.pods().len()..].iter().rev() {
            let id = scenario.id(pod).to_string();
            ctl(scenario.engine.pod(&pods[0]), &["remove", &id]).expect("a removal");
            // Kubernetes restarts the container until the StatefulSet is scaled down.
            let removed = scenario.engine.pod(pod);
            removed.wait_for_exit();
            removed.start();
            assert_eq!(removed.wait_for_exit(), 2, "a removed node starts");
        }
        scenario.apply(&manifest);
        pods[manifest.pods().len()..].iter().for_each(|pod| scenario.engine.delete_volume(pod));
        scenario.settle("5 to 3");
    });
}

#[test]
#[ignore = "needs the binary of 0.1.7: see `cargo xtask compat --binary`"]
fn stateful_set_upgrades_after_stalled_rollout() {
    let release = earlier_binary().expect("CONCORD_OLD names no earlier binary");
    let mut manifest = Manifest::read();
    if !is_inside() {
        return;
    }

    let (engine, clients) = kubernetes(&manifest);
    let new = manifest.pods();
    let with_release = |pod: &Spec| Spec { release: Some(release.clone()), ..pod.clone() };
    let old: Vec<Spec> = new.iter().map(with_release).collect();

    Scenario::run(engine, &clients, |scenario| {
        scenario.bootstrap(&old);
        let ids = scenario.ids(&old);
        scenario.stall_rollout(&new[2]);

        manifest.follow_upgrade_step(1);
        scenario.engine.terminate_all();
        scenario.apply(&manifest);
        assert!(scenario.engine.pods().is_empty());
        old.iter().for_each(|pod| scenario.save_and_restore_volume(pod));

        manifest.follow_upgrade_step(3);
        scenario.apply(&manifest);
        scenario.settle("the upgrade");
        assert_eq!(scenario.ids(&new), ids);
    });
}

#[test]
#[cfg(target_os = "linux")]
fn restore_script_replaces_volume_only_with_whole_archive() {
    let directory = tempfile::tempdir().expect("a directory");
    let [volume, archive] = ["volume", "volume.tar"].map(|name| directory.path().join(name));
    let run = |variable, input: &[u8]| {
        fs::write(&archive, input).expect("a file");
        let script = files::upgrade_script(variable).replace("cd /data", "cd volume");
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &script]).current_dir(&directory);
        shell.stdin(File::open(&archive).expect("a file")).output().expect("a shell")
    };
    let names = || {
        let entries = fs::read_dir(&volume).expect("a directory");
        let mut names: Vec<_> = entries.map(|it| it.expect("an entry").file_name()).collect();
        names.sort();
        names
    };

    fs::create_dir_all(volume.join("lost+found")).expect("a directory");
    fs::write(volume.join("1.log"), [1; 4_096]).expect("a file");
    fs::write(volume.join("identity"), "saved").expect("a file");
    fs::write(volume.join("member"), "1").expect("a file");
    let saved = run("save", b"").stdout;
    fs::rename(volume.join("1.log"), volume.join("2.log")).expect("a rename");

    // `tar` accepts an archive that ends between two files, as the last two of these do.
    for len in [0, 1_000, 512 + 4_096, 512 + 4_096 + 1_024] {
        assert!(!run("restore", &saved[..len]).status.success(), "{len}");
        assert_eq!(names(), ["2.log", "identity", "lost+found", "member"], "{len}");
    }
    assert!(run("restore", &saved).status.success());
    assert_eq!(names(), ["1.log", "identity", "lost+found", "member"]);
}

#[test]
fn compose_survives_volume_and_quorum_loss() {
    let services = files::compose();
    if !is_inside() {
        return;
    }
    Scenario::run(engine_with_password("secrets"), &Clients::new(None), |scenario| {
        scenario.bootstrap(&services);
        scenario.move_all(&services);
        scenario.lose_volume(&services[0]);
        scenario.lose_quorum(&services);
    });
}

#[test]
fn image_runs_single_node_and_requires_password() {
    let mut spec = files::image("0123456789ab");
    if !is_inside() {
        return;
    }
    Scenario::run(engine_with_password("secrets"), &Clients::new(None), |scenario| {
        scenario.engine.create(&spec);
        assert_eq!(scenario.engine.pod(&spec).wait_for_exit(), 2);
        assert!(scenario.engine.pod(&spec).log().contains("password"));
        scenario.engine.delete(&spec);

        spec.set("CONCORD_PASSWORD_FILE", "/run/secrets/password");
        spec.secrets.push(("secrets".into(), "/run/secrets".into()));
        // Docker gives each new container another host name.
        for host in ["123456789abc", "23456789abcd"] {
            (spec.host, spec.name) = (host.into(), host.into());
            scenario.engine.create(&spec);
            scenario.settle("a new container");
            if host.starts_with('1') {
                scenario.engine.pod(&spec).terminate();
                scenario.engine.delete(&spec);
            }
        }
    });
}
