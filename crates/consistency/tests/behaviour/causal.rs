//! Causal consistency, PRAM and the session guarantees: against their definitions, and by name.

mod measure;
mod named;
mod toy;
