//! Clocks in messages: the methods that encode a clock, or merge one directly from bytes.
//!
//! Rustdoc lists the methods of a child module first, so this module is declared after those of the
//! clocks instead of inside them.

mod dense;
mod small;
mod sparse;
