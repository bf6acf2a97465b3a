//! Exhaustive enumeration of the link states of up to five nodes, tallied by availability.
//!
//! Two states are in the same class if a symmetry of the protocol maps one to the other. They then
//! have the same availability, so only one is evaluated. Classes are computed as orbits, using
//! lookup tables of ten links each.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use super::alike::symmetries;
use super::links::{Links, bit};
use super::rows::availability;
use super::rules::{Responders, Rules};
use super::{PartitionError, Protocol};
use crate::measure::Availability;
use crate::{CapError, Operation};

/// The maximum number of nodes. Five nodes have 1,048,576 link states.
const NODES_MAX: u32 = 5;

/// The number of links that one lookup table covers.
const TABLE_LINKS: usize = 10;

/// An availability level: an [`Availability`] without its nodes. Greater levels serve more clients.
///
/// ```
/// use cap_model::partition::AvailabilityLevel;
/// assert!(AvailabilityLevel::Total > AvailabilityLevel::Side);
/// assert_eq!(AvailabilityLevel::LeaderBound.to_string(), "leader-bound");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum AvailabilityLevel {
    /// No node responds.
    None,
    /// One node of a side responds, because of its role.
    LeaderBound,
    /// Some nodes of a side respond.
    Partly,
    /// All nodes of one side respond, but some node of another side does not.
    Side,
    /// All nodes respond, but a client that switches nodes may miss updates.
    Sticky,
    /// All nodes respond.
    Total,
}

impl AvailabilityLevel {
    /// All levels, from least to most available.
    pub const ALL: [Self; 6] =
        [Self::None, Self::LeaderBound, Self::Partly, Self::Side, Self::Sticky, Self::Total];

    /// The name used in files and reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::LeaderBound => "leader-bound",
            Self::Partly => "partly",
            Self::Side => "side",
            Self::Sticky => "sticky",
            Self::Total => "total",
        }
    }
}

impl From<Availability> for AvailabilityLevel {
    fn from(availability: Availability) -> Self {
        match availability {
            Availability::None => Self::None,
            Availability::LeaderBound(_) => Self::LeaderBound,
            Availability::Partly(_) => Self::Partly,
            Availability::Side(_) => Self::Side,
            Availability::Sticky => Self::Sticky,
            Availability::Total => Self::Total,
        }
    }
}

impl fmt::Display for AvailabilityLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The number of link states at each availability level.
///
/// ```
/// use cap_model::Operation;
/// use cap_model::partition::{Protocol, AvailabilityLevel, link_state_counts};
/// let counts = link_state_counts(&Protocol::partial(3, 2, 2)?)?;
/// // 64 states of the six links, in 16 classes.
/// assert_eq!((counts.states, counts.classes, counts.renamings), (64, 16, 6));
/// let total = counts.tally(Operation::Update, AvailabilityLevel::Total).unwrap();
/// assert_eq!((total.states, total.classes), (10, 3));
/// # Ok::<(), cap_model::partition::PartitionError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LinkStateCounts {
    /// The number of nodes.
    pub nodes: u32,
    /// The number of states: 2^(nodes × (nodes - 1)).
    pub states: u64,
    /// The number of equivalence classes under the symmetries.
    pub classes: u64,
    /// The number of node permutations that preserve the protocol: n! if all nodes are
    /// interchangeable.
    pub renamings: u64,
    /// One tally for each operation and level that occurs.
    pub tallies: Vec<Tally>,
}

/// The number of link states in which an operation has a given availability level.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Tally {
    /// The operation.
    pub operation: Operation,
    /// The highest level on any side.
    pub level: AvailabilityLevel,
    /// The number of states.
    pub states: u64,
    /// The number of equivalence classes of these states.
    pub classes: u64,
    /// The number of responding nodes, summed over these states.
    pub answered: u64,
}

impl LinkStateCounts {
    /// The tally of a level, or `None` if no state has it.
    #[must_use]
    pub fn tally(&self, operation: Operation, level: AvailabilityLevel) -> Option<&Tally> {
        let mut tallies = self.tallies.iter();
        tallies.find(|tally| tally.operation == operation && tally.level == level)
    }
}

