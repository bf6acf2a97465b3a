//! Checks that the classes quoted in the guide of `concord cap` match a real run.

use crate::markdown;

pub(crate) const CAP_PAGE: &str = "crates/concord/docs/cap.md";

/// Reports the quoted lines that `concord cap` did not print.
pub(crate) fn differs_from_cap(readme: &str, printed: &str) -> Vec<String> {
    let lines = block(readme, "PACELC");
    if lines.is_empty() {
        return vec![format!("{CAP_PAGE} shows no table of `concord cap`")];
    }
    let absent = lines.into_iter().filter(|line| !printed.lines().any(|real| real == *line));
    absent.map(|line| format!("{CAP_PAGE} has a line that `concord cap` omits: {line}")).collect()
}

/// Returns the lines of all `text` code blocks that contain `marker`.
fn block(readme: &str, marker: &str) -> Vec<String> {
    let mut blocks = markdown::code_blocks(readme);
    blocks.retain(|block| block.attributes == ["text"] && block.code.contains(marker));
    blocks.iter().flat_map(|block| block.code.lines()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const README: &str =
        "The PACELC:\n```text\nother\n```\n```text\nprotocol PACELC\nraft none\n```\n";

    #[test]
    fn cap_output_mismatch_is_reported() {
        let printed = "protocol PACELC\nraft none\nraft side\n";
        assert_eq!(differs_from_cap(README, printed), [""; 0]);
        assert_eq!(differs_from_cap(README, "protocol PACELC\n").len(), 1);
        assert_eq!(differs_from_cap("no table", printed).len(), 1);
    }
}
