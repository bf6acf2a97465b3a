//! `ctl backup` and `ctl restore`: files, pipes, memory limits and unfinished restores.

use std::fs;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;
use std::process::Command;

use crate::harness::{Client, Node, Outcome, SERVER, Site, ctl, wait_for};

/// A cluster of one node, at the newest cluster version.
struct Store {
    client: Client,
    node: Node,
    site: Site,
}

impl Store {
    fn start(options: &[&str]) -> Self {
        Self::start_in(Site::new(), options)
    }

    fn start_in(site: Site, options: &[&str]) -> Self {
        let node = site.single(options);
        node.wait("+OK", |node| node.request("CONFIG SET script-max-steps 50000000"));
        let client = wait_for("a node", || Client::connect(site.ports[0]));
        Self { client, node, site }
    }

    /// Runs a shell script in the directory of the site. `ctl` is a function there.
    fn shell(&self, script: &str) -> Outcome {
        let port = self.site.ports[0];
        let script =
            format!("ctl() {{ '{SERVER}' ctl --server 127.0.0.1:{port} \"$@\"; }}\n{script}");
        Outcome::of(Command::new("sh").args(["-ec", &script]).current_dir(self.site.path()))
    }

    /// Writes keys of 3,000 bytes with the names 0 and up.
    fn fill(&mut self, count: u32) {
        for number in 0..count {
            self.client.ask(&[b"SET", number.to_string().as_bytes(), &[b'v'; 3_000]]);
        }
    }

    fn wait_for_cluster_id(&self) {
        let id = || u64::from_str_radix(&self.node.request("CLUSTER ID"), 16).ok();
        wait_for("a cluster ID", id);
    }

    fn keys(&mut self) -> String {
        self.client.run("DBSIZE").text().to_owned()
    }
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).expect("a file").permissions().mode() & 0o777
}

#[test]
fn concurrent_backups_are_intact() {
    let mut store = Store::start(&[]);
    store.fill(300);
    let script = "for name in shop.hourly shop.daily shop.daily; do ctl backup $name & jobs=\"$jobs $!\"; done
        for job in $jobs; do wait $job; done
        ctl verify shop.hourly; ctl verify shop.daily; ls";
    let text = store.shell(script).expect(0, &["hourly: intact, 300", "daily: intact, 300"]);
    assert!(!text.contains("partial"), "{text}");
}

#[test]
fn backup_of_another_cluster_is_not_replaced() {
    let mut old = Store::start(&[]);
    old.client.run("SET lock ann");
    old.wait_for_cluster_id();
    let text = old.shell("ctl backup nightly; ctl backup nightly; ls").expect(0, &[]);
    assert!(!text.contains("kept"), "{text}");
    let nightly = old.site.path().join("nightly");
    let good = fs::read(&nightly).expect("a backup");

    // The first attempt may precede the new cluster's ID.
    let new = Store::start(&[]);
    let online = format!("ctl backup '{}'", nightly.display());
    new.shell(&online).expect(2, &["is a backup of cluster", "--replace"]);
    new.wait_for_cluster_id();
    for script in [&online, &format!("cp -R 1 copy; {online} --folder copy")] {
        new.shell(script).expect(2, &["is a backup of cluster", "this cluster is"]);
    }
    assert_eq!(fs::read(&nightly).expect("a backup"), good);

    new.shell(&format!("{online} --replace; {online}; {online} --folder copy")).expect(0, &[]);
    let text = old.shell("ctl verify nightly; ls").expect(0, &["intact, 0 commands"]);
    assert!(!text.contains("kept") && !text.contains("partial"), "{text}");
}

#[test]
fn file_without_cluster_id_is_kept_once() {
    let store = Store::start(&[]);
    store.wait_for_cluster_id();
    let path = |name| store.site.path().join(name);
    let older = "*2\r\n$4\r\nECHO\r\n$21\r\nend of backup after 0\r\n";
    fs::write(path("nightly"), older).expect("a file");
    fs::write(path("nightly.kept-1"), "taken").expect("a file");

    store.shell("ctl backup nightly; ctl backup nightly").expect(0, &["nightly.kept-2"]);
    let kept = ["nightly.kept-1", "nightly.kept-2", "nightly.kept-3"];
    let kept = kept.map(|name| fs::read_to_string(path(name)).unwrap_or_default());
    assert_eq!(kept, ["taken", older, ""]);
}

