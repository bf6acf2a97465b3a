//! The expiry of a certificate chain: which certificates count, and which file is named.

use std::fs;
use std::ops::Range;
use std::time::SystemTime;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use runtime::Tls;

const CA_FILE: &str = "ca.pem";
const CHAIN_FILE: &str = "node.pem";

/// A name and a key, for which any number of certificates can be issued.
struct Subject {
    params: CertificateParams,
    key: KeyPair,
}

impl Subject {
    fn node() -> Self {
        let params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        Self { params, key: KeyPair::generate().unwrap() }
    }

    fn authority(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self { params, key: KeyPair::generate().unwrap() }
    }

    /// A certificate in the PEM format that expires at the start of `year`.
    fn signed_by(&self, issuer: &Self, year: i32) -> String {
        self.signed_for(issuer, 1_975..year)
    }

    /// A certificate that is valid from the start of one year to the start of another.
    fn signed_for(&self, issuer: &Self, years: Range<i32>) -> String {
        let mut params = self.params.clone();
        params.not_before = date_time_ymd(years.start, 1, 1);
        params.not_after = date_time_ymd(years.end, 1, 1);
        let issuer = Issuer::from_params(&issuer.params, &issuer.key);
        params.signed_by(&self.key, &issuer).unwrap().pem()
    }
}

/// A root CA, which signs an intermediate, which signs a node.
struct Hierarchy {
    root: Subject,
    middle: Subject,
    node: Subject,
}

impl Hierarchy {
    fn new() -> Self {
        let [root, middle] = ["root", "middle"].map(Subject::authority);
        Self { root, middle, node: Subject::node() }
    }

    fn root(&self, year: i32) -> String {
        self.root.signed_by(&self.root, year)
    }

    fn middle(&self, year: i32) -> String {
        self.middle.signed_by(&self.root, year)
    }

    /// Checks that the chain expires at the start of `year`.
    #[track_caller]
    fn expect(&self, authorities: &[String], intermediates: &[String], year: i32, file: &str) {
        let expected = SystemTime::from(date_time_ymd(year, 1, 1));
        assert_eq!(self.expiries(authorities, intermediates, file), [expected; 2]);
    }

    /// The expiry of a node's certificate that lasts until 2500, with the issuers in both orders.
    /// Checks that `file` is named.
    #[track_caller]
    fn expiries(
        &self,
        authorities: &[String],
        intermediates: &[String],
        file: &str,
    ) -> [SystemTime; 2] {
        let directory = tempfile::tempdir().unwrap();
        let [ca, chain, key] = [CA_FILE, CHAIN_FILE, "key"].map(|it| directory.path().join(it));
        let own = self.node.signed_by(&self.middle, 2_500);
        fs::write(&key, self.node.key.serialize_pem()).unwrap();

        let (mut authorities, mut intermediates) = (authorities.to_vec(), intermediates.to_vec());
        [(); 2].map(|()| {
            fs::write(&ca, authorities.concat()).unwrap();
            fs::write(&chain, own.clone() + &intermediates.concat()).unwrap();
            let tls = Tls::read(&ca, &chain, &key).unwrap();
            assert_eq!(tls.expiring_file(), Some(directory.path().join(file)));

            authorities.reverse();
            intermediates.reverse();
            tls.expires().unwrap()
        })
    }
}

// https://github.com/cloudfoundry/credhub/issues/377: the reported expiry ignores the CA.
#[test]
fn earliest_certificate_of_path_counts() {
    let it = Hierarchy::new();
    it.expect(&[it.root(2_700)], &[it.middle(2_600)], 2_500, CHAIN_FILE);
    it.expect(&[it.root(2_700)], &[it.middle(2_400)], 2_400, CHAIN_FILE);
    it.expect(&[it.root(2_300)], &[it.middle(2_400)], 2_300, CA_FILE);
    it.expect(&[it.root(2_001)], &[it.middle(2_400)], 2_001, CA_FILE);
}

#[test]
fn other_authorities_do_not_count() {
    let it = Hierarchy::new();
    // A rotation may keep the name, and change only the key.
    for other in ["other", "root"].map(Subject::authority) {
        for year in [2_001, 2_200, 2_300, 2_900] {
            let authorities = [other.signed_by(&other, year), it.root(2_300)];
            it.expect(&authorities, &[it.middle(2_400)], 2_300, CA_FILE);
            it.expect(&authorities, &[it.middle(2_200)], 2_200, CHAIN_FILE);
        }
    }
}

