//! Network blackholes, which silently drop packets as a firewall does.

use std::fs;
use std::process::Command;

/// An active blackhole. Dropping it restores the network.
pub(super) struct Blackhole(());

impl Blackhole {
    /// Drops all packets, or those to the node with this client port. Returns `None` outside a
    /// private network namespace, or if `tc` fails.
    pub(super) fn begin(port: Option<u16>) -> Option<Self> {
        if !is_isolated() {
            return None;
        }

        // Create the guard first, so that a partial setup is undone too.
        let guard = Self(());
        let Some(port) = port else {
            return tc("qdisc add dev lo root blackhole").then_some(guard);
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
        lines.iter().all(|line| tc(line)).then_some(guard)
    }
}

impl Drop for Blackhole {
    fn drop(&mut self) {
        let _ = tc("qdisc del dev lo root");
    }
}

fn tc(args: &str) -> bool {
    Command::new("tc").args(args.split(' ')).status().is_ok_and(|status| status.success())
}

/// Whether this process has its own network namespace, as under `cargo xtask hosts`, so that
/// nothing else uses its loopback device.
fn is_isolated() -> bool {
    let devices = fs::read_to_string("/proc/net/dev").unwrap_or_default();
    let mut names = devices.lines().filter_map(|line| line.split_once(':')).map(|(name, _)| name);
    std::env::var_os("TEST_HOSTS_MOUNTS").is_some() && names.all(|name| name.trim() == "lo")
}