#[test]
fn backup_streams_to_stdout_and_pipes() {
    let mut store = Store::start(&[]);
    store.fill(50);
    for script in [
        "ctl backup - | ctl verify -",
        "ctl backup /dev/stdout | ctl verify /dev/stdin",
        "ctl backup /dev/stdout > file; ctl verify file",
        "mkfifo pipe; ctl backup pipe & ctl verify pipe; wait $!",
    ] {
        store.shell(script).expect(0, &["intact, 50 commands"]);
    }
    assert!(fs::metadata(store.site.path().join("pipe")).expect("a pipe").file_type().is_fifo());
    store.shell("ctl backup - > /dev/full").expect(2, &["No space left"]);

    store.client.run("FLUSHALL");
    for script in
        ["cat file | ctl restore /dev/stdin", "cat file | ctl restore -", "ctl restore pipe"]
    {
        store.shell(script).expect(2, &["not a regular file"]);
        assert_eq!(store.keys(), "0");
    }
    store.shell("ctl restore - < file").expect(0, &["50 keys"]);
}

#[test]
fn full_cluster_restores_under_same_memory_limit() {
    let mut store = Store::start(&["--memory-max", "1M"]);
    store.fill(150);
    // One script raises the memory usage from below the limit to 20 % above it.
    let script = "for i = 1, 60 do redis.call('SET', 'late' .. i, string.rep('v', 3000)) end";
    store.client.ask(&[b"EVAL", script.as_bytes(), b"0"]);
    let restored = format!("full: {} keys", store.keys());
    store.shell("ctl backup full").expect(0, &[]);

    for policy in ["noeviction", "allkeys-lru"] {
        store.client.run(&format!("FLUSHALL; CONFIG SET maxmemory-policy {policy}"));
        store.shell("ctl restore full").expect(0, &[&restored]);

        // This is the state of an attempt that was interrupted before its last request.
        let backup = fs::read_to_string(store.site.path().join("full")).expect("a backup");
        let end = backup.lines().next_back().expect("a trailer");
        store.client.run("CONFIG SET maxmemory 0");
        store.client.ask(&[b"SET", b"concord:restore", end.as_bytes()]);
        store.client.run("CONFIG SET maxmemory 1mb");
        store.shell("ctl restore full").expect(0, &[&restored]);
    }
    assert!(store.node.request("INFO").contains("evicted_keys:0\r"));
}

#[test]
fn restore_waits_for_slow_first_election() {
    let mut source = Store::start(&[]);
    source.fill(3);
    source.shell("ctl backup file").expect(0, &[]);
    let file = source.site.path().join("file");

    let site = Site::new();
    let node = site.single(&["--election-timeout", "5s"]);
    node.wait("PONG", |node| node.request("PING"));
    ctl(site.ports[0], &["restore", file.to_str().expect("UTF-8")]).expect(0, &["3 keys"]);
}

#[test]
fn oversized_backup_is_rejected_before_writing() {
    let mut store = Store::start(&["--memory-max", "8M", "--memory-policy", "allkeys-lru"]);
    store.fill(300);
    store.shell("ctl backup large").expect(0, &[]);

    store.client.run("FLUSHALL; CONFIG SET maxmemory 1mb");
    let text = store.shell("ctl restore large").expect(2, &["needs a memory limit"]);
    assert_eq!(store.keys(), "0");

    let (_, advice) = text.split_once("or run ").expect("a command");
    store.client.run(advice);
    store.shell("ctl restore large").expect(0, &["300 keys"]);
}

