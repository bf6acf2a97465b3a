//! Tests of parsing, evaluating and comparing plans, in one test binary.

mod fuzz;
mod results;
