//! Tests of parsing, evaluating and comparing plans, in one test binary.

mod answers;
mod spoilt;