#[test]
fn eviction_fails_restore_and_keeps_marker() {
    let mut store = Store::start(&["--memory-max", "1M", "--memory-policy", "allkeys-random"]);
    store.fill(150);
    store.shell("ctl backup file").expect(0, &[]);
    let backup = fs::read_to_string(store.site.path().join("file")).expect("a backup");
    let end = backup.lines().next_back().expect("a trailer");

    // Another client has used the cluster since an attempt was interrupted.
    store.client.run("FLUSHALL; SETRANGE foreign 300000 x");
    store.client.ask(&[b"SET", b"concord:restore", end.as_bytes()]);
    store.shell("ctl restore file").expect(2, &["were evicted", "incomplete"]);
    assert_eq!(store.client.run("GET concord:restore").text(), end);
}

#[test]
fn backup_fails_during_unfinished_restore() {
    let mut store = Store::start(&[]);
    store.client.run("SET key value");
    store.shell("ctl backup file").expect(0, &[]);
    store.client.run("SET concord:restore unfinished");
    store.shell("ctl backup file").expect(2, &["a restore is running or was interrupted"]);

    // An offline backup finds the marker in the snapshot.
    store.shell("cp -R 1 copy; ctl backup --folder copy file").expect(2, &["was interrupted"]);
    store.shell("ctl verify file").expect(0, &["intact, 1 commands"]);
}

#[test]
fn partial_backup_restores_with_its_marker() {
    let mut store = Store::start(&[]);
    let commands = "*3\r\n$3\r\nSET\r\n$15\r\nconcord:restore\r\n$5\r\nolder\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n";
    let end = format!("end of backup after {}", commands.len());
    let backup = format!("{commands}*2\r\n$4\r\nECHO\r\n${}\r\n{end}\r\n", end.len());
    fs::write(store.site.path().join("half"), backup).expect("a file");

    store.shell("ctl verify half").expect(0, &["may lack keys"]);
    store.shell("ctl restore half").expect(0, &["2 keys", "may lack keys"]);
    assert_eq!(store.client.run("GET concord:restore").text(), "older");
    store.shell("ctl status").expect(1, &["was interrupted"]);

    assert!(store.node.request("GET k").starts_with("-LOADING"));
    store.client.run("DEL concord:restore");
    assert_eq!(store.client.run("GET k").text(), "v");
}

#[test]
fn interrupted_restore_keeps_clients_out_until_it_ends() {
    let mut store = Store::start(&[]);
    store.fill(3);
    store.shell("ctl backup file").expect(0, &[]);
    let backup = fs::read_to_string(store.site.path().join("file")).expect("a backup");
    let end = backup.lines().next_back().expect("a trailer");

    // This connection is an attempt that stalls after its first key.
    store.client.run("FLUSHALL; CLUSTER LOADER 7");
    store.client.ask(&[b"CLUSTER", b"LOAD", b"concord:restore", end.as_bytes(), b"0"]);
    store.client.run("SET 0 partial");
    for command in ["GET 0", "INCR 1", "WATCH 0", "BLPOP list 0", "XREAD BLOCK 0 STREAMS s $"] {
        let reply = store.node.request(command);
        assert!(reply.starts_with("-LOADING a restore"), "{command}: {reply}");
    }
    assert!(store.node.request("INFO").contains("loading:1\r"));
    assert_eq!(store.node.request("PING"), "+PONG", "a liveness check must not restart the node");

    store.shell("ctl restore file").expect(0, &["3 keys"]);
    let late = store.client.call(&[b"SET", b"0", b"late"]);
    assert!(format!("{late:?}").contains("has ended this load"), "{late:?}");
    assert_eq!(store.node.request("STRLEN 0"), ":3000");
}

