//! Network topology: coordinator locations (*homes*), replicas, and the delays between them.
//!
//! Invariants:
//! - there are 1 to 64 homes and 1 to 64 replicas;
//! - every home has delays to every replica;
//! - the write weights of the homes sum to one, and so do the read weights.

use alloc::vec::Vec;

use crate::error::within;
use crate::quorums::REPLICAS_MAX;
use crate::{StalenessError, Wars};

/// A coordinator location, with its share of the traffic and its delays to each replica.
///
/// ```
/// use staleness::{Fit, Home};
/// let wars = Fit::LnkdSsd.wars()?;
/// // All writers are here, and half of the readers; the second replica is 40 ms away.
/// let home = Home {
///     write_weight: 1.0,
///     read_weight: 0.5,
///     links: vec![wars.clone(), wars.plus(40.0)?],
/// };
/// assert_eq!(home.links.len(), 2);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Home {
    /// The fraction of writes that are coordinated here.
    pub write_weight: f64,
    /// The fraction of reads that are coordinated here. The locations of a write and a read are
    /// independent.
    pub read_weight: f64,
    /// The delays to and from each replica.
    pub links: Vec<Wars>,
}

/// A topology of coordinator locations ([`Home`]) and replicas, with delays for each link.
///
/// ```
/// use staleness::{Fit, Network};
/// // Two zones, 30 ms apart; two replicas in the first and one in the second.
/// let near = Fit::LnkdSsd.wars()?;
/// let network = Network::zones(&near, &[0, 0, 1], &[vec![0.0, 30.0], vec![30.0, 0.0]])?;
/// assert_eq!((network.replicas(), network.homes().len()), (3, 2));
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Network {
    homes: Vec<Home>,
}

impl Network {
    /// Creates a network from its coordinator locations.
    ///
    /// # Errors
    ///
    /// The number of homes or replicas is not in 1..=64, the homes have different numbers of links,
    /// a weight is not in 0..=1, or the weights do not sum to 1 within 10^-9.
    pub fn new(homes: Vec<Home>) -> Result<Self, StalenessError> {
        let what = "homes";
        let Some(first) = homes.first() else {
            return Err(StalenessError::Empty { what });
        };
        let wanted = first.links.len();
        let max = REPLICAS_MAX as usize;
        for (what, count) in [(what, homes.len()), ("replicas", wanted)] {
            if count == 0 {
                return Err(StalenessError::Empty { what });
            }
            if count > max {
                return Err(StalenessError::TooMany { what, count, max });
            }
        }

        let (mut writes, mut reads) = (0.0, 0.0);
        for home in &homes {
            let (what, count) = ("links of a home", home.links.len());
            if count != wanted {
                return Err(StalenessError::Mismatch { what, count, wanted });
            }
            writes += within("write weight", home.write_weight, 0.0, 1.0)?;
            reads += within("read weight", home.read_weight, 0.0, 1.0)?;
        }
        for sum in [writes, reads] {
            if (sum - 1.0).abs() > 1e-9 {
                return Err(StalenessError::Weights { sum });
            }
        }
        Ok(Self { homes })
    }

    /// Creates a network in which every link has the same delays.
    ///
    /// # Errors
    ///
    /// `replicas` is not in 1..=64.
    pub fn identical(replicas: u32, wars: &Wars) -> Result<Self, StalenessError> {
        let count = replicas.min(REPLICAS_MAX + 1) as usize;
        let links = core::iter::repeat_n(wars.clone(), count).collect();
        Self::new(alloc::vec![Home { write_weight: 1.0, read_weight: 1.0, links }])
    }

    /// Creates a network with one replica per site, and clients spread evenly over the sites.
    /// Messages between sites take `remote_ms` longer than local ones.
    ///
    /// # Errors
    ///
    /// `replicas` is not in 1..=64, or `remote_ms` is not in 0..=10^9.
    pub fn one_each(replicas: u32, near: &Wars, remote_ms: f64) -> Result<Self, StalenessError> {
        let count = replicas.min(REPLICAS_MAX + 1) as usize;
        let zone_of: Vec<usize> = (0..count).collect();
        let delay = |from: usize| {
            let to = (0..count).map(move |to| if from == to { 0.0 } else { remote_ms });
            to.collect()
        };
        let delays: Vec<Vec<f64>> = (0..count).map(delay).collect();
        Self::zones(near, &zone_of, &delays)
    }

