//! Metrics in the text exposition format 0.0.4 of Prometheus.

use alloc::format;
use alloc::string::{String, ToString};
use core::fmt::Display;

use crate::Progress;

/// A page of metrics. Serve it with the content type `text/plain; version=0.0.4`.
///
/// Add each metric once. Names must consist of letters, digits and underscores; help texts and
/// label values are escaped.
///
/// ```
/// let mut page = replica::MetricsPage::default();
/// page.add_all(("jobs", "queue"), "gauge", "Waiting jobs.", [("a\"b", 2.0)]);
/// let text = "# HELP jobs Waiting jobs.\n# TYPE jobs gauge\njobs{queue=\"a\\\"b\"} 2\n";
/// assert_eq!(page.into_text(), text);
/// ```
#[derive(Clone, Debug, Default)]
pub struct MetricsPage(String);

impl MetricsPage {
    /// Adds a metric without labels. `kind` is `counter` or `gauge`.
    pub fn add(&mut self, name: &str, kind: &str, help: &str, value: f64) {
        self.begin(name, kind, help);
        self.sample(name, None, value);
    }

    /// Adds a gauge that is 0 or 1.
    pub fn add_flag(&mut self, name: &str, help: &str, is_set: bool) {
        self.add(name, "gauge", help, u8::from(is_set).into());
    }

    /// Adds a metric with a sample for each value of a label. Without samples it is absent.
    pub fn add_all<L: Display>(
        &mut self,
        (name, label): (&str, &str),
        kind: &str,
        help: &str,
        samples: impl IntoIterator<Item = (L, f64)>,
    ) {
        for (position, (label_value, value)) in samples.into_iter().enumerate() {
            if position == 0 {
                self.begin(name, kind, help);
            }
            self.sample(name, Some((label, &label_value)), value);
        }
    }

    /// Adds the size of the log, and at a leader the lag and last contact of each member.
    pub fn add_progress(&mut self, progress: &Progress) {
        let help = "Entries of the log that no snapshot has replaced.";
        self.add("concord_log_entries", "gauge", help, progress.log_entries as f64);
        let help = "The size of the commands in those entries.";
        self.add("concord_log_bytes", "gauge", help, progress.log_bytes as f64);

        let lags = progress.followers.iter().map(|follower| (follower.id.0, follower.lag as f64));
        let help =
            "Entries that a member lacks on its disk, as the leader knows; absent elsewhere.";
        self.add_all(("concord_member_behind_entries", "node"), "gauge", help, lags);

        let contacts = progress
            .followers
            .iter()
            .map(|follower| (follower.id.0, follower.last_contact.as_secs_f64()));
        let help = "Time since the last response of a member to the leader; absent elsewhere.";
        self.add_all(("concord_member_last_contact_seconds", "node"), "gauge", help, contacts);
    }

    /// Begins a metric whose [samples](Self::sample) follow, such as a `histogram`.
    pub fn begin(&mut self, name: &str, kind: &str, help: &str) {
        self.0 += &format!("# HELP {name} {}\n# TYPE {name} {kind}\n", escape(help));
    }

    /// Adds a sample to the most recently begun metric.
    pub fn sample(&mut self, name: &str, label: Option<(&str, &dyn Display)>, value: f64) {
        self.0 += name;
        if let Some((label, text)) = label {
            let text = escape(&text.to_string()).replace('"', "\\\"");
            self.0 += &format!("{{{label}=\"{text}\"}}");
        }
        self.0 += &format!(" {value}\n");
    }

    /// The text of the page.
    #[must_use]
    pub fn into_text(self) -> String {
        self.0
    }
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('\n', "\\n")
}
