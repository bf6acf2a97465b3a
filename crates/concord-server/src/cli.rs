//! Command line of the `concord-server` binary.

use std::process::ExitCode;

use clap::builder::Resettable;
use clap::{Id, Parser};

use crate::ctl::Ctl;
use crate::exit::{BAD_INPUT, BadInput, Ending};
use crate::say::{self, log};
use crate::serve::Serve;
use crate::{environment, program};

/// A Redis-compatible server, replicated with Raft, and its administration tool.
#[derive(Debug, Parser)]
#[command(propagate_version = true, arg_required_else_help = true, max_term_width = 80)]
#[command(after_help = "\
Examples:
  concord-server serve             one node on 127.0.0.1:6379
  concord-server serve --local 3   a cluster of three nodes on this machine
  concord-server ctl status        the state of every node")]
enum Command {
    Serve(Box<Serve>),
    Ctl(Box<Ctl>),
}

/// Runs the subcommand that is given on the command line.
pub fn main(version: &'static str) -> ExitCode {
    program::set_name("concord-server");
    finish(match parse(version) {
        Command::Serve(serve) => serve.run(),
        Command::Ctl(ctl) => ctl.run(),
    })
}

/// Parses the arguments of this process, with `version` as the text of `--version`. Exits after a
/// usage error.
pub fn parse<C: Parser>(version: &'static str) -> C {
    let mut command = C::command().version(version);
    let mut args: Vec<_> = std::env::args_os().collect();
    let name = args.get(1).filter(|name| *name == "serve" || *name == "ctl");
    let subcommand = name.and_then(|name| command.find_subcommand(name));
    let implied = subcommand.map_or(Vec::new(), |it| environment::arguments(it, &args));

    if name.is_some_and(|name| name == "serve") {
        let own = command.get_subcommands().filter(|it| matches!(it.get_name(), "serve" | "ctl"));
        for variable in environment::unknown(own) {
            log!("warning: {variable} is ignored, because there is no such option");
        }
    }

    let rest = args.split_off(args.len().min(2));
    args.extend_from_slice(&implied);
    args.extend(rest);
    if environment::has_option(&args, "config") {
        // The configuration file may supply required options, so they are checked only after it is
        // read.
        let relax =
            |serve: clap::Command| serve.mut_args(|it| it.requires(Resettable::<Id>::Reset));
        command = command.mut_subcommand("serve", relax);
    }

    let matches = command.try_get_matches_from_mut(args).unwrap_or_else(|error| {
        if error.use_stderr() && !implied.is_empty() {
            log!("note: CONCORD_ variables add {}", implied.join(" ".as_ref()).display());
        }
        error.exit()
    });
    C::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut command).exit())
}

/// Prints the error of a command, if any, flushes the server's output, and returns the exit code.
pub fn finish(result: Result<Ending, BadInput>) -> ExitCode {
    let code = match result {
        Ok(ending) => ending.into(),
        Err(error) => {
            log!("error: {error}");
            ExitCode::from(BAD_INPUT)
        }
    };
    say::end_server();
    code
}
