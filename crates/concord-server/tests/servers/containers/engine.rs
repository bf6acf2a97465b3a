//! A stand-in for a container engine.
//!
//! | a container has | through |
//! |---|---|
//! | a new IP at each start | a network namespace, on an isolated bridge |
//! | names of the others | its own hosts file |
//! | its host name, and the server as process 1 | UTS and PID namespaces |
//! | a read-only root, its volume and its secrets | a mount namespace, with this machine's `/usr` |
//! | the image's user, without capabilities | a user namespace. That user owns all files |

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::files::{Probe, Spec};
use crate::harness::{Process, SERVER, wait_for};

/// The variable that marks the test process inside its namespaces.
const INSIDE: &str = "TEST_IS_IN_NAMESPACES";
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const NETWORK: &str = "mount -t tmpfs tmpfs /run
ip link set lo up
ip link add name pods type bridge
ip address add 10.77.0.1/24 dev pods
ip link set pods up";
/// A script that checks whether this machine allows the namespaces of a container.
const TRIAL: &str = "ip netns add trial
ip link add name trial type veth peer name eth0 netns trial
nsenter --net=/run/netns/trial unshare --uts --pid --fork unshare --map-user=1 --root=/ curl -V";

/// Runs the calling test again in new user, mount and network namespaces, where this returns
/// `true`.
pub(super) fn is_inside() -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }

    let isolated = |script: String| {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "--net", "sh", "-ec", &script]);
        command.env("PATH", PATH).env(INSIDE, "1");
        command
    };
    let trial = isolated(format!("{NETWORK}\n{TRIAL}")).output();
    if !trial.as_ref().is_ok_and(|output| output.status.success()) {
        println!("tool absent: namespaces, ip or curl: containers were not tested: {trial:?}");
        return false;
    }

    let mut command =
        isolated(format!("{NETWORK}\nexec \"$0\" --exact --include-ignored --nocapture \"$1\""));
    command.arg(std::env::current_exe().expect("the test binary"));
    let output = command.arg(std::thread::current().name().expect("a test")).output();
    let output = output.expect("unshare");
    let text = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
    println!("{text}");
    assert!(output.status.success() && text.contains("1 passed"), "the test failed: see above");
    false
}

pub(super) struct Engine {
    pods: Vec<Pod>,
    /// The last byte of the latest IP.
    last_ip: u8,
    directory: TempDir,
}

/// A network namespace, with one container that may have exited.
pub(super) struct Pod {
    pub(super) spec: Spec,
    pub(super) ip: Ipv4Addr,
    directory: PathBuf,
    /// The parent of the server, which passes its exit code on.
    process: Option<Process>,
}

impl Engine {
    pub(super) fn new() -> Self {
        Self { pods: Vec::new(), last_ip: 1, directory: tempfile::tempdir().expect("a directory") }
    }

    /// The directory that contains the secrets and the volumes.
    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn pods(&self) -> &[Pod] {
        &self.pods
    }

    pub(super) fn pod(&mut self, spec: &Spec) -> &mut Pod {
        self.pods.iter_mut().find(|pod| pod.spec.host == spec.host).expect("a pod")
    }

    /// Starts a pod with a new IP. Only its own name is up to date until [`Self::publish`].
    pub(super) fn create(&mut self, spec: &Spec) {
        self.last_ip += 1;
        let (ip, link) = (Ipv4Addr::new(10, 77, 0, self.last_ip), format!("pod{}", self.last_ip));
        shell(&format!(
            "ip netns add {ip}
             ip link add name {link} type veth peer name eth0 netns {ip}
             ip link set {link} master pods up
             nsenter --net=/run/netns/{ip} sh -ec \
                 'ip link set lo up; ip address add {ip}/24 dev eth0; ip link set eth0 up'"
        ));

        let volume = self.path().join(&spec.volume.0);
        fs::create_dir_all(volume.join("lost+found")).expect("a volume");
        let mut pod = Pod { spec: spec.clone(), ip, directory: self.path().into(), process: None };

        // The pod inherits its predecessor's hosts entries for the other pods, which may be stale.
        let known = fs::read_to_string(pod.file("hosts")).unwrap_or_default();
        let others = known.lines().filter(|line| !line.contains(&format!(" {}", spec.name)));
        let others: String = others.map(|line| format!("{line}\n")).collect();
        fs::write(pod.file("hosts"), pod.hosts_line() + &others).expect("a hosts file");
        pod.start();
        self.pods.push(pod);
    }

