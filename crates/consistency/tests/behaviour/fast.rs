//! The log-linear checkers, and the models of sets, queues, stacks and priority queues.

mod generators;
mod limits;
mod models;
mod named;
