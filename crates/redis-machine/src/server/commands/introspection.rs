//! `COMMAND`: the list of commands with their arities and key positions.

use redis_commands::internal::glob_matches;

use super::acl;
use crate::server::subcommands;
use crate::{Access, CommandSpec, Replies, commands, find_command};

pub(super) fn command(call: &[&[u8]], replies: &mut Replies<'_>) {
    let Some(word) = call.get(1) else {
        replies.array(commands().len());
        return commands().iter().for_each(|spec| describe(spec, None, replies));
    };
    match (&word.to_ascii_uppercase()[..], &call[2..]) {
        (b"COUNT", _) => replies.integer(commands().len() as i64),
        (b"INFO", []) => command(&call[..1], replies),
        (b"INFO", names) => {
            replies.array(names.len());
            names.iter().for_each(|name| look_up(name, replies));
        }
        (b"LIST", filter) => list(filter, replies),
        (b"GETKEYS", call) => keys(call, replies),
        // On an error, redis-cli falls back to its built-in help.
        (b"DOCS", _) => {
            replies.error("ERR the documentation of the commands is at https://redis.io/commands")
        }
        _ => subcommands::help("COMMAND", replies),
    }
}

/// Describes a command, or a subcommand such as `object|encoding`.
fn look_up(name: &[u8], replies: &mut Replies<'_>) {
    let name = String::from_utf8_lossy(name).to_lowercase();
    let command = name.split('|').next().unwrap_or_default();
    let spec = find_command(command.as_bytes());
    let found = spec.filter(|_| command == name).map(|spec| (spec, None)).or_else(|| {
        let spec = spec?;
        let subcommand = subcommands::listed(spec.name).find(|(listed, _)| *listed == name)?;
        Some((spec, Some(subcommand)))
    });
    match found {
        Some((spec, subcommand)) => describe(spec, subcommand, replies),
        None => replies.null_array(),
    }
}

/// `COMMAND LIST`. As in Redis, the list includes subcommands.
fn list(filter: &[&[u8]], replies: &mut Replies<'_>) {
    let is_keyword = |word: &[u8], name: &str| word.eq_ignore_ascii_case(name.as_bytes());
    let (kind, wanted) = match filter {
        [] => ("PATTERN", "*".to_owned()),
        [by, kind, wanted] if is_keyword(by, "FILTERBY") => {
            let kinds = ["ACLCAT", "MODULE", "PATTERN"];
            let kind = kinds.into_iter().find(|name| is_keyword(kind, name));
            (kind.unwrap_or_default(), String::from_utf8_lossy(wanted).to_lowercase())
        }
        _ => ("", String::new()),
    };
    if kind.is_empty() {
        return replies.error("ERR syntax error");
    }

    let mut names = Vec::new();
    for spec in commands() {
        if kind == "ACLCAT" && !(acl::is_category(&wanted) && acl::belongs(spec, &wanted)) {
            continue;
        }
        names.push(spec.name.to_lowercase());
        names.extend(subcommands::listed(spec.name).map(|(name, _)| name));
    }

    // There are no modules, so the `MODULE` filter matches nothing.
    names.retain(|name| match kind {
        "PATTERN" => glob_matches(wanted.as_bytes(), name.as_bytes()),
        kind => kind == "ACLCAT",
    });
    replies.array(names.len());
    names.iter().for_each(|name| replies.bulk(name.as_bytes()));
}

fn keys(call: &[&[u8]], replies: &mut Replies<'_>) {
    let Some(spec) = find_command(call[0]) else {
        return replies.error("ERR Invalid command specified");
    };
    if !spec.takes(call.len()) {
        return replies.error("ERR Invalid number of arguments specified for command");
    }
    let keys = spec.keys_of(call);
    if keys.is_empty() {
        return replies.error("ERR The command has no key arguments");
    }
    replies.array(keys.len());
    keys.iter().for_each(|&index| replies.bulk(call[index]));
}

/// Writes the description of a command, or of `subcommand` (a name and an arity) if it is given.
fn describe(spec: &CommandSpec, subcommand: Option<(String, i8)>, replies: &mut Replies<'_>) {
    let access = match spec.access() {
        Access::Write => "write",
        Access::Read => "readonly",
        Access::Connection => "fast",
    };
    let flags = [access, "movablekeys"];
    let flags = &flags[..1 + usize::from(spec.counts_keys())];

    replies.array(6);
    let (name, arity) = subcommand.unwrap_or((spec.name.to_lowercase(), spec.arity));
    replies.bulk(name.as_bytes());
    replies.integer(arity.into());
    replies.set(flags.len());
    flags.iter().for_each(|flag| replies.status(flag));
    let (first, last, step) = spec.keys;
    for index in [first, last, step] {
        replies.integer(index.into());
    }
}