/// Tallies all link states among the protocol's nodes, from node 0 to its highest replica.
///
/// Cost: O(2^(n(n-1)) · symmetries) lookups, and one evaluation per class. Five nodes need 128 KiB.
///
/// # Errors
///
/// An invalid protocol, or one of more than five nodes.
pub fn link_state_counts(protocol: &Protocol) -> Result<LinkStateCounts, PartitionError> {
    let nodes = protocol.nodes();
    if nodes > NODES_MAX {
        return Err(CapError::TooManyLinks { nodes }.into());
    }

    let rules = Rules::new(protocol, nodes)?;
    let symmetries = symmetries(&rules, nodes as usize);
    let tables: Vec<Table> = symmetries.iter().map(|permutation| Table::new(permutation)).collect();

    let states = 1_u32 << (nodes * (nodes - 1));
    let mut seen = vec![0_u64; (states as usize).div_ceil(64)];
    let mut links = Links::none(nodes);
    let mut counts = [[Count::default(); AvailabilityLevel::ALL.len()]; 2];
    let mut classes = 0;
    for state in 0..states {
        if contains(&seen, state) {
            continue;
        }

        // Mark the whole class as visited, and count its states.
        let mut orbit = 0;
        for table in &tables {
            orbit += u64::from(insert(&mut seen, table.image(state)));
        }
        classes += 1;

        links.set(state);
        let responders = rules.responders(&links);
        for (operation, counts) in Operation::BOTH.into_iter().zip(&mut counts) {
            let level = highest_level(protocol, &mut links, &responders, operation);
            if let Some(count) = counts.get_mut(level as usize) {
                count.states += orbit;
                count.classes += 1;
                count.answered += orbit * u64::from(responders.of(operation).count_ones());
            }
        }
    }

    let tallies = Operation::BOTH.into_iter().zip(&counts).flat_map(|(operation, counts)| {
        let counted =
            AvailabilityLevel::ALL.into_iter().zip(counts).filter(|(_, count)| count.classes > 0);
        counted.map(move |(level, count)| Tally {
            operation,
            level,
            states: count.states,
            classes: count.classes,
            answered: count.answered,
        })
    });
    Ok(LinkStateCounts {
        nodes,
        states: states.into(),
        classes,
        renamings: symmetries.len() as u64,
        tallies: tallies.collect(),
    })
}

#[derive(Clone, Copy, Default)]
struct Count {
    states: u64,
    classes: u64,
    answered: u64,
}

/// The highest availability level of an operation on any side.
fn highest_level(
    protocol: &Protocol,
    links: &mut Links,
    responders: &Responders,
    operation: Operation,
) -> AvailabilityLevel {
    let mut greatest = AvailabilityLevel::None;
    if responders.of(operation) == 0 {
        return greatest;
    }

    links.sides(|links, side| {
        let level = availability(protocol, links, responders, operation, side).into();
        greatest = greatest.max(level);
    });
    greatest
}

fn contains(seen: &[u64], state: u32) -> bool {
    let word = seen.get(state as usize / 64).copied().unwrap_or(u64::MAX);
    word & bit(state as usize) != 0
}

/// Returns whether the state was new.
fn insert(seen: &mut [u64], state: u32) -> bool {
    let is_new = !contains(seen, state);
    if let Some(word) = seen.get_mut(state as usize / 64) {
        *word |= bit(state as usize);
    }
    is_new
}

/// Lookup tables that apply a node permutation to a link state.
struct Table {
    low: Vec<u32>,
    high: Vec<u32>,
}

impl Table {
    fn new(permutation: &[usize]) -> Self {
        let nodes = permutation.len();
        let link_index = |from: usize, to: usize| from * (nodes - 1) + to - usize::from(to > from);
        let mut images = Vec::new();
        for (from, &new_from) in permutation.iter().enumerate() {
            for (to, &new_to) in permutation.iter().enumerate() {
                if from != to {
                    images.push(1_u32 << link_index(new_from, new_to));
                }
            }
        }

        let half = |skipped: usize| -> Vec<u32> {
            let images: Vec<u32> = images.iter().copied().skip(skipped).take(TABLE_LINKS).collect();
            let image = |state: u32| {
                let working = images.iter().enumerate().filter(|(link, _)| state >> link & 1 == 1);
                working.fold(0, |image, (_, bit)| image | bit)
            };
            (0..1_u32 << images.len()).map(image).collect()
        };
        Self { low: half(0), high: half(TABLE_LINKS) }
    }

    fn image(&self, state: u32) -> u32 {
        let low = self.low.get(state as usize & ((1 << TABLE_LINKS) - 1));
        let high = self.high.get(state as usize >> TABLE_LINKS);
        low.copied().unwrap_or(0) | high.copied().unwrap_or(0)
    }
}
