#![doc = include_str!("../README.md")]

mod application;
pub use application::{Application, Launch, Operation, Outcome, Records, StartFailure};

mod checks;

mod cluster;

mod coverage;
pub use coverage::{Coverage, SITUATIONS};

mod enumeration;
pub use enumeration::{BadSelection, Enumeration};

mod environment;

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

mod sequence;
pub use sequence::Backup;

mod simulation;
pub use simulation::Simulation;

mod volume;
