//! Verdicts on histories with coarse timestamps agree with an exhaustive search.

#[expect(dead_code, reason = "the behaviour tests use more of it")]
#[path = "../behaviour/coarse_clocks/campaign.rs"]
mod campaign;

#[test]
fn coarse_verdicts_agree_with_brute_force() {
    campaign::compare_with_brute_force(300);
}
