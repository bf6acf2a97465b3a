#![doc = include_str!("../README.md")]

mod application;
pub use application::{Application, Launch, Operation, Outcome};

mod checks;

mod cluster;

mod coverage;
pub use coverage::{Coverage, SITUATIONS};

mod host;
pub use host::{Command, Event, Host, HostConfig};

mod network;
pub use network::Packet;

mod node;

mod operator;
pub use operator::{Operator, WRITES_MAX};

mod plan;
pub use plan::Plan;

mod process;

mod progress;
pub use progress::{LOAD_TICK, NodeProgress, ProgressCheck, RequestKind};

mod simulation;
pub use simulation::Simulation;

mod volume;

mod world;