#[test]
fn fencing_tokens_rise_after_restore_and_forced_recovery() {
    let token = |store: &mut Store| -> u64 {
        store.client.run("SET lock owner");
        store.client.run("OBJECT REVISION lock").text().parse().expect("a token")
    };
    let restore = |from: &Store| {
        let store = Store::start(&[]);
        let file = from.site.path().join("file");
        store.shell(&format!("ctl restore '{}'", file.display())).expect(0, &[]);
        store
    };

    // The wall clock covers the tokens that were issued after the backup.
    let mut first = Store::start(&[]);
    first.shell("ctl backup file").expect(0, &[]);
    first.fill(50);
    let lost = token(&mut first);
    let mut second = restore(&first);
    assert!((lost + 1..10_u64.pow(14)).contains(&token(&mut second)));

    // The recorded revision covers tokens that are ahead of the clock.
    second.client.run("FLUSHALL; CLUSTER LOADER 0; CLUSTER LOAD concord:restore x 99500000000000");
    second.client.run("DEL concord:restore");
    let recorded = token(&mut second);
    second.shell("ctl backup file").expect(0, &[]);
    assert!(token(&mut restore(&second)) > recorded);

    // A copy of the directory stands for a survivor that lacks the last entries.
    first.shell("cp -R 1 survivor").expect(0, &[]);
    first.fill(50);
    let highest = token(&mut first);
    first.shell("ctl rescue survivor --accept-loss").expect(0, &[]);
    let Store { node, site, .. } = first;
    drop(node);
    fs::remove_dir_all(site.data(1)).expect("a directory");
    fs::rename(site.path().join("survivor"), site.data(1)).expect("a directory");
    let mut rescued = Store::start_in(site, &[]);
    assert_eq!(rescued.client.run("OBJECT REVISION lock").text(), lost.to_string());
    assert!(token(&mut rescued) > highest);
}

#[test]
fn new_cluster_has_default_memory_limit() {
    let limit = |options: &[&str]| -> u64 {
        let reply = Store::start(options).client.run("CONFIG GET maxmemory");
        reply.list()[1].text().parse().expect("a size")
    };
    let default = limit(&[]);
    assert!((1..default).contains(&limit(&["--memory-shares", "1000"])));
    assert_eq!([limit(&["--memory-max", "1M"]), limit(&["--memory-max", "0"])], [1 << 20, 0]);
}

#[test]
fn every_node_reports_limit_of_leader() {
    let site = Site::new();
    let limits = ["1000000", "2000000", "3000000"];
    let _nodes = [1, 2, 3].map(|id| site.member(id, site.ports, &["--memory-max", limits[id - 1]]));
    wait_for("one limit", || {
        let mut found = site.ports.into_iter().map(|port| {
            let reply = Client::connect(port)?.call(&[b"CONFIG", b"GET", b"maxmemory"]);
            limits.into_iter().find(|limit| format!("{reply:?}").contains(limit))
        });
        let first = found.next()??;
        found.all(|limit| limit == Some(first)).then_some(())
    });
}

#[test]
fn new_files_are_private_and_existing_modes_preserved() {
    let store = Store::start(&[]);
    store.shell("umask 022; ctl backup file").expect(0, &[]);
    let data = store.site.data(1);
    assert_eq!([mode(&data), mode(&store.site.path().join("file"))], [0o700, 0o600]);
    for file in ["identity", "lock"] {
        assert_eq!(mode(&data.join(file)), 0o600, "{file}");
    }
    store.shell("ls -l 1/*.log").expect(0, &["-rw-------"]);

    store.shell("chmod 750 1; chmod 640 1/identity file; ctl backup file").expect(0, &[]);
    let Store { node, site, .. } = store;
    drop(node);
    site.single(&[]).wait("+OK", |node| node.request("SET key value"));
    let paths = [data.clone(), data.join("identity"), site.path().join("file")];
    assert_eq!(paths.map(|path| mode(&path)), [0o750, 0o640, 0o640]);
}

#[test]
fn node_is_not_ready_during_restore() {
    let site = Site::new();
    let node = site.single(&["--metrics-port", &(site.ports[0] + 2).to_string()]);
    node.wait_until_ready();
    node.wait("has founded a new cluster", Node::log);

    assert_eq!(node.request("SET concord:restore x"), "+OK");
    node.wait("run `ctl restore` again", |node| node.probe("/ready"));
    assert_eq!(node.request("DEL concord:restore"), ":1");
    node.wait_until_ready();
}
