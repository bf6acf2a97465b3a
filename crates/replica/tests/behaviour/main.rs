//! The behaviour of replicated machines, alone and in every environment.

mod environments;
mod page;
mod queue;
mod requests;
mod rules;
mod state;