    /// Gives every pod the current addresses of all pods.
    pub(super) fn publish(&self) {
        let lines: String = self.pods.iter().map(Pod::hosts_line).collect();
        for pod in &self.pods {
            fs::write(pod.file("hosts"), format!("127.0.0.1 localhost\n{lines}")).expect("a file");
        }
    }

    /// Kills a pod if it is still running. Its IP becomes unreachable.
    pub(super) fn delete(&mut self, spec: &Spec) {
        let ip = self.pod(spec).ip;
        // The link goes first, as when a machine fails: the peers see no closed connection.
        shell(&format!("ip link delete pod{}; ip netns delete {ip}", ip.octets()[3]));
        self.pods.retain(|pod| pod.ip != ip);
    }

    /// [Terminates](Pod::terminate) all pods at once.
    pub(super) fn terminate_all(&mut self) {
        let begin = Instant::now();
        self.pods.iter().for_each(Pod::send_sigterm);
        self.pods.iter_mut().for_each(|pod| pod.await_termination(begin));
    }

    pub(super) fn delete_volume(&self, spec: &Spec) {
        fs::remove_dir_all(self.path().join(&spec.volume.0)).expect("a volume");
    }

    /// Waits for a condition, during which no container may exit.
    pub(super) fn wait(&mut self, what: &str, condition: impl Fn(&Self) -> bool) {
        wait_for(what, || {
            for pod in &mut self.pods {
                assert_eq!(pod.exit_code(), None, "{} has exited: {what}", pod.spec.host);
            }
            std::thread::sleep(Duration::from_millis(100));
            condition(self).then_some(())
        });
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.pods.clear();
        let files = fs::read_dir(self.path()).into_iter().flatten().flatten();
        for path in files.map(|file| file.path()) {
            if std::thread::panicking() && path.extension().is_some_and(|it| it == "log") {
                let log = fs::read_to_string(&path).unwrap_or_default();
                eprintln!("{}:\n{log}", path.display());
            }
        }
    }
}

impl Pod {
    /// Starts or restarts the container.
    pub(super) fn start(&mut self) {
        let log = File::options().create(true).append(true).open(self.file("log"));
        let mut log = log.expect("a log");
        writeln!(log, "a container starts at {}", self.ip).expect("a log");
        let _ = fs::remove_file(self.file("pid"));
        let argv = [&self.spec.entrypoint[..], &self.spec.arguments].concat();
        let mut command = self.command(&argv, "pid");
        command.stdout(log.try_clone().expect("a file")).stderr(log);
        self.process = Some(Process(command.spawn().expect("nsenter")));
    }

    /// Sends SIGTERM, after which the container must exit with code 0 within its grace period.
    pub(super) fn terminate(&mut self) {
        let begin = Instant::now();
        self.send_sigterm();
        self.await_termination(begin);
    }

    fn send_sigterm(&self) {
        shell(&format!("kill -TERM $(cat '{}')", self.file("pid").display()));
    }

    fn await_termination(&mut self, begin: Instant) {
        assert_eq!(self.wait_for_exit(), 0, "{}", self.spec.host);
        assert!(begin.elapsed() < self.spec.grace, "{} exceeded its grace period", self.spec.host);
    }

    pub(super) fn wait_for_exit(&mut self) -> i32 {
        let code = wait_for("an exit", || self.exit_code());
        self.process = None;
        code
    }

    /// Runs a command with the container's files, variables and network.
    pub(super) fn exec(&self, argv: &[String]) -> Output {
        self.command(argv, "exec").output().expect("nsenter")
    }

