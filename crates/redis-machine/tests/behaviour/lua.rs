//! Lua compatibility: the current dialect is compared with Redis 7.0.15, and the legacy dialect
//! with release b2d9a5f.

use crate::scripts::{RECORDED, escaped};
use crate::store::{REFUSED, Store};

/// Scripts whose result or cost differs between the dialects, with the replies of Redis.
const EDGE_CASES: &str = include_str!("../data/redis-7.0.15-lua.txt");

/// One line per script of `EDGE_CASES` and `RECORDED`, recorded with release b2d9a5f. It holds the
/// budget that the script left: the largest argument with which `CONSUME_STEPS` still succeeded
/// after it in the same entry. Lines for `EDGE_CASES` also hold the reply.
const VERSION_4: &str = include_str!("../data/version-4-scripts.txt");

/// Before cluster version 5, this script costs a constant plus `ARGV[1]` steps, but runs instantly.
const CONSUME_STEPS: &str = "redis.call('setrange','k',ARGV[1]*16,'')";

fn scripts(recording: &str) -> impl Iterator<Item = &str> {
    let lines = recording.lines().take_while(|line| *line != "# protocol 3");
    lines.filter_map(|line| line.strip_prefix("> "))
}

fn call(script: &str) -> [&str; 8] {
    ["EVAL", script, "2", "key1", "key2", "a", "b c", "3"]
}

fn reply(store: &mut Store, script: &str) -> String {
    store.text(&["DEL", "k", "s"]);
    escaped(&store.call(&call(script).map(str::as_bytes)))
}

#[test]
fn lua_edge_cases_match_redis() {
    let mut store = Store::new();
    let mut differences = Vec::new();
    for (script, expected) in scripts(EDGE_CASES).zip(EDGE_CASES.lines().skip(1).step_by(2)) {
        // The second run begins with the cached heap of the first.
        for _ in 0..2 {
            let found = reply(&mut store, script);
            if found != expected {
                differences.push(format!("{script}\n  redis   {expected}\n  machine {found}"));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn v4_results_and_costs_are_unchanged() {
    let mut store = Store::with_version(4);
    let all: Vec<&str> = scripts(EDGE_CASES).chain(scripts(RECORDED)).collect();
    assert_eq!(all.len(), VERSION_4.lines().count());

    let mut differences = Vec::new();
    for (script, line) in all.into_iter().zip(VERSION_4.lines()) {
        let (left, expected) = line.split_once(' ').unwrap_or((line, ""));
        let left: u64 = left.parse().unwrap();
        let fits = [left, left + 1].map(|steps| {
            if store.machine.keys_len() > 0 {
                store.text(&["FLUSHALL"]);
            }
            let burn = ["EVAL", CONSUME_STEPS, "0", &steps.to_string()];
            !store
                .pipeline(&[&["SCRIPT", "FLUSH"], &call(script), &burn])
                .ends_with("share them\r\n")
        });
        if fits != [left > 0, false]
            || !expected.is_empty() && reply(&mut store, script) != expected
        {
            differences.push(format!("{script}: {fits:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn cached_script_follows_cluster_version() {
    let mut store = Store::with_version(4);
    let script = "local function f(...) return arg.n end return f(1, 2)";
    let library = format!("#!lua name=a\nredis.register_function('f', function() {script} end)");
    store.text(&["FUNCTION", "LOAD", &library]);
    let calls: [&[&str]; 2] = [&["EVAL", script, "0"], &["FCALL", "f", "0"]];
    assert_eq!(store.pipeline(&calls).matches("nonexistent global variable 'arg'").count(), 2);
    store.text(&["RULES", "5", "1"]);
    assert_eq!(store.pipeline(&calls), ":2\r\n:2\r\n");
}

#[test]
fn reply_bytes_count_against_budget() {
    let mut store = Store::with_budget(100_000);
    assert!(store.eval("local s = ('x'):rep(1e5) return {s, s, s, s, s}").starts_with(REFUSED));
}

/// Each script stays within the step budget, but exceeds the 16 MiB of memory that it allows.
#[test]
fn script_memory_is_bounded() {
    let mut store = Store::with_budget(3_000_000);
    let expected = format!(
        "{REFUSED}: it needs more than 16777216 bytes of memory. CONFIG SET script-max-steps raises the limit\r\n"
    );
    for script in [
        "return #('x'):rep(2e7)",
        "for i = 1, 20 do pcall(string.upper, s) end",
        "for i = 1, 20 do s = 'x' .. s end",
        "local t = s for i = 1, 20 do t = t .. s end",
        "local t = {} for i = 1, 20 do s = s .. 'x' t[s] = true end",
        "for i = 1, 1e5 do local t = {x = i} end",
        "local t = {} for i = 1, 20 do t[i] = s end table.concat(t)",
        "('x'):rep(20):gsub('x', function() return s end)",
        "local function f() coroutine.yield() end local function g(n) if n > 0 then g(n - 1) else f() end end \
         for i = 1, 200 do coroutine.wrap(g)(1000) end",
    ] {
        let script = format!("redis.call('SET', 'k', 1) local s = ('x'):rep(1e6); {script}");
        assert_eq!(store.eval(&script), expected, "{script}");
        assert_eq!(store.machine.keys_len(), 0);
    }
}

/// The long tests also use deeply nested values at the innermost level, which fits the stack only
/// in an optimized build.
#[test]
fn maximum_recursion_fits_stack() {
    crate::random_scripts::nest(198, "");
}

/// Costs are replicated results: changing one of these numbers needs a new cluster version.
#[test]
fn v5_step_counts_are_pinned() {
    let mut store = Store::new();
    let steps = [
        "for i = 1, 1000 do end",
        "local s = '' for i = 1, 100 do s = s .. i .. ',' end for w in s:gmatch('%d+') do tonumber(w) end return s",
        "local t = {} for i = 1, 50 do table.insert(t, 1, 'k' .. i) t[t[1]] = i end table.sort(t) return t",
        "for i = 1, 10 do cmsgpack.pack(cjson.decode(cjson.encode({a = i / 3, b = {'x'}}))) end",
        "for i = 1, 20 do pcall(error, string.format('%d', i)) redis.call('PING') end",
    ]
    .map(|script| {
        let (mut rejected, mut enough) = (1_000, 8_000);
        store.configure("script-max-steps", "8000");
        store.text(&["SCRIPT", "LOAD", script]);
        while enough - rejected > 1 {
            let middle = u64::midpoint(rejected, enough);
            store.configure("script-max-steps", &middle.to_string());
            if store.eval(script).starts_with(REFUSED) { rejected = middle } else { enough = middle }
        }
        enough
    });
    assert_eq!(steps, [1_431, 3_290, 2_571, 1_855, 1_848]);
}