#[test]
fn renewed_issuer_replaces_old_one() {
    let it = Hierarchy::new();
    for old in [2_001, 2_200] {
        it.expect(&[it.root(old), it.root(2_300)], &[it.middle(2_400)], 2_300, CA_FILE);
        it.expect(&[it.root(2_700)], &[it.middle(old), it.middle(2_400)], 2_400, CHAIN_FILE);
    }
}

#[test]
fn unused_certificates_in_chain_do_not_count() {
    let it = Hierarchy::new();
    let unused = Subject::authority("unused").signed_by(&it.root, 2_001);
    it.expect(&[it.root(2_700)], &[unused, it.middle(2_600)], 2_500, CHAIN_FILE);

    // Only the CA file makes a root trusted.
    it.expect(&[it.root(2_700)], &[it.middle(2_600), it.root(2_001)], 2_500, CHAIN_FILE);
    it.expect(&[it.root(2_300)], &[it.middle(2_600), it.root(2_700)], 2_300, CA_FILE);
}

#[test]
fn trusted_intermediate_and_its_root_count() {
    let it = Hierarchy::new();
    it.expect(&[it.middle(2_400)], &[], 2_400, CA_FILE);
    it.expect(&[it.middle(2_001), it.root(2_700)], &[], 2_001, CA_FILE);
    it.expect(&[it.middle(2_400), it.root(2_300)], &[], 2_300, CA_FILE);
    it.expect(&[it.middle(2_400), it.root(2_300)], &[it.middle(2_400)], 2_300, CA_FILE);
}

// During a change of CA, both roots sign the intermediate. OpenSSL follows the first issuer that it
// finds, and tries no second path.
#[test]
fn every_path_of_cross_signed_chain_counts() {
    let it = Hierarchy::new();
    let old = Subject::authority("old");
    let roots = [old.signed_by(&old, 2_200), it.root(2_700)];
    let intermediates = [it.middle.signed_by(&old, 2_600), it.middle(2_600)];
    it.expect(&roots, &intermediates, 2_200, CA_FILE);
    it.expect(&[&roots[..], &intermediates].concat(), &[], 2_200, CA_FILE);

    // No client takes the old path once its intermediate has expired.
    let intermediates = [it.middle.signed_by(&old, 2_100), it.middle(2_600)];
    it.expect(&roots, &intermediates, 2_500, CHAIN_FILE);
}

#[test]
fn path_to_untrusted_root_does_not_count() {
    let it = Hierarchy::new();
    let old = Subject::authority("old");
    for year in [2_200, 2_600] {
        let intermediates = [it.middle.signed_by(&old, year), it.middle(2_400)];
        it.expect(&[it.root(2_700)], &intermediates, 2_400, CHAIN_FILE);
    }
}

// Let's Encrypt served such a chain after its old root had expired, in 2021.
#[test]
fn path_ends_at_trusted_root_despite_its_cross_certificate() {
    let it = Hierarchy::new();
    let old = Subject::authority("old");
    let intermediates = [it.middle(2_600), it.root.signed_by(&old, 2_600)];
    it.expect(&[old.signed_by(&old, 2_200), it.root(2_700)], &intermediates, 2_500, CHAIN_FILE);
    it.expect(&[old.signed_by(&old, 2_200)], &intermediates, 2_200, CA_FILE);
}

#[test]
fn roots_that_sign_each_other_are_visited_once() {
    let it = Hierarchy::new();
    let old = Subject::authority("old");
    let crossed = [it.root.signed_by(&old, 2_400), old.signed_by(&it.root, 2_300)];
    it.expect(&crossed, &[it.middle(2_600)], 2_300, CA_FILE);
}

#[test]
fn renewal_counts_only_without_gap() {
    let it = Hierarchy::new();
    let root = |years| it.root.signed_for(&it.root, years);
    let middle = |years| it.middle.signed_for(&it.root, years);
    for (begin, end) in [(2_100, 2_400), (2_200, 2_400), (2_300, 2_200)] {
        it.expect(&[it.root(2_200), root(begin..2_400)], &[it.middle(2_600)], end, CA_FILE);
        it.expect(&[it.root(2_700)], &[it.middle(2_200), middle(begin..2_400)], end, CHAIN_FILE);
    }
    it.expect(&[it.root(2_001), root(2_300..2_400)], &[it.middle(2_600)], 2_001, CA_FILE);
}

#[test]
fn root_that_is_not_valid_yet_leaves_no_time() {
    let it = Hierarchy::new();
    let root = it.root.signed_for(&it.root, 2_300..2_700);
    let before = SystemTime::now();
    for expiry in it.expiries(&[root], &[it.middle(2_600)], CA_FILE) {
        assert!((before..=SystemTime::now()).contains(&expiry), "{expiry:?}");
    }
}
