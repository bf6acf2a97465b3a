//! Long tests: random schedules, and model checking of small clusters.

#[path = "../behaviour/registers.rs"]
mod registers;

#[cfg(feature = "codec")]
mod causal_chain;
#[cfg(feature = "codec")]
mod merged_tokens;
mod eventual {
    #[path = "../../behaviour/eventual/harness.rs"]
    mod harness;

    mod lagging;
    mod purges;
    mod regressions;
    mod schedules;
    mod uneven_links;
}
mod short_lived;
#[cfg(feature = "serde")]
mod slow_links;
mod strong {
    #[path = "../../behaviour/strong/harness.rs"]
    mod harness;

    mod exhaustive;
    mod invalid_input;
    mod random;
    mod rejoin;
}
#[cfg(feature = "codec")]
mod wiped_disks;
