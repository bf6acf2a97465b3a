//! Prometheus metrics: the text format of a [`Status`].

use std::time::UNIX_EPOCH;

use replica::MetricsPage;

use crate::{Status, Verdict};

impl Status {
    /// Renders the status in the text format of Prometheus. Serve it with the content type
    /// `text/plain; version=0.0.4`. The [guide](crate::docs::monitoring#metrics) lists the metrics.
    ///
    /// ```
    /// assert!(service::Status::default().to_prometheus().contains("\nconcord_ready 0\n"));
    /// ```
    #[must_use]
    pub fn to_prometheus(&self) -> String {
        let mut page = MetricsPage::default();
        self.add_health(&mut page);
        self.add_gauges(&mut page);
        self.add_snapshots(&mut page);
        self.add_divergence(&mut page);
        page.add_progress(&self.progress);
        self.add_members(&mut page);
        self.add_warnings(&mut page);
        page.into_text()
    }

    fn add_health(&self, page: &mut MetricsPage) {
        for (name, help, is_set) in [
            ("concord_ready", "Whether this node can serve.", self.is_ready),
            ("concord_has_leader", "Whether a leader is known.", self.leader.is_some()),
            ("concord_is_leader", "Whether this node leads.", self.leader == Some(self.id)),
            ("concord_disk_full", "Whether the disk has no room for the log.", self.is_disk_full),
            (
                "concord_log_segment_missing",
                "Whether a lost file of the log would prevent a restart.",
                self.is_segment_missing,
            ),
            (
                "concord_identity_unwritable",
                "Whether the writes of the identity file keep failing.",
                self.is_identity_unwritable,
            ),
        ] {
            page.add_flag(name, help, is_set);
        }
    }

    fn add_gauges(&self, page: &mut MetricsPage) {
        for (name, help, value) in [
            ("concord_raft_term", "The term of this node.", self.term),
            ("concord_commit_index", "The last entry known to be committed.", self.commit),
            ("concord_applied_index", "The last entry that this node has applied.", self.applied),
            ("concord_cluster_version", "The cluster version in force.", self.version.into()),
            ("concord_entry_version", "The entry version in force.", self.entry_version.into()),
            ("concord_idempotency_keys", "Idempotency keys that are remembered.", self.keys),
            ("concord_key_table_bytes", "The size of the idempotency key table.", self.key_bytes),
            (
                "concord_key_table_limit_bytes",
                "The size limit of the key table.",
                self.key_bytes_max,
            ),
        ] {
            page.add(name, "gauge", help, value as f64);
        }
    }

    fn add_snapshots(&self, page: &mut MetricsPage) {
        for (name, help, count) in [
            (
                "concord_snapshots_taken_total",
                "Snapshots written since the start of this node.",
                self.snapshots_taken,
            ),
            (
                "concord_snapshots_loaded_total",
                "Snapshots loaded since the start of this node.",
                self.snapshots_loaded,
            ),
        ] {
            page.add(name, "counter", help, count as f64);
        }
    }

    fn add_divergence(&self, page: &mut MetricsPage) {
        page.add_flag(
            "concord_diverged",
            "Whether the state of this node differs from that of a majority.",
            self.verdict == Verdict::Diverged,
        );

        let differing = self.members.iter().filter(|member| member.verdict.is_difference());
        page.add(
            "concord_members_differing",
            "gauge",
            "Members whose state differs from that of another.",
            differing.count() as f64,
        );
    }

    fn add_members(&self, page: &mut MetricsPage) {
        let flag = |is_set: bool| f64::from(u8::from(is_set));
        let votes = self.members.iter().map(|member| (member.id, flag(member.is_voter)));
        page.add_all(("concord_member_votes", "node"), "gauge", "Whether a member votes.", votes);

        let peers = self.members.iter().filter(|member| member.id != self.id);
        let links = peers.map(|peer| (peer.id, flag(peer.link_error.is_none())));
        page.add_all(
            ("concord_link_up", "node"),
            "gauge",
            "Whether the link to a member is up.",
            links,
        );
    }

    fn add_warnings(&self, page: &mut MetricsPage) {
        let raised = self.warnings.iter().map(|warning| {
            let unix_time = warning.since.duration_since(UNIX_EPOCH).unwrap_or_default();
            (warning.kind, unix_time.as_secs() as f64)
        });
        page.add_all(
            ("concord_warning_timestamp_seconds", "kind"),
            "gauge",
            "When a warning was raised, in Unix time; absent once it has cleared.",
            raised,
        );
    }
}
