//! A placeholder: only the manifest of this package matters.

fn main() {}
