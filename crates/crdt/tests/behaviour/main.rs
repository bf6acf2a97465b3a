//! Behaviour tests of the CRDTs, in one test binary.

mod cases;
