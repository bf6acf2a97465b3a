//! Long-running tests: comparisons with brute-force oracles on all small and thousands of random
//! histories, and tests of large histories.

#[path = "../behaviour/common.rs"]
mod common;

mod agreement;
mod arguments {
    #[path = "../../behaviour/arguments/campaign.rs"]
    mod campaign;
    #[path = "../../behaviour/arguments/proof.rs"]
    mod proof;

    mod random;
}
mod causal {
    #[path = "../../behaviour/causal/notation.rs"]
    mod notation;

    mod agreement;
    mod definition;
    mod few_keys;
}
mod coarse_clocks;
mod fast {
    mod agreement;
    mod whole_sets;
}
mod formats {
    #[path = "../../behaviour/formats/chunks.rs"]
    mod chunks;

    mod streaming;
}
mod histories;
mod isolation {
    #[path = "../../behaviour/isolation/histories.rs"]
    pub(crate) mod histories;

    mod agreement;
    mod definition;
    mod scale;
}
mod map {
    mod lattice;
    mod operations;
    mod transactions;
}
mod online;
mod sequential;
mod tallies;
mod weak {
    #[path = "../../behaviour/weak/definition.rs"]
    mod definition;

    mod agreement;
    mod large;
    mod witness;
}
