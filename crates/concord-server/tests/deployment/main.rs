//! The server among real programs: imports from redis-server, and the files for containers.

mod common;
mod containers;
mod import;
