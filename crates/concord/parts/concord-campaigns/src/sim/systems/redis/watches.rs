//! Checks of `WATCH` and transactions that are independent of the state machine.
//!
//! `WATCH` records a revision, and `EXEC` compares it. So the first rule holds for every client
//! that could have watched a key, however long it waits.
//!
//! | rule | holds if |
//! |---|---|
//! | `revision` | a key that is written, deleted, evicted or expires never returns to an earlier revision; any other key keeps its revision while it exists |
//! | `watch` | a transaction runs only if each watched key has an unchanged revision and has not expired, and is aborted only if a revision has changed |
//! | `atomicity` | a key changes only by a command that succeeds |

use redis_machine::{Access, Machine, find_command};
use simulator::Violation;
use transport::internal::SortedSet;

use super::entry::{Entry, Executed};
use super::keys::{KEYS_LEN, Key, KeySet, read};
use super::replies;

#[derive(Default)]
pub(super) struct Watches([History; KEYS_LEN]);

#[derive(Default)]
struct History {
    /// The revisions that the key has had since its last change.
    current: SortedSet<i64>,
    /// The revisions that the key had before its last change.
    former: SortedSet<i64>,
    /// Its `DUMP`, as of the last entry that named it.
    value: Option<Vec<u8>>,
}

impl Watches {
    /// Checks an entry. `written` holds the keys that it certainly wrote, perhaps with the same
    /// value.
    pub(super) fn check(
        &mut self,
        entry: &Entry<'_>,
        executed: &[Executed<'_>],
        written: KeySet,
        machine: &Machine,
    ) -> Result<(), Violation> {
        check_transaction(entry)?;
        if entry.command.calls.first_name() == Some(b"CLOCK") {
            // A stream's `DUMP` contains Unix times, so the cached dumps are no longer comparable.
            self.0.iter_mut().for_each(|history| history.value = None);
        }

        let writes = executed.iter().filter(|it| {
            find_command(it.call[0]).is_none_or(|spec| spec.access() == Access::Write)
        });
        let writable = writes.fold(KeySet::default(), |keys, it| keys.union(KeySet::of(&it.call)));
        for key in Key::all() {
            let (before, after) = (entry.before[key], entry.after[key]);
            let history = &mut self.0[key.0];
            let has_new_value = history.has_new_value(key, entry, machine);
            if after.exists() && !writable.contains(key) {
                if has_new_value {
                    let detail = format!("changes {key}, although no write of it succeeds");
                    return Err(entry.violation("atomicity", &detail));
                }
                if before.revision != after.revision {
                    let detail =
                        format!("gives {key} a new revision, although it does not write it");
                    return Err(entry.violation("revision", &detail));
                }
            }

            // As in Redis, `XREADGROUP` modifies a stream without invalidating its watchers.
            let is_changed = written.contains(key)
                || before.exists() != after.exists()
                || before.expires_by(entry.time_ms)
                || has_new_value && read(machine, &["TYPE", key.name()]) != b"+stream\r\n";
            history.current.insert(before.revision);
            if is_changed {
                history.former.extend(std::mem::take(&mut history.current).iter().copied());
            }
            if history.former.contains(&after.revision) {
                let revision = after.revision;
                let detail =
                    format!("leaves {key} with the revision {revision} from before a change");
                return Err(entry.violation("revision", &detail));
            }
        }
        Ok(())
    }
}

impl History {
    fn has_new_value(&mut self, key: Key, entry: &Entry<'_>, machine: &Machine) -> bool {
        if !entry.after[key].exists() {
            self.value = None;
        } else if entry.named.contains(key) {
            let old = self.value.replace(read(machine, &["DUMP", key.name()]));
            return old.is_some() && old != self.value;
        }
        false
    }
}

fn check_transaction(entry: &Entry<'_>) -> Result<(), Violation> {
    let (Some([b"EXEC", _, pairs @ ..]), Some((reply, _))) =
        (entry.calls.first().map(Vec::as_slice), replies::split(entry.reply))
    else {
        return Ok(());
    };
    let mut watched = pairs.chunks(2).map(|pair| {
        let key = Key::named(pair[0]).expect("clients watch only their keys");
        (key, replies::number(pair[1]))
    });

    if replies::is_null(reply) {
        // Nothing was executed, so the revisions are still those that `EXEC` compared.
        if watched.all(|(key, revision)| revision == Some(entry.after[key].revision)) {
            return Err(entry.violation("watch", "is aborted, although no watched key has changed"));
        }
    } else if !replies::is_error(reply) {
        let has_changed = |&(key, revision): &(Key, Option<i64>)| {
            let state = entry.before[key];
            revision != Some(state.revision) || state.expires_by(entry.time_ms)
        };
        if let Some((key, _)) = watched.find(has_changed) {
            let revision = entry.before[key].revision;
            let detail =
                format!("runs, although {key} has changed or expired (revision {revision})");
            return Err(entry.violation("watch", &detail));
        }
    }
    Ok(())
}
