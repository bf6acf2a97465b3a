//! The map of all models, and the lattice that they form.

mod survey;
