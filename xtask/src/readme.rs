//! Checks that the output quoted in the guides of `concord` matches a real run.
//!
//! For `concord sim`, every column is compared except events per second. The quoted lines of
//! `concord cap` and `concord explore` must match exactly.

use crate::campaign::Campaign;

pub(crate) const SIM_PAGE: &str = "crates/concord/docs/simulate.md";
pub(crate) const CAP_PAGE: &str = "crates/concord/docs/cap.md";
pub(crate) const EXPLORE_PAGE: &str = "crates/concord/docs/explore.md";

/// Compares the quoted table of `concord sim` with the results of a run.
pub(crate) fn differs_from_campaigns(readme: &str, campaigns: &[Campaign]) -> Vec<String> {
    let shown = |campaign: &Campaign| -> Option<Vec<String>> {
        let of_protocol = |line: &&str| {
            let mut words = line.split_whitespace();
            words.next() == Some(campaign.protocol.as_str()) && words.clone().count() == 10
        };
        let line = readme.lines().find(of_protocol)?;
        let words = line.split_whitespace().enumerate();
        // The eighth column is events per second.
        let deterministic = words.filter(|(column, _)| *column != 7);
        Some(deterministic.map(|(_, word)| word.to_owned()).collect())
    };

    let differs = |campaign: &Campaign| {
        let row = campaign.deterministic_row();
        (shown(campaign).as_ref() != Some(&row))
            .then(|| format!("{SIM_PAGE} should show, with events per second: {}", row.join(" ")))
    };
    campaigns.iter().filter_map(differs).collect()
}

/// Reports the quoted lines that `concord cap` did not print.
pub(crate) fn differs_from_cap(readme: &str, printed: &str) -> Vec<String> {
    let lines = block(readme, "PACELC");
    if lines.is_empty() {
        return vec![format!("{CAP_PAGE} shows no table of `concord cap`")];
    }
    let absent = lines.into_iter().filter(|line| !printed.lines().any(|real| real == *line));
    absent.map(|line| format!("{CAP_PAGE} has a line that `concord cap` omits: {line}")).collect()
}

/// Reports the first quoted line that differs from the output of `concord explore` for Raft.
pub(crate) fn differs_from_explore(readme: &str, printed: &str) -> Option<String> {
    let shown = block(readme, "states  depth  verdict");
    if shown.is_empty() {
        return Some(format!("{EXPLORE_PAGE} shows no table of `concord explore`"));
    }
    let printed: Vec<&str> = printed.lines().collect();
    let index = (0..shown.len().max(printed.len())).find(|&at| shown.get(at) != printed.get(at))?;
    let (shown, printed) = (shown.get(index), printed.get(index));
    let text = |line: Option<&&str>| line.map_or("nothing", |line| *line).to_owned();
    let (shown, printed) = (text(shown), text(printed));
    Some(format!(
        "{EXPLORE_PAGE} shows\n{shown}\nand `concord explore --protocol raft` prints\n{printed}"
    ))
}

/// Returns the lines of all `text` code blocks that contain `marker`.
fn block<'a>(readme: &'a str, marker: &str) -> Vec<&'a str> {
    let blocks = readme.split("```text\n").skip(1);
    let blocks = blocks.filter_map(|block| block.split("```").next());
    blocks.filter(|block| block.contains(marker)).flat_map(str::lines).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::parse;

    const README: &str = "The PACELC of `raft`:\n```text\nprotocol nodes\nraft  5  40  9  1  2  700  123456  3 s  holds\n```\n\
        ```text\nprotocol PACELC\nraft none\n```\n";

    fn sample_run() -> Vec<Campaign> {
        parse(
            r#"{"protocol": "raft", "nodes": 5, "seeds": 40, "verdict": "holds", "events": 700,
            "operations": {"ok": 9, "failed": 1, "unknown": 2}, "virtual_seconds": 3.2}"#,
        )
        .expect("an object")
    }

    #[test]
    fn campaign_comparison_ignores_only_speed() {
        assert_eq!(differs_from_campaigns(README, &sample_run()), [""; 0]);
        let faster = README.replace("123456", "99");
        assert_eq!(differs_from_campaigns(&faster, &sample_run()), [""; 0]);
        for (shown, wrong) in
            [("holds", "violated"), ("700", "701"), ("  9", "  8"), ("raft", "zab")]
        {
            let readme = README.replace(shown, wrong);
            assert_eq!(differs_from_campaigns(&readme, &sample_run()).len(), 1, "{wrong}");
        }
    }

    #[test]
    fn cap_output_mismatch_is_reported() {
        let printed = "protocol PACELC\nraft none\nraft side\n";
        assert_eq!(differs_from_cap(README, printed), [""; 0]);
        assert_eq!(differs_from_cap(README, "protocol PACELC\n").len(), 1);
        assert_eq!(differs_from_cap("no table", printed).len(), 1);
    }

    #[test]
    fn explore_output_mismatch_is_reported() {
        let readme = "```text\nraft: safety\n states  depth  verdict   run\n 88  3  holds\n```\n";
        let printed = "raft: safety\n states  depth  verdict   run\n 88  3  holds\n";
        assert_eq!(differs_from_explore(readme, printed), None);
        let others = [
            printed.replace("88", "89"),
            printed.replace(" 88  3  holds\n", ""),
            format!("{printed} 5  1  holds\n"),
        ];
        for other in others {
            assert!(differs_from_explore(readme, &other).is_some(), "{other}");
        }
        assert!(differs_from_explore("no table", printed).is_some());
    }
}
