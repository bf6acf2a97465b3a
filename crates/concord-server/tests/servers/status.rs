//! `ctl status` as the condition for the next step of a rolling restart.

use crate::harness::{Site, ctl, ctl_until};

#[test]
fn members_without_a_known_address_are_checked() {
    let site = Site::new();
    let [one, two, _three] = [1, 2, 3].map(|node| site.member(node, site.ports, &[]));
    let port = site.ports[0];
    ctl_until(0, port, &["status"]);

    // The first node that switches to `--initial-members` cannot map the addresses to member IDs.
    drop(one);
    let names = site.ports.map(|port| format!("127.0.0.1:{port}"));
    let metrics = format!("--metrics-port={}", port + 2);
    let list = names.join(",");
    let options = ["--data=1", "--initial-members", &list, "--advertise", &names[0], &metrics];
    let one = site.serve("1", port, &options, &[]);
    for leader in ["2", "1"] {
        assert!(
            ctl_until(0, port, &["transfer", leader]).contains(&format!("node {leader} leads"))
        );
        assert_eq!(ctl_until(0, port, &["status", "--json"]).lines().count(), 3);
    }

    drop(two);
    ctl(port, &["status"]).expect(1, &["does not answer"]);
    one.wait_until_ready();
    ctl_until(0, port, &["remove", "2"]);
    ctl_until(0, port, &["status"]);
}

#[test]
fn node_without_leader_is_not_ready() {
    let site = Site::new();
    let [one, two, three] = [1, 2, 3].map(|node| site.member(node, site.ports, &[]));
    ctl_until(0, site.ports[0], &["status"]);

    drop((two, three));
    one.wait("no leader is known", |node| node.probe("/ready"));
    ctl(site.ports[0], &["status"]).expect(1, &["not ready: no leader is known"]);
}
