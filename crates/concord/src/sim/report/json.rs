//! JSON output of a simulation campaign: one object for each protocol.

use concord_campaigns::sim::hash_text;
use consistency::verdict::Consistency;
use serde_json::{Value, json};

use super::{Report, ShardIdentity};
use crate::check::name_of;
use crate::sim::shard::Shard;

impl Report {
    /// The object that `--json` prints. That of a shard also has the input of `concord merge`.
    pub(crate) fn json(&self) -> Value {
        let campaign = &self.campaign;
        let violations: Vec<Value> = campaign
            .violations
            .iter()
            .map(|(seed, violation)| {
                json!({"seed": seed, "rule": violation.rule, "detail": violation.detail})
            })
            .collect();
        let unknowns: Vec<Value> = campaign
            .unknowns
            .iter()
            .map(|(seed, reason)| json!({"seed": seed, "reason": reason}))
            .collect();
        let file = self.replay_file().map(|file| file.display().to_string());
        let given_up = campaign.given_up.as_ref().map(|(seed, operations)| {
            json!({
                "model": self.gives_up().map(Consistency::name),
                "seeds": campaign.seeds_given_up,
                "seed": seed,
                "witness": operations,
            })
        });

        let mut object = json!({
            "protocol": self.scenario.protocol.name(),
            "verdict": name_of(self.ending()),
            "nodes": self.scenario.nodes,
            "seeds": campaign.seeds,
            "operations": {
                "ok": campaign.tally.ok,
                "failed": campaign.tally.failed,
                "unknown": campaign.tally.unknown,
            },
            "events": campaign.events,
            "events_per_second": self.events_per_second(),
            "virtual_seconds": self.virtual_seconds(),
            "faults": campaign.faults,
            "situations": campaign.situations,
            "silent_faults": campaign.silent_faults(&self.scenario),
            "missed_situations": campaign.missed_situations(&self.scenario),
            "left_out_faults": self.excluded_faults(),
            "violations": violations,
            "violations_more": campaign.violations_more,
            "unknowns": unknowns,
            "unknowns_more": campaign.unknowns_more,
            "given_up": given_up,
            "artefact": file,
            "trace_hash": campaign.hash.map(hash_text),
            "seeds_hash": hash_text(campaign.sum),
        });
        if let Some(ShardIdentity { share, options }) = &self.shard {
            object["shard"] = json!(Shard::new(*share, options.clone(), campaign.clone()));
        }
        object
    }
}
