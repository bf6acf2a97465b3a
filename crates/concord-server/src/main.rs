//! Entry point of `concord-server`. A commit recompiles this file alone.

fn main() -> std::process::ExitCode {
    concord_server::main(concord_server::version!())
}
