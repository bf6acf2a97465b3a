//! Tests of the brute-force checker. Those of `consistency` and `cap-model` compare it with the
//! faster checkers.

mod every_order;
