//! Tests of strategy optimization, in one test binary.

mod optimal;
