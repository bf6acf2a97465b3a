//! Certificate renewal: the expiry warning, and SIGHUP at a node that waits to join.

use crate::harness::{Node, Site, TLS_OPTIONS, write_certificates, write_certificates_until};

const RELOADED: &str = "the certificates were read again";

/// Replaces the TLS files with those of a new CA.
fn certify(site: &Site, host: &str) {
    write_certificates(site.path(), &[host.into()]);
}

fn address(site: &Site, node: usize) -> String {
    format!("127.0.0.1:{}", site.ports[node - 1])
}

fn start(site: &Site, node: usize, options: &[&str]) -> Node {
    let (name, port) = (node.to_string(), site.ports[node - 1]);
    let (address, http) = (address(site, node), (port + 2).to_string());
    let own = ["--data", &name, "--advertise", &address, "--metrics-port", &http];
    site.serve(&name, port, &[&own, &TLS_OPTIONS, options].concat(), &[])
}

#[test]
fn expired_authority_shows_in_warning_and_metric() {
    let site = Site::new();
    write_certificates_until(site.path(), &["127.0.0.1".into()], 2_001);
    let node = start(&site, 1, &[]);

    let warning = "the certificate ends in 0 days: replace the files, and send SIGHUP. \
                   The first to expire is in ca.crt";
    node.wait(warning, Node::log);
    node.wait("concord_certificate_remaining_seconds 0\n", |node| node.probe("/metrics"));
}

#[test]
fn sighup_reloads_while_waiting_for_initial_members() {
    let site = Site::new();
    let members = [1, 2].map(|node| address(&site, node)).join(",");
    certify(&site, "127.0.0.1");
    let waiting = start(&site, 2, &["--initial-members", &members]);
    waiting.wait("looks for its cluster", Node::log);

    certify(&site, "10.0.0.9");
    waiting.reload();
    waiting.wait("the certificates from before stay in use", Node::log);

    certify(&site, "127.0.0.1");
    let _other = start(&site, 1, &["--initial-members", &members]);
    waiting.reload();
    waiting.wait(RELOADED, Node::log);
    waiting.wait_until_ready();
}

#[test]
fn sighup_reloads_while_waiting_for_contact() {
    let site = Site::new();
    certify(&site, "127.0.0.1");
    let waiting = start(&site, 2, &["--join", &address(&site, 1)]);
    waiting.wait("this node waits for its contact", Node::log);

    certify(&site, "127.0.0.1");
    waiting.reload();
    waiting.wait(RELOADED, Node::log);

    let _contact = start(&site, 1, &[]);
    waiting.wait("node 2 is a member", Node::log);
}

#[test]
fn sighup_reloads_while_waiting_for_name() {
    let site = Site::new();
    certify(&site, "127.0.0.1");
    // DNS allows 63 bytes in a label, so the lookup fails without a query.
    let contact = format!("{}.invalid:{}", "x".repeat(64), site.ports[0]);
    let waiting = start(&site, 2, &["--join", &contact]);
    waiting.wait("this node waits for the name", Node::log);

    waiting.reload();
    waiting.wait(RELOADED, Node::log);
}
