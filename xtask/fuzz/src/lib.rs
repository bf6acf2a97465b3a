//! Code that the fuzz targets share with each other, and with the program that seeds their corpora.

mod store;
pub use store::{SCRIPT_STEPS, Store, words};
