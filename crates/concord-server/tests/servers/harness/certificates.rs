//! Certificates from a new authority.

use std::fs;
use std::path::Path;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd,
};

/// The options of `serve` for the files of [`write_certificates`].
pub(crate) const TLS_OPTIONS: [&str; 6] =
    ["--tls-ca", "ca.crt", "--tls-cert", "tls.crt", "--tls-key", "tls.key"];

/// Writes `ca.crt`, and `tls.crt` and `tls.key` for these names.
pub(crate) fn write_certificates(directory: &Path, names: &[String]) {
    write_certificates_until(directory, names, 4_000);
}

/// Like [`write_certificates`], with a CA that expires at the start of `year`.
pub(crate) fn write_certificates_until(directory: &Path, names: &[String], year: i32) {
    let mut params = CertificateParams::new(Vec::new()).expect("names");
    // OpenSSL treats a certificate as self-signed if it has the same name as its CA.
    params.distinguished_name.push(DnType::CommonName, "test CA");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = date_time_ymd(year, 1, 1);
    let key = KeyPair::generate().expect("a key");
    let authority = CertifiedIssuer::self_signed(params, key).expect("an authority");

    let key = KeyPair::generate().expect("a key");
    let params = CertificateParams::new(names).expect("names");
    let certificate = params.signed_by(&key, &authority).expect("a signature");

    for (name, text) in [
        ("ca.crt", authority.pem()),
        ("tls.crt", certificate.pem()),
        ("tls.key", key.serialize_pem()),
    ] {
        fs::write(directory.join(name), text).expect("a file");
    }
}
