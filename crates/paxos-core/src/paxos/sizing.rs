//! Enforcement of the value size limit.
//!
//! An acceptor reports its accepted value in every promise. If that message were too large, the
//! acceptor could never join a quorum again. So the proposing node checks each value by its
//! [estimated size](Value::weight_bytes), and also measures it if the environment can. The same
//! check rejects a value that could not be decoded from the log.

use core::hash::{Hash, Hasher};

use transport::{Context, Limits, NodeId};

use crate::{Ballot, Paxos, Proposal, Record, Refusal, Value};

/// The maximum number of bytes by which a message exceeds a `State` record: a nonce and a tag.
const MESSAGE_EXTRA_BYTES: usize = 16;

/// Checks value sizes against the environment's limits. These are not protocol state, so `Eq` and
/// `Hash` ignore them.
#[derive(Clone, Debug)]
pub(super) struct Sizer<V>(Option<Limits<Record<V>>>);

impl<V: Value> Sizer<V> {
    pub(super) const NONE: Self = Self(None);

    pub(super) const fn new(limits: Limits<Record<V>>) -> Self {
        Self(Some(limits))
    }

    /// Checks that every record and message with this value is within the limits and can be
    /// decoded.
    pub(super) fn check(
        &self,
        value: &V,
        weight_bytes_max: usize,
        cx: &Context<'_, Paxos<V>>,
    ) -> Result<(), Refusal> {
        check_size(value.weight_bytes(), weight_bytes_max)?;
        let Some(limits) = &self.0 else {
            return Ok(());
        };

        // Any later ballot may adopt the value, so measure it with the largest possible ballot.
        let ballot = Ballot { round: Ballot::ROUND_MAX, node: NodeId(u32::MAX) };
        let accepted = Some(Proposal { ballot, value: value.clone() });
        let record = Record::State { promised: ballot, accepted };
        cx.verify(limits, record.clone()).map_err(Refusal::Undecodable)?;

        let Some(bytes) = limits.measure(&record) else {
            return Ok(());
        };
        check_size(bytes.saturating_add(MESSAGE_EXTRA_BYTES), limits.bytes_max())
    }
}

const fn check_size(bytes: usize, bytes_max: usize) -> Result<(), Refusal> {
    if bytes > bytes_max { Err(Refusal::TooLarge { bytes, bytes_max }) } else { Ok(()) }
}

impl<V> PartialEq for Sizer<V> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<V> Eq for Sizer<V> {}

impl<V> Hash for Sizer<V> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
