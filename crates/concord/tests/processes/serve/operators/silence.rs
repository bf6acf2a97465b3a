//! A network that silently drops packets, as a firewall does.

use std::fs;
use std::process::Command;

/// Ends when it is dropped.
pub(super) struct Silence(());

impl Silence {
    /// Drops all packets, or those to the node with this port for clients. `None`: this machine is not ours alone, or cannot do it.
    pub(super) fn begin(port: Option<u16>) -> Option<Self> {
        if !is_apart() {
            return None;
        }
        // Its end takes back whatever was set.
        let silence = Self(());
        let Some(port) = port else {
            return tc("qdisc add dev lo root blackhole").then_some(silence);
        };
        let filter = |port| {
            let which = format!("u32 match ip dport {port} 0xffff");
            format!("filter add dev lo parent 1: protocol ip {which} flowid 1:2")
        };
        let lines = [
            "qdisc add dev lo root handle 1: htb default 1",
            "class add dev lo parent 1: classid 1:1 htb rate 10gbit quantum 60000",
            "class add dev lo parent 1: classid 1:2 htb rate 10gbit quantum 60000",
            "qdisc add dev lo parent 1:2 blackhole",
            &filter(port),
            &filter(port + 1_000),
        ];
        lines.iter().all(|line| tc(line)).then_some(silence)
    }
}

impl Drop for Silence {
    fn drop(&mut self) {
        let _ = tc("qdisc del dev lo root");
    }
}

fn tc(words: &str) -> bool {
    Command::new("tc").args(words.split(' ')).status().is_ok_and(|status| status.success())
}

/// Whether this process has a network of its own, as `cargo xtask hosts` makes it: nobody else uses its loopback device.
fn is_apart() -> bool {
    let devices = fs::read_to_string("/proc/net/dev").unwrap_or_default();
    let mut names = devices.lines().filter_map(|line| line.split_once(':')).map(|(name, _)| name);
    std::env::var_os("CONCORD_HOSTS_MOUNTS").is_some() && names.all(|name| name.trim() == "lo")
}
