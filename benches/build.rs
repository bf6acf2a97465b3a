//! Declares the cfg flags that enable madsim and minerva, so that the compiler accepts them.
fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(madsim, minerva)");
}
