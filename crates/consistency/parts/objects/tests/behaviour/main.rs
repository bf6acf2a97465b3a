//! Tests of the brute-force checker. The `consistency` and `cap-model` crates also compare it with
//! the faster checkers.

mod every_order;
