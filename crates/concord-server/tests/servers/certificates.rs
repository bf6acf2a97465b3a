//! Certificates that `openssl` creates: those of the guides, and those of an import's source.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::harness::{Outcome, reserve_port};
use crate::import::migration::Migration;

fn has_openssl() -> bool {
    let is_present = Command::new("openssl").arg("version").output().is_ok();
    if !is_present {
        println!("tool absent: openssl: its certificates were not tested");
    }
    is_present
}

#[track_caller]
fn shell(directory: &Path, script: &str) {
    Outcome::of(Command::new("sh").args(["-ec", script]).current_dir(directory)).expect(0, &[]);
}

// Python verifies this way from 3.13 on: redis/redis-py, issue 3685.
#[test]
fn guide_certificates_pass_strict_verification() {
    if !has_openssl() {
        return;
    }
    for (guide, files, host) in [
        (
            include_str!("../../docs/deploy.md"),
            ["ca.pem", "node.pem", "node.key"],
            "store.example.org",
        ),
        (include_str!("../../docs/containers.md"), ["ca.crt", "tls.crt", "tls.key"], "localhost"),
    ] {
        let directory = tempfile::tempdir().expect("a directory");
        let guide = guide.replace("\\\n", " ");
        let commands = guide.lines().filter_map(|line| line.strip_prefix("$ "));
        commands
            .filter(|command| command.starts_with("openssl ") || command.starts_with("echo "))
            .for_each(|command| shell(directory.path(), command));

        let [authority, certificate, _] = files;
        for purpose in ["sslserver", "sslclient"] {
            let options = format!("-x509_strict -purpose {purpose} -verify_hostname {host}");
            shell(
                directory.path(),
                &format!("openssl verify {options} -CAfile {authority} {certificate}"),
            );
        }

        let [authority, certificate, key] = files.map(|name| directory.path().join(name));
        let tls = runtime::Tls::read(authority, certificate, key).expect("usable files");
        tls.check_host(host).expect("a valid name");
    }
}

/// Creates `own.crt`, which is self-signed; `signed.crt`, which `own.crt` has signed; and an
/// unrelated `other.crt`. None has a `subjectAltName`.
const SOURCE_CERTIFICATES: &str = "
new='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
for name in own other; do openssl req -x509 $new -subj /CN=$name -keyout $name.key -out $name.crt; done
openssl req $new -subj /CN=signed -keyout signed.key -out signed.csr
echo 'basicConstraints = CA:FALSE' > signed.ext
openssl x509 -req -in signed.csr -CA own.crt -CAkey own.key -CAcreateserial -extfile signed.ext -out signed.crt";

#[test]
fn import_trusts_only_given_certificates() {
    if !has_openssl() {
        return;
    }
    let directory = tempfile::tempdir().expect("a directory");
    shell(directory.path(), SOURCE_CERTIFICATES);
    let file = |name: &str| directory.path().join(name).display().to_string();
    let bundle = ["other.crt", "own.crt"].map(|name| fs::read_to_string(file(name)).expect("PEM"));
    fs::write(file("bundle.crt"), bundle.concat()).expect("a file");

    let port = reserve_port().to_string();
    let (certificate, key) = (file("own.crt"), file("own.key"));
    let files = ["--tls-cert-file", &certificate, "--tls-key-file", &key];
    let options = [&["--tls-port", &port, "--tls-auth-clients", "no"], &files[..]].concat();
    let Some(mut pair) = Migration::new(&options) else { return };
    pair.source.run("SET key value");
    let import = |pair: &Migration, trusted: &str| {
        let options = ["--replace", "--source-tls-ca", &file(trusted)];
        pair.import_from(&format!("rediss://127.0.0.1:{port}"), &options)
    };

    import(&pair, "own.crt").expect(0, &["1 keys"]);
    import(&pair, "bundle.crt").expect(0, &["1 keys"]);
    import(&pair, "other.crt").expect(2, &["self-signed", "--source-tls-ca"]);

    let (certificate, key) = (file("signed.crt"), file("signed.key"));
    pair.source.run(&format!("CONFIG SET tls-cert-file {certificate} tls-key-file {key}"));
    import(&pair, "own.crt").expect(2, &["subjectAltName", "--source-tls-ca"]);
    import(&pair, "signed.crt").expect(0, &["1 keys"]);

    pair.source.run("CONFIG SET tls-protocols TLSv1.2");
    import(&pair, "signed.crt").expect(2, &["does not support TLS 1.3"]);
}
