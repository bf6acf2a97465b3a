//! Certificate expiry: the first time at which a client may reject a node's chain because of a date.
//!
//! `rustls` tries every path, and ignores the dates of a trust anchor. OpenSSL is stricter, so this
//! module follows its rules (`openssl-verification-options`):
//!
//! - The *issuers* of a certificate are those with the name and the key that signed it. If the CA
//!   file has one, those in the chain file do not count.
//! - At any time, one issuer must be valid. So a renewal replaces an issuer unless it leaves a gap.
//! - A client follows one valid issuer, and tries no other. So every path must hold, also in a
//!   cross-signed chain.
//! - A path continues from a trusted intermediate to its root, and both dates of a root count.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustls::pki_types::CertificateDer;

use super::x509::Fields;

/// The index of the node's certificate.
const OWN: usize = 0;

/// A node's certificate, and every path from it to the CA file.
#[derive(Debug)]
pub(super) struct Expiry {
    certificates: Vec<Certificate>,
}

#[derive(Debug)]
struct Certificate {
    fields: Fields,
    file: PathBuf,
    /// Indices of its issuers. Empty at the end of a path.
    issuers: Vec<usize>,
}

/// A certificate of either file that can be on a path.
struct Candidate<'a> {
    fields: Fields,
    file: &'a Path,
    is_trusted: bool,
}

/// The certificates of one file.
type File<'a> = (&'a Path, &'a [CertificateDer<'a>]);

impl Expiry {
    /// Finds the paths of a chain. Returns `None` if its first certificate is malformed.
    pub(super) fn find(authority: File<'_>, (chain_file, chain): File<'_>) -> Option<Self> {
        let (own, intermediates) = chain.split_first()?;
        let own = Candidate { fields: Fields::parse(own)?, file: chain_file, is_trusted: false };
        let mut unused = anchored(authority, (chain_file, intermediates));

        // Each certificate that is reached adds its issuers.
        let mut reached = vec![own];
        let mut issuers = Vec::new();
        while let Some(subject) = reached.get(issuers.len()) {
            let signs = |it: &Candidate<'_>| subject.fields.is_signed_by(&it.fields);
            let has_trusted = reached.iter().chain(&unused).any(|it| it.is_trusted && signs(it));
            let is_issuer = |it: &Candidate<'_>| it.is_trusted == has_trusted && signs(it);

            let mut indices: Vec<_> =
                (0..reached.len()).filter(|&index| is_issuer(&reached[index])).collect();
            let new: Vec<_> = unused.extract_if(.., |it| is_issuer(it)).collect();
            indices.extend(reached.len()..reached.len() + new.len());
            reached.extend(new);
            issuers.push(indices);
        }

        let certificates = reached.into_iter().zip(issuers).map(|(it, issuers)| Certificate {
            fields: it.fields,
            file: it.file.to_owned(),
            issuers,
        });
        Some(Self { certificates: certificates.collect() })
    }

    /// The first time from `now` on at which a path fails, and the file with the cause. For a path
    /// that fails now, it is the expiry of that certificate, or `now` if that is not valid yet.
    pub(super) fn next(&self, now: SystemTime) -> (SystemTime, &Path) {
        if let Some(cause) = self.failure_at(now) {
            return (cause.fields.not_after.min(now), &cause.file);
        }

        let dates = self.certificates.iter().map(|it| [it.fields.not_before, it.fields.not_after]);
        let dates: BTreeSet<SystemTime> = dates.flatten().collect();
        let failure = dates.range(now..).find_map(|&date| Some((date, self.failure_at(date)?)));
        let (date, cause) = failure.expect("the node's certificate is valid now, and expires");
        (date, &cause.file)
    }

    /// An invalid certificate at which a path fails at `time`, if there is one.
    fn failure_at(&self, time: SystemTime) -> Option<&Certificate> {
        let is_valid = |index: &usize| self.certificates[*index].fields.is_valid_at(time);
        let mut visited = BTreeSet::new();
        let mut steps = vec![&[OWN][..]];
        while let Some(choices) = steps.pop() {
            if !choices.is_empty() && !choices.iter().any(is_valid) {
                return self.cause(choices, time);
            }
            for index in choices.iter().copied().filter(is_valid) {
                if visited.insert(index) {
                    steps.push(&self.certificates[index].issuers);
                }
            }
        }
        None
    }

    /// Of certificates that are all invalid at `time`, the last that has expired, or else any.
    fn cause(&self, invalid: &[usize], time: SystemTime) -> Option<&Certificate> {
        let invalid = invalid.iter().map(|&index| &self.certificates[index]);
        invalid.max_by_key(|it| (it.fields.not_after <= time, it.fields.not_after))
    }
}

/// The trusted certificates, and the intermediates that have a path to one of them.
fn anchored<'a>(authority: File<'a>, intermediates: File<'a>) -> Vec<Candidate<'a>> {
    let mut anchored = Candidate::all(authority, true);
    let mut others = Candidate::all(intermediates, false);
    loop {
        let has_issuer = |it: &Candidate<'_>| {
            anchored.iter().any(|issuer| it.fields.is_signed_by(&issuer.fields))
        };
        let Some(index) = others.iter().position(has_issuer) else { return anchored };
        anchored.push(others.remove(index));
    }
}

impl<'a> Candidate<'a> {
    fn all((file, certificates): File<'a>, is_trusted: bool) -> Vec<Self> {
        let parsed = certificates.iter().filter_map(|certificate| Fields::parse(certificate));
        parsed.map(|fields| Self { fields, file, is_trusted }).collect()
    }
}
