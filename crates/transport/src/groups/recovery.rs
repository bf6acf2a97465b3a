//! Rebuilding the groups of a node from the shared log.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::error::Error;

use super::log::{Kind, Place, Places};
use super::{Config, GroupId, Groups, Member, Record};
use crate::{Disk, Effects, Recover, Rules, Stored, Token};

/// The reason why the groups of a node cannot be rebuilt. `E` is that of a process.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum RecoverError<E: Error + 'static> {
    /// The node has records of a group without a configuration. Add its configuration, and close the group afterwards if it
    /// shall not return.
    #[error("the node has records of {group}, but no configuration for it")]
    NoConfig {
        /// The group.
        group: GroupId,
    },
    /// The process of a group refuses its configuration or its records.
    #[error("{group}: {error}")]
    Process {
        /// The group.
        group: GroupId,
        /// The error of the process.
        #[source]
        error: E,
    },
}

/// The record of a group, and its place in the shared log.
struct Found<R> {
    place: usize,
    keep_from: Option<Token>,
    record: R,
}

impl<P> Recover for Groups<P>
where
    P: Recover<Record: Clone, Error: 'static>,
{
    type Config = Config<P>;
    type Error = RecoverError<P::Error>;

    fn recover(
        config: &Config<P>,
        records: Vec<Stored<Record<P::Record>>>,
    ) -> Result<Self, Self::Error> {
        let mut places: Vec<Place> = Vec::new();
        let mut closed = BTreeMap::new();
        let mut found = BTreeMap::new();
        let mut durable_to = Token::NONE;
        for Stored { token: at, record } in records {
            durable_to = durable_to.max(at);
            let (group, token, keep_from, record) = match record {
                Record::Log { group, record } => (group, at, None, record),
                Record::Checkpoint { group, keep_from, record } => {
                    (group, at, Some(keep_from), record)
                }
                Record::Moved { group, token, keep_from, record } => {
                    (group, token, keep_from, record)
                }
                Record::Closed { group } => {
                    let (kind, bytes) = (Kind::Closed, 0);
                    let older = closed.insert(group, places.len());
                    bury(&mut places, older);
                    places.push(Place { at, group, kind, bytes });
                    continue;
                }
                Record::Freed => continue,
            };
            let (kind, bytes) = (Kind::Named(token), (config.weigh)(&record));
            let place = places.len();
            places.push(Place { at, group, kind, bytes });
            let newer = Found { place, keep_from, record };
            // A record that was moved may still stand at its old place too.
            let older = found.insert((group, token), newer);
            bury(&mut places, older.map(|found| found.place));
        }

        let mut disks: BTreeMap<GroupId, Disk<P::Record>> = BTreeMap::new();
        for ((group, token), Found { keep_from, record, .. }) in found {
            if closed.contains_key(&group) {
                continue;
            }
            let disk = disks.entry(group).or_default();
            // The map is in order.
            let _ = disk.append(token, record, keep_from);
            disk.sync_next();
        }
        let mut members = BTreeMap::new();
        // A closed group stays away, although its configuration may still be there.
        let open = config.groups.iter();
        let open = open.filter(|(group, _)| !closed.contains_key(group));
        for (&group, config) in open {
            let disk = disks.remove(&group).unwrap_or_default();
            let process = P::recover(config, disk.durable().to_vec());
            let process = process.map_err(|error| RecoverError::Process { group, error })?;
            members.insert(group, Member::recovered(process, disk));
        }
        if let Some(&group) = disks.keys().next() {
            return Err(RecoverError::NoConfig { group });
        }
        let mut log = Places::new(config.log_bytes);
        places.into_iter().for_each(|place| log.push(place));
        Ok(Self {
            members,
            closed: closed.into_keys().collect(),
            places: log,
            weigh: config.weigh,
            verify: config.verify,
            unsynced: VecDeque::new(),
            durable_to,
            due: BTreeMap::new(),
            deadlines: 0,
            is_hasty: false,
            effects: Effects::resume(durable_to),
            limits: None,
            rules: Rules::default(),
            ignored: 0,
        })
    }
}

/// Marks a place whose record stands at a later one too.
fn bury(places: &mut [Place], place: Option<usize>) {
    if let Some(place) = place.and_then(|place| places.get_mut(place)) {
        place.kind = Kind::Dead;
    }
}
