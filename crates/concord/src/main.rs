//! Entry point of `concord`. Only this file is recompiled when the commit hash changes.

fn main() -> std::process::ExitCode {
    concord::main(concord_server::version!())
}
