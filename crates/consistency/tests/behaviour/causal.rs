//! Tests of causal consistency, PRAM and the session guarantees.

mod measure;
mod named;
mod notation;
