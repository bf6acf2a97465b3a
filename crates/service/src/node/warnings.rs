//! The warnings of a node, from when they are raised until they clear.
//!
//! | a warning about | clears when |
//! |---|---|
//! | a problem that persists, such as a full disk | it is over |
//! | a node that waits for its cluster | the node is ready |
//! | a missing cluster ID | the node restarts with it |
//! | an event, such as a slow command | it has not recurred for [`EVENT_LIFETIME`] |

use std::time::{Duration, Instant, SystemTime};

use crate::Warning;

const EVENT_LIFETIME: Duration = Duration::from_secs(60);

/// The warning kind used while a node waits for its cluster.
pub(super) const STARTING: &str = "starting";
pub(super) const ID_UNSTATED: &str = "cluster-id-unstated";

/// At most one warning of each kind, with the most recently raised last.
#[derive(Default)]
pub(super) struct Warnings(Vec<ActiveWarning>);

struct ActiveWarning {
    warning: Warning,
    /// When the warning expires, or `None` if it lasts until it is cleared.
    expiry: Option<Instant>,
}

impl Warnings {
    /// Raises a warning about an event.
    pub(super) fn raise(&mut self, kind: &'static str, message: String, now: Instant) {
        self.0.retain(|active| active.is_active(now));
        let old = self.position(kind).map(|position| self.0.remove(position));

        let persists = matches!(kind, STARTING | ID_UNSTATED)
            || old.as_ref().is_some_and(|old| old.expiry.is_none());
        let since = old.map_or_else(SystemTime::now, |old| old.warning.since);
        let expiry = (!persists).then(|| now + EVENT_LIFETIME);
        self.0.push(ActiveWarning { warning: Warning { kind, message, since }, expiry });
    }

    /// Raises a warning that lasts until it is cleared. Returns whether it is new.
    pub(super) fn hold(&mut self, kind: &'static str, message: &str, now: Instant) -> bool {
        let is_held = |active: &ActiveWarning| {
            let Warning { kind: held, message: text, .. } = &active.warning;
            active.expiry.is_none() && *held == kind && text == message
        };
        if self.0.iter().any(is_held) {
            return false;
        }

        self.raise(kind, message.to_owned(), now);
        if let Some(raised) = self.0.last_mut() {
            raised.expiry = None;
        }
        true
    }

    pub(super) fn clear(&mut self, kind: &str) {
        self.0.retain(|active| active.warning.kind != kind);
    }

    pub(super) fn active(&self, now: Instant) -> Vec<Warning> {
        let active = self.0.iter().filter(|active| active.is_active(now));
        active.map(|active| active.warning.clone()).collect()
    }

    fn position(&self, kind: &str) -> Option<usize> {
        self.0.iter().position(|active| active.warning.kind == kind)
    }
}

impl ActiveWarning {
    fn is_active(&self, now: Instant) -> bool {
        self.expiry.is_none_or(|expiry| now < expiry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_cluster_id_stays_visible() {
        let mut warnings = Warnings::default();
        let start = Instant::now();
        warnings.raise(ID_UNSTATED, "set it".into(), start);
        assert_eq!(warnings.active(start + 100 * EVENT_LIFETIME).len(), 1);
    }

    #[test]
    fn events_expire_and_held_warnings_persist() {
        let (mut warnings, start) = (Warnings::default(), Instant::now());
        let kinds = |warnings: &Warnings, seconds| -> Vec<_> {
            warnings.active(start + Duration::from_secs(seconds)).iter().map(|it| it.kind).collect()
        };
        warnings.raise("long-step", "first".into(), start);
        let since = warnings.active(start)[0].since;
        assert!(warnings.hold("disk-full", "full", start));
        assert!(!warnings.hold("disk-full", "full", start));
        warnings.raise("disk-full", "full".into(), start);
        warnings.raise("long-step", "second".into(), start + Duration::from_secs(30));

        assert_eq!(
            warnings.active(start)[1].since,
            since,
            "a repeated warning keeps its start time"
        );
        assert_eq!(kinds(&warnings, 89), ["disk-full", "long-step"]);
        assert_eq!(kinds(&warnings, 90), ["disk-full"]);
        warnings.clear("disk-full");
        assert!(kinds(&warnings, 90).is_empty());
    }
}
