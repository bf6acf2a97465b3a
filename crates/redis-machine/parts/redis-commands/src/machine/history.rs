//! Cluster versions, and the list of the results that each has changed.
//!
//! Every node replays the whole log, so an entry must keep the result that it had under the version
//! in force at its index. Each changed result has one predicate here, which holds from that version
//! on. The branch for the old result is beside its command. A new command needs no predicate: its
//! row in the command table names its version.
//!
//! # Invariants
//!
//! - Only this module compares versions: [`ClusterVersion`] has no order.
//! - A released predicate never changes, and neither does the code on either side of its branch.
//! - A log begins at version 0, and an entry may skip versions. A change that must convert the
//!   state therefore compares its predicate before and after the entry: see `Keyspace::upgrade`.

use super::CommandSpec;

/// The newest cluster version that this build knows.
pub const NEWEST: u32 = 9;

/// The oldest cluster version under which a leader executes requests. Earlier ones occur only in
/// replay.
pub const OLDEST_LIVE: u32 = 9;

/// The version that adds hashes, sets, sorted sets, scripts and Pub/Sub.
pub(super) const V3: ClusterVersion = ClusterVersion(3);

/// The version that adds streams, geospatial commands, HyperLogLog and functions.
pub(super) const V4: ClusterVersion = ClusterVersion(4);

/// The number of values of [`ClusterVersion::lua_variant`].
pub(super) const LUA_VARIANTS: usize = 4;

/// A cluster version, which selects between the old and the current results of commands.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ClusterVersion(u32);

impl ClusterVersion {
    pub(crate) const fn new(number: u32) -> Self {
        Self(number)
    }

    /// The version after an entry that activates `number`. A version never falls.
    pub(crate) fn raised_to(self, number: u32) -> Self {
        Self(self.0.max(number))
    }

    pub(crate) const fn number(self) -> u32 {
        self.0
    }

    /// Whether a command exists in this version.
    pub(crate) const fn has_command(self, spec: &CommandSpec) -> bool {
        self.0 >= spec.cluster_version()
    }

    /// Versions with the same variant compile a script alike, and so can share the result. A new
    /// predicate on which compilation depends needs a new variant.
    pub(crate) const fn lua_variant(self) -> usize {
        match self.0 {
            ..5 => 0,
            5 => 1,
            6 => 2,
            7.. => 3,
        }
    }
}

/// The changes of version 1.
impl ClusterVersion {
    /// Snapshots record the cluster version and the cluster ID.
    pub(crate) const fn has_cluster_id(self) -> bool {
        self.0 >= 1
    }
}

/// The changes of version 2.
impl ClusterVersion {
    /// Timestamps are log time. Before, the leader stamps an entry with its wall clock.
    pub const fn has_log_time(self) -> bool {
        self.0 >= 2
    }
}

/// The changes of version 3.
impl ClusterVersion {
    /// The internal read `POSITION` exists.
    pub(crate) const fn reports_position(self) -> bool {
        self.0 >= 3
    }

    /// Commands see their name in uppercase. Before, some compare it case-sensitively, and
    /// `ExpireAt` acts as `EXPIRE`.
    pub(crate) const fn ignores_case_of_names(self) -> bool {
        self.0 >= 3
    }

    /// An absent key has a revision, so `WATCH` notices a key that was created and deleted.
    /// Snapshots contain these revisions.
    pub(crate) const fn tracks_removals(self) -> bool {
        self.0 >= 3
    }

    /// A write that fails or changes nothing keeps the key's revision. This includes `GETEX
    /// PERSIST` without a deadline, and renaming a key to itself.
    pub(crate) const fn ignores_writes_without_effect(self) -> bool {
        self.0 >= 3
    }

    /// `SET` and `GETEX` accept the same expiry option several times.
    pub(crate) const fn accepts_repeated_expiry_options(self) -> bool {
        self.0 >= 3
    }

    /// A Unix time that overflows in the conversion to log time saturates. Before, it is an error.
    pub(crate) const fn accepts_largest_unix_times(self) -> bool {
        self.0 >= 3
    }

    /// `EXPIRE` rejects `NX` with another condition, and `GT` with `LT`.
    pub(crate) const fn rejects_conflicting_expire_options(self) -> bool {
        self.0 >= 3
    }

