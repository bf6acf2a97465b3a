//! Declares the cfg flags that enable two peers, so that the compiler does not warn about them.
fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(madsim, minerva)");
}
