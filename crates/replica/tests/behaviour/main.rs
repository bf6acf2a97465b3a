//! Integration tests of replicated state machines, in one test binary.

mod admission;
mod backlog;
mod campaign;
mod database;
mod disks;
mod encoding;
mod environments;
mod identity;
mod leases;
mod load;
mod long_steps;
mod members;
mod messages;
mod overload;
mod pauses;
mod queue;
mod requests;
mod routing;
mod served;
mod shutdown;
mod slow_machine;
mod state;
mod stored_log;
mod unwell_follower;
mod versions;
mod wall_clock;