    /// `LPOP`, `RPOP`, `FLUSHALL` and `FLUSHDB` reject extra arguments.
    pub(crate) const fn rejects_extra_arguments(self) -> bool {
        self.0 >= 3
    }

    /// `DECRBY` rejects -2⁶³, whatever the value of the key.
    pub(crate) const fn rejects_smallest_decrement(self) -> bool {
        self.0 >= 3
    }

    /// `INCRBYFLOAT` has the precision of Redis. Before, it computes with `f64`.
    pub(crate) const fn has_precise_float_increments(self) -> bool {
        self.0 >= 3
    }

    /// Rotating a list of one element keeps its deadline. Before, the key is created anew.
    pub(crate) const fn keeps_rotated_list(self) -> bool {
        self.0 >= 3
    }
}

/// The changes of version 4.
impl ClusterVersion {
    /// An entry may begin with `EVICT` or `FULL`, by which a leader of version 4 enforces its
    /// memory limit.
    pub(crate) const fn has_eviction_prefixes(self) -> bool {
        self.0 >= 4
    }

    /// `SORT ALPHA` without `STORE` compares strings up to their first NUL.
    pub(crate) const fn ends_sort_keys_at_nul(self) -> bool {
        self.0 >= 4
    }

    /// `OBJECT REFCOUNT` reports a small integer as shared.
    pub(crate) const fn reports_shared_integers(self) -> bool {
        self.0 >= 4
    }

    /// `RESTORE` accepts streams.
    pub(crate) const fn restores_streams(self) -> bool {
        self.0 >= 4
    }

    /// `RESTORE` expects the spare byte that Redis writes after an element of 16,378 or 2,097,146
    /// bytes.
    pub(crate) const fn reads_padded_listpacks(self) -> bool {
        self.0 >= 4
    }
}

/// The changes of version 5.
impl ClusterVersion {
    /// The settings are replicated: `SETTINGS` and `LIMIT` exist, and snapshots contain them.
    pub(crate) const fn has_settings(self) -> bool {
        self.0 >= 5
    }

    /// An entry may begin with `CANDIDATES`, the leader's choice of keys to evict.
    pub(crate) const fn has_eviction_candidates(self) -> bool {
        self.0 >= 5
    }

    /// The memory limit applies to each command of a pipeline, and the calls that remain after the
    /// work budget of an entry or a read are postponed.
    pub(crate) const fn limits_each_command(self) -> bool {
        self.0 >= 5
    }

    /// A transaction that exceeds a limit is rolled back completely. Before, only the script that
    /// exceeds its budget is.
    pub(crate) const fn has_atomic_transactions(self) -> bool {
        self.0 >= 5
    }

    /// A rollback restores revisions and removals, and the undo log copies only what a command
    /// changes. Before, a rollback counts as a removal, and whole strings are copied.
    pub(crate) const fn has_exact_rollback(self) -> bool {
        self.0 >= 5
    }

    /// A deadline that is given as a Unix time follows the wall clock. Before, it becomes a
    /// duration.
    pub(crate) const fn has_wall_deadlines(self) -> bool {
        self.0 >= 5
    }

    /// `GETEX` with a past deadline deletes the key at once.
    pub(crate) const fn deletes_at_past_getex_deadline(self) -> bool {
        self.0 >= 5
    }

    /// A blocking pop gets a receipt, with which `RETURN` puts its elements back.
    pub(crate) const fn has_receipts(self) -> bool {
        self.0 >= 5
    }

    /// The entry `COMPARE` starts a comparison of the replicas.
    pub const fn has_comparisons(self) -> bool {
        self.0 >= 5
    }

    /// The address book accepts host names, and `MEMBER` may be a log entry.
    pub(crate) const fn records_host_names(self) -> bool {
        self.0 >= 5
    }

    /// A snapshot splits a long command into pieces.
    pub(crate) const fn splits_snapshot_commands(self) -> bool {
        self.0 >= 5
    }

    /// `RANDOMKEY` draws a bucket first, and charges its work. It draws other keys than before.
    pub(crate) const fn meters_random_key(self) -> bool {
        self.0 >= 5
    }

    /// `BITOP` moves its buffer into the value, which changes the cost of a later script.
    pub(crate) const fn moves_bitop_result(self) -> bool {
        self.0 >= 5
    }

