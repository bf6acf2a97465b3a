//! Command dispatch for scripts: which commands they may call, and at what cost.

use redis_lua::Host;

use super::super::growth::Bound;
use super::super::keyspace::Keyspace;
use super::super::table::{Access, CommandSpec, find_command};
use super::super::{Args, Error, OUT_OF_MEMORY, call, is_keyword, number};
use super::flags::Flags;
use super::legacy;
use crate::Replies;

/// The cost of dispatching a command. The command charges the meter for its own work.
const CALL_STEPS: u64 = 30;

/// The additional cost of a write: its undo record and a possible rollback.
const WRITE_STEPS: u64 = 70;

const NOT_ALLOWED: Error = "ERR This Redis command is not allowed from script";

/// The Lua host: executes the commands of one script against the keyspace.
pub(super) struct Commands<'a> {
    keys: &'a mut Keyspace,
    is_read_only: bool,
    /// Whether commands that need memory are rejected. As in Redis, they are allowed after the
    /// script's first write, so that no script stops halfway.
    rejects_growth: bool,
    bound: Option<Bound>,
}

impl<'a> Commands<'a> {
    pub(super) fn new(keys: &'a mut Keyspace, flags: Flags, bound: Option<Bound>) -> Self {
        let is_exempt = flags.allows_oom && keys.version().admits_scripts_by_flags();
        let rejects_growth = keys.scripts.is_memory_full && !is_exempt;
        Self { keys, is_read_only: flags.is_read_only, rejects_growth, bound }
    }

    /// Executes a command whose arity is valid, and returns its steps.
    fn execute(
        &mut self,
        spec: &CommandSpec,
        arguments: &mut [&[u8]],
        out: &mut Replies<'_>,
        steps_left: u64,
    ) -> Result<u64, Error> {
        let is_metered = self.keys.version().meters_each_script();
        if spec.access() == Access::Connection {
            self.execute_local(spec, arguments, out)?;
            return Ok(if is_metered { CALL_STEPS } else { 0 });
        }

        let is_forbidden = match spec.name {
            "FUNCTION" | "SCRIPT" | "WATCH" => true,
            // Redis 7.0 allows `BLMPOP` and `BZMPOP`, which then do not block.
            "BLMOVE" | "BLPOP" | "BRPOP" | "BRPOPLPUSH" | "BZPOPMAX" | "BZPOPMIN" => is_metered,
            _ => spec.runs_scripts(),
        };
        if is_forbidden {
            return Err(NOT_ALLOWED);
        }
        let writes = spec.access() == Access::Write;
        if writes && self.is_read_only {
            return Err("ERR Write commands are not allowed from read-only scripts.");
        }
        if self.rejects_growth && spec.grows() {
            self.keys.scripts.lacked_memory = true;
            return Err(OUT_OF_MEMORY);
        }

        if !is_metered {
            return Ok(legacy::execute(self.keys, spec, arguments, out) as u64);
        }
        if matches!(spec.name, "XREAD" | "XREADGROUP") && has_block(&arguments[1..]) {
            let name = String::from_utf8_lossy(arguments[0]);
            out.error(&format!("ERR {name} command is not allowed with BLOCK option from scripts"));
            return Ok(CALL_STEPS);
        }

        // This server replicates these commands, but Redis does not count them as writes.
        let is_write_in_redis = writes && !matches!(spec.name, "PUBLISH" | "SPUBLISH" | "PFCOUNT");
        self.rejects_growth &= !is_write_in_redis;
        let steps = if writes { CALL_STEPS + WRITE_STEPS } else { CALL_STEPS };
        self.keys.meter.start(steps_left.saturating_sub(steps));
        self.keys.meter.limit_bytes(self.bound.map_or(u64::MAX, |bound| bound.bytes_max));
        call(self.keys, arguments, out);
        let lacks_bytes = self.keys.meter.lift_byte_limit();
        let steps = self.keys.meter.finish().saturating_add(steps);

        if lacks_bytes || self.bound.is_some_and(|bound| bound.is_exceeded_by(self.keys)) {
            // An exhausted budget stops the script, even inside `pcall`, and rolls it back.
            self.keys.scripts.has_overgrown = true;
            return Ok(steps.max(steps_left.saturating_add(1)));
        }
        Ok(steps)
    }

    /// Executes a connection command, if scripts may call it.
    fn execute_local(
        &self,
        spec: &CommandSpec,
        arguments: Args<'_>,
        out: &mut Replies<'_>,
    ) -> Result<(), Error> {
        match (spec.name, arguments) {
            ("TIME", _) => {
                let now_ms = self.keys.now_ms().saturating_add_signed(self.keys.wall_ahead_ms());
                out.array(2);
                out.bulk((now_ms / 1_000).to_string().as_bytes());
                out.bulk((now_ms % 1_000 * 1_000).to_string().as_bytes());
            }
            ("PING", [_]) => out.status("PONG"),
            ("PING" | "ECHO", [_, text, ..]) => out.bulk(text),
            ("SELECT", [_, database]) if self.keys.version().allows_select_in_scripts() => {
                match number(database)? {
                    0 => out.ok(),
                    _ => return Err("ERR DB index is out of range"),
                }
            }
            _ => return Err(NOT_ALLOWED),
        }
        Ok(())
    }
}

impl Host for Commands<'_> {
    fn call(
        &mut self,
        arguments: &mut [&[u8]],
        reply: &mut Vec<u8>,
        protocol: u8,
        steps_left: u64,
    ) -> Result<u64, Error> {
        let name = arguments.first().copied().unwrap_or_default();
        let spec = find_command(name).filter(|spec| self.keys.version().has_command(spec));
        let spec = spec.ok_or("ERR Unknown Redis command called from script")?;
        if !spec.takes(arguments.len()) {
            return Err("ERR Wrong number of args calling Redis command from script");
        }
        let steps =
            self.execute(spec, arguments, &mut Replies::new(reply, protocol), steps_left)?;
        // `MONITOR` shows the name as the script wrote it.
        arguments[0] = name;
        self.keys.statistics.note_script_call(spec.name, arguments, reply.first() == Some(&b'-'));
        Ok(steps)
    }
}

/// Whether the options of `XREAD` or `XREADGROUP` include `BLOCK`.
fn has_block(mut options: Args<'_>) -> bool {
    loop {
        options = match options {
            [word, _, ..] if is_keyword(word, "BLOCK") => return true,
            [word, _, _, rest @ ..] if is_keyword(word, "GROUP") => rest,
            [word, _, rest @ ..] if is_keyword(word, "COUNT") => rest,
            [word, rest @ ..] if is_keyword(word, "NOACK") => rest,
            _ => return false,
        };
    }
}
