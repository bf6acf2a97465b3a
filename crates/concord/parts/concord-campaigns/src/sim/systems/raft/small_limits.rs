//! The byte limits and timeouts of Raft whose defaults no run would reach.

use std::time::Duration;

use concord_harness::limits::sometimes;
use serde::{Deserialize, Serialize};
use transport::NodeId;
use transport::environment::Choose;

use super::load;

/// The weight of the largest command without its value: a session in a snapshot.
const COMMAND_OVERHEAD_BYTES: usize = 64;

/// Each limit is small in some seeds, and otherwise has its default. A command has about 40 bytes.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct SmallLimits {
    open_bytes_max: Option<usize>,
    append_bytes_max: Option<usize>,
    snapshot_bytes: Option<usize>,
    /// Keys and commands then get the lowest limits that admit every valid operation.
    pub(super) value_bytes_max: Option<usize>,
    disk_timeout_ms: Option<u64>,
    lease_duration_ms: Option<u64>,
    /// The election delay of the first node.
    election_delay_ms: Option<u64>,
    /// Applies to ordinary snapshots. External ones have a limit of their own.
    pub(super) transfer_log_bytes_max: Option<usize>,
}

impl SmallLimits {
    pub(super) fn draw(choices: &mut impl Choose) -> Self {
        Self {
            open_bytes_max: sometimes(choices, 3, 100),
            append_bytes_max: sometimes(choices, 4, 80),
            snapshot_bytes: sometimes(choices, 8, 500),
            value_bytes_max: sometimes(choices, 8, 12),
            disk_timeout_ms: sometimes(choices, 4, 100),
            lease_duration_ms: sometimes(choices, 8, 40),
            election_delay_ms: sometimes(choices, 8, 200),
            transfer_log_bytes_max: sometimes(choices, 2, 200),
        }
    }

    pub(super) fn apply_to_raft(
        &self,
        mut config: raft_core::Config,
    ) -> Result<raft_core::Config, raft_core::ConfigError> {
        if let Some(bytes_max) = self.open_bytes_max {
            config = config.open_bytes_max(bytes_max)?;
        }
        if let Some(bytes_max) = self.transfer_log_bytes_max {
            config = config.transfer_log_bytes_max(bytes_max);
        }
        if let Some(bytes_max) = self.append_bytes_max {
            config = config.append_bytes_max(bytes_max)?;
        }
        if let Some(bytes_max) = self.value_bytes_max {
            config = config.command_bytes_max(bytes_max.saturating_add(COMMAND_OVERHEAD_BYTES))?;
        }

        if let Some(millis) = self.disk_timeout_ms {
            config = config.disk_timeout(Duration::from_millis(millis));
        }
        if let Some(millis) = self.lease_duration_ms {
            config = config.lease_duration(Duration::from_millis(millis))?;
        }
        if let Some(millis) = self.election_delay_ms.filter(|_| config.id() == NodeId(0)) {
            config = config.election_delay(Duration::from_millis(millis));
        }
        Ok(config)
    }

    pub(super) fn apply_to_store(
        &self,
        mut config: kv::Config,
    ) -> Result<kv::Config, kv::ConfigError> {
        if let Some(bytes) = self.snapshot_bytes {
            config = config.snapshot_bytes(bytes)?;
        }
        if let Some(bytes_max) = self.value_bytes_max {
            config = config.value_bytes_max(bytes_max)?.key_bytes_max(load::KEY.len())?;
        }
        Ok(config)
    }
}
