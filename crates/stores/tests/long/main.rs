//! Long tests: random schedules, and model checking of small clusters.

#[path = "../behaviour/registers.rs"]
mod registers;

#[cfg(feature = "codec")]
mod causal_chain;
#[cfg(feature = "codec")]
mod merged_tokens;
mod eventual {
    #[path = "../../behaviour/eventual/world.rs"]
    mod world;

    mod lagging;
    mod purges;
    mod schedules;
    mod traps;
}
mod short_lived;
mod strong {
    #[path = "../../behaviour/strong/world.rs"]
    mod world;

    mod exhaustive;
    mod hostile;
    mod random;
    mod rejoin;
}