    /// Runs a shell script like [`exec`](Self::exec), and returns its output. It must succeed.
    pub(super) fn run_script(&self, script: &str, input: Stdio) -> Vec<u8> {
        let mut command = self.command(&["sh", "-c", script].map(String::from), "exec");
        let output = command.stdin(input).output().expect("nsenter");
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.file("log")).expect("a log")
    }

    pub(super) fn is_live(&self) -> bool {
        self.spec.liveness.as_ref().is_none_or(|probe| self.passes(probe))
    }

    pub(super) fn is_ready(&self) -> bool {
        self.passes(self.spec.readiness.as_ref().expect("a readiness probe"))
    }

    fn passes(&self, probe: &Probe) -> bool {
        let (path, port, timeout) = match probe {
            Probe::Command(argv) => return self.exec(argv).status.success(),
            Probe::Http { path, port, timeout } => (path, *port, *timeout),
        };
        let get = || {
            let address = SocketAddr::from((self.ip, port));
            let mut stream = TcpStream::connect_timeout(&address, timeout)?;
            stream.set_read_timeout(Some(timeout))?;
            let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\n\r\n");
            stream.write_all(request.as_bytes())?;
            let mut status = [0; 12];
            stream.read_exact(&mut status).map(|()| status)
        };
        get().is_ok_and(|status| status.ends_with(b" 200"))
    }

    fn exit_code(&mut self) -> Option<i32> {
        let status = self.process.as_mut()?.0.try_wait().expect("a process")?;
        Some(status.code().unwrap_or(-1))
    }

    /// The command for a container. It writes its process ID to the file with the suffix `record`.
    fn command(&self, argv: &[String], record: &str) -> Command {
        let Spec { host, binary, release, user, volume, secrets, .. } = &self.spec;
        let release = release.as_deref().unwrap_or_else(|| SERVER.as_ref()).display();
        let mut mounts = format!("attach '{release}' {binary}\nattach {host}.hosts /etc/hosts\n");
        for (name, path) in secrets.iter().chain([volume]) {
            mounts += &format!("attach {name} {path}\n");
        }
        let script = format!(
            "read pid rest < /proc/self/stat; echo $pid > {host}.{record}
             hostname {host}
             mkdir -p root; mount -t tmpfs tmpfs root
             attach() {{
                 mkdir -p root${{2%/*}}
                 if [ -d \"$1\" ]; then mkdir -p root$2; else : > root$2; fi
                 mount --rbind \"$1\" root$2
             }}
             for path in /usr /lib /lib64 /proc /dev; do [ ! -e $path ] || attach $path $path; done
             mount -t tmpfs tmpfs root/usr/local/bin
             {mounts}
             echo 'hosts: files' > root/etc/nsswitch.conf
             mount -o remount,bind,ro root
             exec unshare --map-user={user} --map-group={user} --root=root --wd=/ \"$@\""
        );

        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{}", self.ip));
        command.args(["unshare", "--mount", "--uts", "--pid", "--kill-child"]);
        command.args(["sh", "-ec", &script, "sh"]).args(argv);
        command.env_clear().env("PATH", PATH).env("HOSTNAME", host);
        command.envs(self.spec.variables.clone()).current_dir(&self.directory).stdin(Stdio::null());
        command
    }

    fn file(&self, suffix: &str) -> PathBuf {
        self.directory.join(format!("{}.{suffix}", self.spec.host))
    }

    fn hosts_line(&self) -> String {
        format!("{} {}\n", self.ip, self.spec.name)
    }
}

impl Drop for Pod {
    /// Kills the server and not its parent, whose exit then proves that the volume is free.
    fn drop(&mut self) {
        if self.exit_code().is_none()
            && let Some(mut parent) = self.process.take()
            && let Ok(pid) = fs::read_to_string(self.file("pid"))
        {
            let kill = Command::new("sh").args(["-c", &format!("kill -KILL {pid}")]).status();
            if kill.is_ok_and(|status| status.success()) {
                let _ = parent.0.wait();
            }
        }
    }
}

fn shell(script: &str) {
    let output = Command::new("sh").args(["-ec", script]).output().expect("a shell");
    assert!(output.status.success(), "{script}: {output:?}");
}
