//! Partition experiments behind `concord cap`: the Gilbert–Lynch adversary against each protocol.

mod protocol;
pub use protocol::Protocol;

mod results;
pub use results::{CaseRow, CellRow, ControlRow, Found, Results, TrialRow};

mod shapes;
pub use shapes::Family;

pub(crate) mod subjects;

mod trial;
pub use trial::run;