    /// Creates a network with replicas in zones, and clients spread evenly over the zones. A
    /// message from zone i to zone j takes an additional `delay_ms[i][j]`, which need not be
    /// symmetric.
    ///
    /// # Errors
    ///
    /// The number of zones or replicas is not in 1..=64, a replica's zone does not exist, the
    /// matrix is not square, or a delay is not in 0..=10^9 ms.
    pub fn zones(
        near: &Wars,
        zone_of: &[usize],
        delay_ms: &[Vec<f64>],
    ) -> Result<Self, StalenessError> {
        let (wanted, max) = (delay_ms.len(), REPLICAS_MAX as usize);
        for (what, count) in [("zones", wanted), ("replicas", zone_of.len())] {
            if count == 0 {
                return Err(StalenessError::Empty { what });
            }
            if count > max {
                return Err(StalenessError::TooMany { what, count, max });
            }
        }

        let what = "delays of a zone";
        if let Some(row) = delay_ms.iter().find(|row| row.len() != wanted) {
            let count = row.len();
            return Err(StalenessError::Mismatch { what, count, wanted });
        }

        let delay = |from: usize, to: usize| {
            let missing = StalenessError::OutOfRange {
                what: "zone of a replica",
                value: from.max(to) as f64,
                low: 0.0,
                high: (wanted - 1) as f64,
            };
            let row = delay_ms.get(from);
            row.and_then(|row| row.get(to)).copied().ok_or(missing)
        };

        let weight = 1.0 / wanted as f64;
        let mut homes = Vec::new();
        for home in 0..wanted {
            let mut links = Vec::new();
            for &zone in zone_of {
                let (there, back) = (delay(home, zone)?, delay(zone, home)?);
                links.push(near.clone().with_distance(there, back)?);
            }
            homes.push(Home { write_weight: weight, read_weight: weight, links });
        }
        Self::new(homes)
    }

    /// Creates a network with a separate delay for each link, and clients spread evenly over the
    /// homes.
    ///
    /// A request from home i to replica j takes an additional `there_ms[i][j]`, and the response an
    /// additional `back_ms[i][j]`.
    ///
    /// # Errors
    ///
    /// The number of homes or replicas is not in 1..=64, the matrices are ragged or differ in size,
    /// or a delay is not in 0..=10^9 ms.
    ///
    /// ```
    /// use staleness::{Fit, Network};
    /// let near = Fit::LnkdSsd.wars()?;
    /// // One home; the link to the second replica is slower than the link back.
    /// let network = Network::matrix(&near, &[vec![0.0, 40.0]], &[vec![0.0, 25.0]])?;
    /// assert_eq!(network.homes()[0].links[1].response, near.response.plus(25.0)?);
    /// # Ok::<(), staleness::StalenessError>(())
    /// ```
    pub fn matrix(
        near: &Wars,
        there_ms: &[Vec<f64>],
        back_ms: &[Vec<f64>],
    ) -> Result<Self, StalenessError> {
        let (what, count, wanted) =
            ("rows of the response delay matrix", back_ms.len(), there_ms.len());
        if count != wanted {
            return Err(StalenessError::Mismatch { what, count, wanted });
        }

        let max = REPLICAS_MAX as usize;
        let longest = there_ms.iter().map(Vec::len).fold(0, usize::max);
        for (what, count) in [("homes", wanted), ("replicas", longest)] {
            if count > max {
                return Err(StalenessError::TooMany { what, count, max });
            }
        }

        let weight = 1.0 / wanted.max(1) as f64;
        let mut homes = Vec::new();
        for (there, back) in there_ms.iter().zip(back_ms) {
            let (what, count, wanted) = ("response delays of a home", back.len(), there.len());
            if count != wanted {
                return Err(StalenessError::Mismatch { what, count, wanted });
            }
            let each = there.iter().zip(back);
            let links = each.map(|(&there, &back)| near.clone().with_distance(there, back));
            homes.push(Home {
                write_weight: weight,
                read_weight: weight,
                links: links.collect::<Result<_, _>>()?,
            });
        }
        Self::new(homes)
    }

    /// Returns the number of replicas.
    #[must_use]
    pub fn replicas(&self) -> u32 {
        // At most 64.
        self.homes.first().map_or(0, |home| home.links.len() as u32)
    }

    /// Returns the common delays if all links are identical, which [`Exact`](crate::Exact)
    /// requires.
    #[must_use]
    pub fn only_wars(&self) -> Option<&Wars> {
        let mut links = self.homes.iter().flat_map(|home| &home.links);
        let first = links.next()?;
        links.all(|wars| wars == first).then_some(first)
    }

    /// Returns the coordinator locations.
    #[must_use]
    pub fn homes(&self) -> &[Home] {
        &self.homes
    }
}