    /// `BYLEX` ranges search a set with unequal scores as Redis does.
    pub(crate) const fn has_lex_search(self) -> bool {
        self.0 >= 5
    }

    /// `SORT … BY nosort` sorts a set inside a script.
    pub(crate) const fn sorts_sets_in_scripts(self) -> bool {
        self.0 >= 5
    }

    /// `XGROUP SETID` accepts the IDs `-` and `+`.
    pub(crate) const fn accepts_extreme_group_ids(self) -> bool {
        self.0 >= 5
    }

    /// A blocked `XREADGROUP` treats a key that now has another type as deleted. Before, it gets
    /// `WRONGTYPE`.
    pub(crate) const fn treats_replaced_stream_as_deleted(self) -> bool {
        self.0 >= 5
    }

    /// `RESTORE` accepts the `ziplist` encodings.
    pub(crate) const fn restores_ziplists(self) -> bool {
        self.0 >= 5
    }

    /// `RESTORE` rejects duplicate members, invalid scores, and oversized elements and streams.
    pub(crate) const fn validates_restored_values(self) -> bool {
        self.0 >= 5
    }

    /// Scripts run in the current dialect of `redis-lua`, and not in the legacy one.
    pub(crate) const fn has_current_lua(self) -> bool {
        self.0 >= 5
    }

    /// Each script has its own step budget and memory limit, pays for the work of its commands, and
    /// cannot call blocking commands. Before, the scripts of an entry share one budget, with the
    /// costs in `script/legacy.rs`.
    pub(crate) const fn meters_each_script(self) -> bool {
        self.0 >= 5
    }

    /// A library that does not compile still pays for the attempt.
    pub(crate) const fn charges_failed_compilation(self) -> bool {
        self.0 >= 5
    }

    /// A script whose flags declare writes is rejected up front if it may not write, or if memory
    /// is full. `allow-oom` exempts it from the memory limit.
    pub(crate) const fn admits_scripts_by_flags(self) -> bool {
        self.0 >= 5
    }

    /// A script may call `SELECT 0`.
    pub(crate) const fn allows_select_in_scripts(self) -> bool {
        self.0 >= 5
    }

    /// A shebang line may have quotes, and an empty list of flags.
    pub(crate) const fn parses_shebang_like_redis(self) -> bool {
        self.0 >= 5
    }

    /// The script cache keeps the scripts of `SCRIPT LOAD` in preference to those of `EVAL`.
    pub(crate) const fn prefers_loaded_scripts(self) -> bool {
        self.0 >= 5
    }

    /// Function names ignore case, in calls and in conflicts.
    pub(crate) const fn ignores_case_of_functions(self) -> bool {
        self.0 >= 5
    }

    /// `FUNCTION LIST` shows each flag once, in the order of Redis.
    pub(crate) const fn lists_flags_like_redis(self) -> bool {
        self.0 >= 5
    }
}

/// The changes of version 6.
impl ClusterVersion {
    /// Lua has the global `server`, as in Valkey.
    pub(crate) const fn has_server_global(self) -> bool {
        self.0 >= 6
    }
}

/// The changes of version 7.
impl ClusterVersion {
    /// A NaN in Lua has the same bytes on every processor.
    pub(crate) const fn has_canonical_nan(self) -> bool {
        self.0 >= 7
    }

    /// The ID of a removed node is retired.
    pub(crate) const fn retires_node_ids(self) -> bool {
        self.0 >= 7
    }
}

/// The changes of version 8.
impl ClusterVersion {
    /// A key with a TTL is still present in the millisecond of its deadline.
    pub(crate) const fn includes_deadline(self) -> bool {
        self.0 >= 8
    }
}

/// The changes of version 9.
impl ClusterVersion {
    /// A command, script or transaction may add only a bounded amount of memory, and the calls that
    /// remain after the long replies of an entry are postponed.
    pub(crate) const fn bounds_growth(self) -> bool {
        self.0 >= 9
    }

    /// A cluster that is founded at this version has a memory limit by default.
    pub(crate) const fn has_default_limit(self) -> bool {
        self.0 >= 9
    }

    /// `BEGINLOAD` and `LOADER` exist.
    pub(crate) const fn has_loads(self) -> bool {
        self.0 >= 9
    }
}
