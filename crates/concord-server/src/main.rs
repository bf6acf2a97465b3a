//! The `concord-server` binary.

fn main() -> std::process::ExitCode {
    concord_server::main()
}
