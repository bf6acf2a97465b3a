//! Serde support. A system is serialized as its constructor arguments, and deserialization calls
//! the constructor, so every decoded system is validated.
//!
//! A system is an enum with one variant for weights and one for expressions. An expression is a
//! postorder list of steps: a node, or a `choose` over the preceding operands.

use alloc::vec::Vec;
use core::fmt::{self, Debug};
use core::marker::PhantomData;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::formula::{EXPRESSION_SIZE_MAX, Formula, Step};
use crate::system::Rule;
use crate::{Expression, MEMBERS_MAX, QuorumSystem, Side};

#[derive(Serialize)]
#[serde(rename = "QuorumSystem", rename_all = "snake_case")]
enum SystemRef<'a, N> {
    Weighted { members: &'a [(N, u64)], read_weight: u64, write_weight: u64 },
    Expressions { reads: Steps<'a, N>, writes: Steps<'a, N> },
}

#[derive(Deserialize)]
#[serde(rename = "QuorumSystem", rename_all = "snake_case")]
#[serde(bound(deserialize = "N: Clone + Deserialize<'de> + Ord"))]
enum RawSystem<N> {
    Weighted { members: Members<N>, read_weight: u64, write_weight: u64 },
    Expressions { reads: Expression<N>, writes: Expression<N> },
}

#[derive(Serialize)]
#[serde(rename = "Step", rename_all = "snake_case")]
enum StepRef<'a, N> {
    Node(&'a N),
    Choose { needed: u16, of: u16 },
}

#[derive(Deserialize)]
#[serde(rename = "Step", rename_all = "snake_case")]
enum RawStep<N> {
    Node(N),
    Choose { needed: u16, of: u16 },
}

impl<N: Serialize> Serialize for QuorumSystem<N> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let repr = match &self.rule {
            Rule::Weights { read, write } => SystemRef::Weighted {
                members: &self.members,
                read_weight: *read,
                write_weight: *write,
            },
            Rule::Expressions(pair) => SystemRef::Expressions {
                reads: Steps::new(pair.formula(Side::Read), self.members()),
                writes: Steps::new(pair.formula(Side::Write), self.members()),
            },
        };
        repr.serialize(serializer)
    }
}

impl<'de, N: Clone + Debug + Deserialize<'de> + Ord> Deserialize<'de> for QuorumSystem<N> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let result = match RawSystem::deserialize(deserializer)? {
            RawSystem::Weighted { members, read_weight, write_weight } => {
                Self::weighted_flexible(members.0, read_weight, write_weight)
            }
            RawSystem::Expressions { reads, writes } => Self::new(reads, writes),
        };
        result.map_err(D::Error::custom)
    }
}

impl<N: Serialize> Serialize for Expression<N> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Steps::new(self.formula(), self.nodes()).serialize(serializer)
    }
}

/// A formula with the names of its nodes.
struct Steps<'a, N> {
    names: Vec<&'a N>,
    formula: &'a Formula,
}

impl<'a, N> Steps<'a, N> {
    fn new(formula: &'a Formula, names: impl Iterator<Item = &'a N>) -> Self {
        let names = names.collect();
        Self { names, formula }
    }
}

impl<N: Serialize> Serialize for Steps<'_, N> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let steps = self.formula.steps().iter().filter_map(|step| match *step {
            Step::Node(index) => self.names.get(usize::from(index)).copied().map(StepRef::Node),
            Step::Choose { needed, of } => Some(StepRef::Choose { needed, of }),
        });
        let steps: Vec<StepRef<'_, N>> = steps.collect();
        serializer.collect_seq(steps)
    }
}

impl<'de, N: Clone + Deserialize<'de> + Ord> Deserialize<'de> for Expression<N> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bounded = Bounded::new("steps of an expression", EXPRESSION_SIZE_MAX);
        let raw_steps: Vec<RawStep<N>> = deserializer.deserialize_seq(bounded)?;

        let (mut names, mut steps) = (Vec::new(), Vec::new());
        for step in raw_steps {
            steps.push(match step {
                RawStep::Node(node) => {
                    names.push(node);
                    // The cast is lossless, because `EXPRESSION_SIZE_MAX` bounds the length.
                    Step::Node((names.len() - 1) as u16)
                }
                RawStep::Choose { needed, of } => Step::Choose { needed, of },
            });
        }

        Self::from_steps(names, steps).map_err(D::Error::custom)
    }
}

/// A list of at most [`MEMBERS_MAX`] members.
struct Members<N>(Vec<(N, u64)>);

impl<'de, N: Deserialize<'de>> Deserialize<'de> for Members<N> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bounded = Bounded::new("members of a quorum system", MEMBERS_MAX);
        deserializer.deserialize_seq(bounded).map(Members)
    }
}

/// A visitor for a list, which fails as soon as the list exceeds its limit.
struct Bounded<T> {
    description: &'static str,
    len_max: usize,
    items: PhantomData<T>,
}

impl<T> Bounded<T> {
    const fn new(description: &'static str, len_max: usize) -> Self {
        let items = PhantomData;
        Self { description, len_max, items }
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Bounded<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at most {} {}", self.len_max, self.description)
    }

    fn visit_seq<S: SeqAccess<'de>>(self, mut sequence: S) -> Result<Vec<T>, S::Error> {
        let size_hint = sequence.size_hint().unwrap_or(0);
        if size_hint > self.len_max {
            return Err(S::Error::invalid_length(size_hint, &self));
        }

        // The size hint is untrusted, so no memory is reserved for it.
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element()? {
            if items.len() == self.len_max {
                return Err(S::Error::invalid_length(self.len_max + 1, &self));
            }
            items.push(item);
        }
        Ok(items)
    }
}
