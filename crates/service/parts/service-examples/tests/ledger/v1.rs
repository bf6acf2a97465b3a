//! Version 1 of the ledger: the example itself.

#[path = "../../examples/ledger/ledger.rs"]
mod ledger;
#[path = "../../examples/ledger/server.rs"]
pub(crate) mod server;
