//! Demands: the per-key wake-up conditions of a blocking command.

use std::collections::BTreeSet;

use super::super::keyspace::Keyspace;
use super::super::list::List;
use super::super::stream::{self, Interest};
use super::super::values::Typed;
use super::super::zset::SortedSet;
use super::super::{Args, numbered_keys, parse_count};
use crate::find_command;

#[derive(Clone, Debug)]
pub(super) enum Demand {
    /// Up to this many elements of a list.
    List(usize),
    /// Up to this many members of a sorted set.
    SortedSet(usize),
    Stream(Interest),
}

/// The demands of a call, one for each distinct key. An invalid call has none.
pub(super) fn demands(call: Args<'_>) -> Vec<(Box<[u8]>, Demand)> {
    let mut seen = BTreeSet::new();
    let all = parse(call).unwrap_or_default().into_iter();
    all.filter(|(key, _)| seen.insert(*key)).map(|(key, demand)| (key.into(), demand)).collect()
}

fn parse(call: Args<'_>) -> Option<Vec<(&[u8], Demand)>> {
    let spec = find_command(call.first()?).filter(|spec| spec.takes(call.len()))?;
    let (keys, demand) = match spec.name {
        "BLPOP" | "BRPOP" => (&call[1..call.len() - 1], Demand::List(1)),
        "BLMOVE" | "BRPOPLPUSH" => (&call[1..2], Demand::List(1)),
        "BZPOPMAX" | "BZPOPMIN" => (&call[1..call.len() - 1], Demand::SortedSet(1)),
        "BLMPOP" | "BZMPOP" => {
            let (keys, rest) = numbered_keys(&call[2..]).ok()?;
            let count = parse_count(rest.get(1..)?).ok()?;
            let kind = if spec.name == "BLMPOP" { Demand::List } else { Demand::SortedSet };
            (keys, kind(count))
        }
        "XREAD" | "XREADGROUP" => {
            let interests = stream::interests(spec.name, call)?.into_iter();
            return Some(interests.map(|(key, it)| (key, Demand::Stream(it))).collect());
        }
        _ => return None,
    };
    Some(keys.iter().map(|&key| (key, demand.clone())).collect())
}

/// The length of a list or a sorted set; zero for any other key.
pub(super) fn elements(keys: &Keyspace, key: &[u8]) -> usize {
    len::<List>(keys, key) + len::<SortedSet>(keys, key)
}

fn len<T: Typed>(keys: &Keyspace, key: &[u8]) -> usize {
    keys.value::<T>(key).ok().flatten().map_or(0, |value| value.len())
}

impl Demand {
    /// The number of elements available, or `usize::MAX` if the wait ends with an error.
    pub(super) fn supply(&self, keys: &Keyspace, key: &[u8]) -> usize {
        match self {
            Self::List(_) => len::<List>(keys, key),
            Self::SortedSet(_) => len::<SortedSet>(keys, key),
            Self::Stream(interest) => interest.unread(keys, key),
        }
    }

    /// The maximum number of elements that the command consumes.
    pub(super) const fn takes(&self) -> usize {
        match self {
            Self::List(count)
            | Self::SortedSet(count)
            | Self::Stream(Interest::Group { count, .. }) => *count,
            Self::Stream(Interest::After(_)) => 0,
        }
    }

    pub(super) fn group(&self) -> Option<&[u8]> {
        match self {
            Self::Stream(Interest::Group { name, .. }) => Some(name),
            _ => None,
        }
    }

    pub(super) const fn is_stream(&self) -> bool {
        matches!(self, Self::Stream(_))
    }

    /// Whether the demand belongs to an `XREAD`.
    pub(super) const fn is_read(&self) -> bool {
        matches!(self, Self::Stream(Interest::After(_)))
    }
}
