//! The behaviour of replicated machines, alone and in every environment.

mod encoding;
mod environments;
mod identity;
mod leases;
mod page;
mod queue;
mod requests;
mod routing;
mod rules;
mod served;
mod shutdown;
mod state;
