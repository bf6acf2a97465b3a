//! Entry point of `concord`. A commit recompiles this file alone.

fn main() -> std::process::ExitCode {
    concord::main(concord_server::version!())
}
