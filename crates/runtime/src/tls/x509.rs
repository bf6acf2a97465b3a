//! The fields of an X.509 certificate that `rustls` does not expose (RFC 5280, section 4.1).

use std::time::SystemTime;

use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::{Decode, Header, Reader, SliceReader};
use x509_cert::name::Name;

#[derive(Debug)]
pub(super) struct Fields {
    pub(super) not_before: SystemTime,
    pub(super) not_after: SystemTime,
    subject: Name,
    issuer: Name,
    public_key: Vec<u8>,
    /// The bytes that `signature` covers.
    signed: Vec<u8>,
    signature: Vec<u8>,
}

impl Fields {
    /// Parses a certificate of any version. Returns `None` if it is malformed.
    pub(super) fn parse(der: &[u8]) -> Option<Self> {
        // Like `rustls`, `Raw` accepts a serial number that is longer than the RFC allows.
        let certificate = CertificateInner::<Raw>::from_der(der).ok()?;
        let content = certificate.tbs_certificate();

        // The signature covers the first element of the outer sequence.
        let mut reader = SliceReader::new(der).ok()?;
        Header::decode(&mut reader).ok()?;
        let signed = reader.tlv_bytes().ok()?.to_vec();

        Some(Self {
            not_before: content.validity().not_before.to_system_time(),
            not_after: content.validity().not_after.to_system_time(),
            subject: content.subject().clone(),
            issuer: content.issuer().clone(),
            public_key: content.subject_public_key_info().subject_public_key.raw_bytes().to_vec(),
            signed,
            signature: certificate.signature().raw_bytes().to_vec(),
        })
    }

    pub(super) fn is_valid_at(&self, time: SystemTime) -> bool {
        (self.not_before..self.not_after).contains(&time)
    }

    /// Whether `issuer` has the name and the key that signed this certificate, regardless of dates.
    pub(super) fn is_signed_by(&self, issuer: &Self) -> bool {
        let mut algorithms = webpki::ALL_VERIFICATION_ALGS.iter();
        self.issuer == issuer.subject
            && algorithms.any(|algorithm| {
                algorithm
                    .verify_signature(&issuer.public_key, &self.signed, &self.signature)
                    .is_ok()
            })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject;

    use super::*;

    /// From `openssl x509 -req -signkey`, which creates version 1 before OpenSSL 3.2.
    const VERSION_1_ROOT: &str = "\
-----BEGIN CERTIFICATE-----
MIIBGjCBwQIUaIErQoFX10zsDePJCp+JDDirwk4wCgYIKoZIzj0EAwIwDzENMAsG
A1UEAwwEcm9vdDAgFw0yNzAxMDUxNTI5NTFaGA8yMTI2MTIxMjE1Mjk1MVowDzEN
MAsGA1UEAwwEcm9vdDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABM1uiajGdDcV
ybNF1QXwsvwyolAmzfwiZeC2U0v7eY35W0dwn+Pdl8zYIrv1+P0SPD3inMsV2PgM
7mpleheLksgwCgYIKoZIzj0EAwIDSAAwRQIgf/QWKDlfGutLw1gcuBXx9krhormp
g8NAIGwuJzS3vyMCIQCIA2Lqh+eh20szxmhOznqZMZuIl00WjQ3La5YPtgOAAQ==
-----END CERTIFICATE-----
";

    // `rustls` accepts version 1 for a CA.
    #[test]
    fn parse_accepts_version_1_and_rejects_truncation() {
        let der = CertificateDer::from_pem_slice(VERSION_1_ROOT.as_bytes()).unwrap();

        let fields = Fields::parse(&der).unwrap();
        // The date is that of `openssl x509 -enddate`.
        assert_eq!(fields.not_after, SystemTime::UNIX_EPOCH + Duration::from_secs(4_952_762_991));
        assert!(fields.is_signed_by(&fields));
        assert!((0..der.len()).all(|len| Fields::parse(&der[..len]).is_none()));
    }

    #[test]
    fn parse_accepts_overlong_serial_number() {
        let mut params = rcgen::CertificateParams::default();
        params.serial_number = Some(vec![1; 32].into());
        let certificate = params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        assert!(Fields::parse(certificate.der()).is_some());
    }
}
