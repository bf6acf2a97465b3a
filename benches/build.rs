//! Declares the cfg flag that enables madsim, so that the compiler accepts it.
fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(madsim)");
}
