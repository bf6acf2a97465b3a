//! Behaviour tests, one module per subject, in one test binary so that they are linked once.

mod conformance;
mod log_order;
mod lost_disk;
mod returns;
