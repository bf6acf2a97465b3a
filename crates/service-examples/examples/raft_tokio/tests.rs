//! Tests of the example. "Testing your storage" in the guide of `raft-core` follows them.

mod events;
mod file;
mod inputs;
mod restarts;
