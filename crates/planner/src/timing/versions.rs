//! k-staleness: a lower bound on the probability that a read sees one of the last k versions.
//!
//! The formula of [`Versions`] needs each write to be acknowledged by a uniformly random quorum.
//! A client's quorum consists of its nearest replicas, so that holds only if the replicas are
//! interchangeable. Otherwise writers and readers may always use disjoint quorums.

use std::collections::BTreeMap;

use staleness::{Home, Network, Quorums, StalenessError, Versions};

/// The values of k for which k-staleness is reported.
const VERSIONS: [u32; 5] = [1, 2, 3, 5, 10];

/// Shares of the writes that differ by less than this differ only by rounding.
const SHARE_TOLERANCE: f64 = 1e-9;

const NO_BOUND: &str = "the lower bound for seeing one of the last k versions is 0, because clients \
                        use their nearest replicas instead of random ones";

/// The bound for each k. A note explains bounds of zero.
pub(super) fn lower_bounds(
    network: &Network,
    quorums: Quorums,
    notes: &mut Vec<String>,
) -> Result<BTreeMap<String, f64>, StalenessError> {
    if !has_interchangeable_replicas(network) {
        notes.push(NO_BOUND.to_owned());
        return Ok(VERSIONS.map(|k| (k.to_string(), 0.0)).into());
    }

    let versions = Versions::of(quorums)?;
    Ok(VERSIONS.map(|k| (k.to_string(), versions.within_probability(k))).into())
}

/// Whether the writers, taken together, see the same delays after any permutation of the replicas.
/// Every permutation is a product of swaps of neighbours.
fn has_interchangeable_replicas(network: &Network) -> bool {
    let share_like = |home: &Home| -> f64 {
        let alike = network.homes().iter().filter(|other| other.links == home.links);
        alike.map(|other| other.write_weight).sum()
    };

    network.homes().iter().all(|home| {
        let mut swaps = (1..home.links.len()).filter(|&at| home.links[at - 1] != home.links[at]);
        swaps.all(|at| {
            let mut swapped = home.clone();
            swapped.links.swap(at - 1, at);
            (share_like(&swapped) - share_like(home)).abs() < SHARE_TOLERANCE
        })
    })
}
