//! Certificate expiry: the time at which a node's certificate loses its last path to the authority.
//!
//! The issuers in both files are removed in the order of their expiry, until the certificate no
//! longer verifies. So a certificate that signs nothing in the chain does not count, and neither does
//! one whose renewal, with the same name and key, is beside it.
//!
//! `rustls` ignores the dates of a trust anchor, but clients that use OpenSSL check them.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustls::pki_types::CertificateDer;

use super::x509::Fields;

/// The earliest expiry in a chain, and the file that has this certificate.
#[derive(Debug)]
pub(super) struct Expiry {
    pub(super) time: SystemTime,
    pub(super) file: PathBuf,
}

/// A certificate that may have signed the node's, directly or through others.
struct Issuer<'a> {
    certificate: &'a CertificateDer<'a>,
    file: &'a Path,
    fields: Fields,
    is_trusted: bool,
}

/// The certificates of one file.
type File<'a> = (&'a Path, &'a [CertificateDer<'a>]);

impl Expiry {
    /// Finds the expiry of a valid chain. `verifies` tells whether the node's certificate is valid
    /// with the given trust anchors and intermediates.
    pub(super) fn find(
        authority: File<'_>,
        (chain_file, chain): File<'_>,
        verifies: impl Fn(&[CertificateDer<'_>], &[CertificateDer<'_>]) -> bool,
    ) -> Option<Self> {
        let (own, intermediates) = chain.split_first()?;
        let own = Self { time: Fields::parse(own)?.not_after, file: chain_file.to_owned() };

        let mut issuers: Vec<_> = Issuer::all(authority, true)
            .chain(Issuer::all((chain_file, intermediates), false))
            .collect();
        issuers.sort_by_key(|issuer| issuer.fields.not_after);

        let has_path = |issuers: &[Issuer<'_>], needs_root: bool| {
            let is_anchor =
                |it: &Issuer<'_>| it.is_trusted && (it.fields.is_self_issued || !needs_root);
            let select = |anchors: bool| -> Vec<_> {
                let selected = issuers.iter().filter(|it| is_anchor(it) == anchors);
                selected.map(|it| it.certificate.clone()).collect()
            };
            verifies(&select(true), &select(false))
        };
        // OpenSSL continues from a trusted intermediate to its root, so the root counts if it is there.
        let needs_root = has_path(&issuers, true);

        let positions: Vec<usize> = (0..issuers.len()).collect();
        let unneeded = positions.partition_point(|&it| has_path(&issuers[it + 1..], needs_root));
        match issuers.get(unneeded) {
            Some(needed) if needed.fields.not_after < own.time => {
                Some(Self { time: needed.fields.not_after, file: needed.file.to_owned() })
            }
            _ => Some(own),
        }
    }
}

impl<'a> Issuer<'a> {
    fn all((file, certificates): File<'a>, is_trusted: bool) -> impl Iterator<Item = Self> {
        certificates.iter().filter_map(move |certificate| {
            Some(Self { certificate, file, fields: Fields::parse(certificate)?, is_trusted })
        })
    }
}
