//! Lua scripts: compatibility with Redis 7.0.15, and resource limits.

use redis_machine::Machine;

use crate::store::{REFUSED, Store};

pub(crate) const RECORDED: &str = include_str!("../data/redis-7.0.15-scripts.txt");

/// Escapes bytes in the format of the recording.
pub(crate) fn escaped(bytes: &[u8]) -> String {
    let text = bytes.escape_ascii().to_string();
    text.replace("\\\"", "\"").replace("\\'", "'")
}

#[test]
fn script_replies_match_redis() {
    let mut store = Store::new();
    let (mut lines, mut differences) = (RECORDED.lines(), Vec::new());
    while let Some(line) = lines.next() {
        if let Some(protocol) = line.strip_prefix("# protocol ") {
            store.protocol = protocol.parse().unwrap();
            continue;
        }

        let script = line.strip_prefix("> ").unwrap();
        let expected = lines.next().unwrap();
        if store.machine.keys_len() > 0 {
            store.text(&["FLUSHALL"]);
        }
        let found = escaped(&store.call(&[
            b"EVAL",
            script.as_bytes(),
            b"2",
            b"key1",
            b"key2",
            b"a",
            b"b c",
            b"3",
        ]));
        if found != expected {
            differences.push(format!("{script}\n  redis   {expected}\n  machine {found}"));
        }
    }
    assert!(differences.is_empty(), "{} differ\n{}", differences.len(), differences.join("\n"));
}

/// Serializes the keyspace as backup requests.
fn keys(machine: &Machine) -> Vec<u8> {
    let mut snapshot = machine.snapshot();
    std::iter::from_fn(|| snapshot.next_requests()).flatten().collect()
}

#[test]
fn over_budget_script_is_rolled_back() {
    rejected_scripts_change_nothing(Store::with_budget(20_000));
    rejected_scripts_change_nothing(Store::with_version(4));
}

fn rejected_scripts_change_nothing(mut store: Store) {
    for call in [
        &["SET", "text", "old", "PX", "50000"][..],
        &["APPEND", "long", "one"],
        &["APPEND", "long", "two"],
        &["RPUSH", "list", "a", "b"],
        &["SET", "gone", "x"],
    ] {
        store.text(call);
    }

    let before = keys(&store.machine);
    let changes = "redis.call('SET', 'text', 'new'); redis.call('APPEND', 'long', 'three'); redis.call('RPUSH', 'list', 'c'); \
                   redis.call('DEL', 'gone'); redis.call('SET', 'added', 'x'); redis.call('PERSIST', 'text');";
    let endless = "while true do end";
    for script in [
        format!("{changes} {endless}"),
        format!("{changes} redis.call('FLUSHALL') {changes} {endless}"),
        format!("redis.call('FLUSHALL') redis.call('FLUSHALL') {endless}"),
    ] {
        let reply = store.eval(&script);
        assert!(reply.starts_with(REFUSED), "{reply}");
        assert_eq!(keys(&store.machine), before, "{script}");
    }

    // Other errors do not roll back earlier writes, as in Redis.
    store.eval(&format!("{changes} error('x')"));
    assert_eq!(store.text(&["GET", "text"]), "$3\r\nnew\r\n");
}

#[test]
fn budget_error_cannot_be_caught() {
    let mut store = Store::with_budget(20_000);
    for script in [
        "while true do pcall(function() while true do end end) end",
        "while true do xpcall(function() while true do end end, function() end) end",
        "local f = coroutine.wrap(function() while true do end end) while true do pcall(f) end",
        "table.sort({2, 1}, function() while true do end end)",
        "string.gsub('a', 'a', function() while true do end end)",
        "local t = setmetatable({}, {__index = function() while true do end end}) return t.x",
        "local function f() return f() end return f()",
        "xpcall(error, function() while true do end end) return 1",
        "redis.pcall('SETBIT', 'k', 60000000, 1) return 1",
        "pcall(redis.call, 'SETBIT', 'k', 60000000, 1) return 1",
    ] {
        assert!(store.eval(script).starts_with(REFUSED), "{script}");
    }
}

/// Bad input must not overflow the stack of the thread.
#[test]
fn deep_nesting_is_an_error() {
    nest_deeply(Store::with_budget(1_000_000));
    nest_deeply(Store::with_version(4));
}

fn nest_deeply(mut store: Store) {
    let deep = |open: &str, middle: &str, close: &str| {
        format!("return {}{middle}{}", open.repeat(50_000), close.repeat(50_000))
    };
    for script in [
        deep("(", "1", ")"),
        deep("{", "1", "}"),
        deep("- ", "1", ""),
        deep("", "1", "+1"),
        deep("", "'a'", "..'a'"),
        deep("", "x", ".x"),
        deep("", "x", "()"),
        deep("function() return ", "1", " end"),
        "local s = 'return 1' while true do s = 'if true then ' .. s .. ' end' if #s > 20000 then return loadstring(s)() end end".to_owned(),
        "local function f() return pcall(f) end return f()".to_owned(),
        "local function f() return (pcall(f)) end return f()".to_owned(),
        "local t = {} setmetatable(t, {__index = function(t, k) return t[k .. 'x'] end}) return t.x".to_owned(),
        "local function f() return coroutine.wrap(f)() end return f()".to_owned(),
        "local function f() return 1 + f() end return f()".to_owned(),
        "return cjson.decode(('['):rep(1e5))".to_owned(),
        "return cjson.decode(('{\"a\":'):rep(1e5))".to_owned(),
        "return cmsgpack.unpack(('\\145'):rep(1e5))".to_owned(),
        "local t = {} for i = 1, 1e4 do t = {t} end return cjson.encode(t)".to_owned(),
        "local t = {} t[1] = t return cjson.encode(t)".to_owned(),
        "local s = ('a?'):rep(10000) return ('a'):rep(10000):find(s)".to_owned(),
    ] {
        let reply = store.eval(&script);
        let beginning = &script[..script.len().min(80)];
        assert!(reply.starts_with("-ERR") || reply == "$-1\r\n" || reply == ":1\r\n", "{beginning}: {reply}");
    }

    // A self-referential table hits the depth limit.
    assert!(store.eval("local t = {} t[1] = t return t").contains("reached lua stack limit"));
}

/// A dependency upgrade must not change any digit, because nodes of different builds execute the
/// same scripts.
#[test]
fn math_results_are_pinned() {
    let script = "local all = {} \
                  for _, name in ipairs({'sin', 'cos', 'tan', 'asin', 'acos', 'atan', 'sinh', 'cosh', 'tanh', 'exp', 'log', 'log10'}) do \
                    for i = 1, 100 do all[#all + 1] = string.format('%.17g', math[name](i / 101)) end \
                  end \
                  for i = 1, 100 do all[#all + 1] = string.format('%.17g %.17g', (i / 7) ^ (i / 13), math.atan2(i, 7)) end \
                  return redis.sha1hex(table.concat(all, ' '))";
    assert_eq!(Store::new().eval(script), "$40\r\nef2fe4c9092a782ed3260acc7dd2a62c2bb1a08e\r\n");
}

#[test]
fn scripts_share_no_state() {
    let mut store = Store::new();
    let first =
        store.eval("return tostring({}) .. tostring(redis.call) .. tostring(function() end)");
    store.eval(
        "cjson.encode_sparse_array(true) pcall(function() string.x = 1 end) KEYS[1] = 'mine'",
    );
    store.eval("redis.setresp(3)");

    let again =
        store.eval("return tostring({}) .. tostring(redis.call) .. tostring(function() end)");
    assert_eq!(first, again);
    assert_eq!(store.eval("return {#KEYS, rawget(string, 'x') == nil}"), "*2\r\n:0\r\n:1\r\n");
    assert!(
        store
            .eval("return cjson.encode({[1] = 1, [100] = 1})")
            .contains("excessively sparse array")
    );
    assert_eq!(store.eval("return redis.call('GET', 'none') == false"), ":1\r\n");
}

#[test]
fn table_iteration_order_is_deterministic() {
    let script = "local t, keys = {}, {} \
                  for i = 1, 50 do local key = i % 2 == 0 and {} or function() end keys[key] = i t[key] = i end \
                  t.x, t[1] = 'x', 'one' \
                  local out = {} for key, value in pairs(t) do out[#out + 1] = value end return table.concat(out, ' ')";
    let numbers: Vec<String> = (1..=50).map(|number| number.to_string()).collect();
    let expected = format!("one {} x", numbers.join(" "));
    let reply = Store::new().eval(script);
    assert_eq!(reply, format!("${}\r\n{expected}\r\n", expected.len()));
}

#[test]
fn time_and_randomness_derive_from_log() {
    let (mut store, mut other) = (Store::new(), Store::new());
    let script =
        "local t = redis.call('TIME') return {t[1], t[2], math.random(1e9), math.random(1e9)}";
    let reply = store.eval(script);
    assert!(reply.starts_with("*4\r\n$10\r\n1700000000\r\n$1\r\n0\r\n"), "{reply}");
    assert_eq!(reply, other.eval(script));
    assert_ne!(reply, store.eval(script));
}

/// Compares a node that restarts from snapshots with one that never restarts.
#[test]
fn restart_does_not_change_script_replies() {
    let mut restarted = 0;
    for seed in 0..2 {
        restarted += crate::random_scripts::compare(seed, 50);
    }
    assert!(restarted > 4, "{restarted} restarts");
}

#[test]
fn script_cache_survives_restart() {
    let mut store = Store::new();
    let script = "return ARGV[1]";
    let sha1 = "098e0f0d1448c0a81dafe820f66d460eb09263da";
    assert!(store.text(&["EVALSHA", sha1, "0", "x"]).starts_with("-NOSCRIPT"));
    assert_eq!(store.text(&["SCRIPT", "LOAD", script]), format!("$40\r\n{sha1}\r\n"));
    store.restart();
    assert_eq!(store.text(&["EVALSHA", &sha1.to_uppercase(), "0", "x"]), "$1\r\nx\r\n");
    assert_eq!(store.text(&["SCRIPT", "EXISTS", sha1, "none"]), "*2\r\n:1\r\n:0\r\n");
    store.text(&["SCRIPT", "FLUSH"]);
    store.restart();
    assert!(store.text(&["EVALSHA", sha1, "0", "x"]).starts_with("-NOSCRIPT"));
}

#[test]
fn script_cache_evicts_unused_scripts() {
    let mut store = Store::new();
    let sha1 = store.text(&["SCRIPT", "LOAD", "return 'kept'"]);
    let kept = sha1.lines().nth(1).unwrap();
    let first = store.text(&["SCRIPT", "LOAD", "return 0"]);
    for number in 1..=1_000 {
        store.text(&["SCRIPT", "LOAD", &format!("return {number}")]);
        assert_eq!(store.text(&["EVALSHA", kept, "0"]), "$4\r\nkept\r\n");
    }
    let first = first.lines().nth(1).unwrap();
    assert!(store.text(&["EVALSHA", first, "0"]).starts_with("-NOSCRIPT"));
}

#[test]
fn scripts_share_entry_budget_before_v5() {
    let mut store = Store::with_version(4);
    let mut calls = redis_machine::CallsBuilder::default();
    let long = "for i = 1, 300000 do end return redis.call('INCR', 'n')";
    calls.push([&b"EXEC"[..], b"3"]);
    for _ in 0..2 {
        calls.push([&b"EVAL"[..], long.as_bytes(), b"0"]);
    }
    calls.push([&b"GET"[..], b"n"]);

    let replies = store.apply(calls.finish(2));
    let replies = String::from_utf8(replies).unwrap();
    assert!(replies.starts_with(&format!("*3\r\n:1\r\n{REFUSED}")), "{replies}");
    assert!(replies.ends_with("$1\r\n1\r\n"), "{replies}");

    // The next entry has a fresh budget.
    assert_eq!(store.eval(long), ":2\r\n");
}

#[test]
fn read_only_script_cannot_write() {
    let mut store = Store::new();
    let write = "return redis.call('SET', 'k', 'v')";
    for call in
        [&["EVAL_RO", write, "0"][..], &["EVAL", &format!("#!lua flags=no-writes\n{write}"), "0"]]
    {
        assert!(store.text(call).contains("Write commands are not allowed from read-only scripts"));
    }
    assert_eq!(store.text(&["EVAL_RO", "return redis.call('GET', 'k')", "0"]), "$-1\r\n");
}

/// Runs the scripts of `recipes.md`, in the order in which they appear there.
#[test]
fn documented_recipes_work() {
    let page = include_str!("../../../concord-server/docs/recipes.md");
    let scripts = page.split("```lua\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let scripts: Vec<&str> = scripts.collect();
    let [take, extend, release, read, change] = scripts[..] else {
        panic!("{} scripts", scripts.len());
    };

    let mut store = Store::new();
    let mut run = |script: &str, first: &str, second: &str| {
        store.text(&["EVAL", script, "1", "key", first, second])
    };
    assert_eq!(run(take, "a", "1000"), ":1\r\n");
    assert_eq!(run(take, "a", "1000"), ":1\r\n", "acquiring is idempotent");
    assert_eq!(run(take, "b", "1000"), "$-1\r\n");
    assert_eq!(run(extend, "a", "5000"), ":1\r\n");
    assert_eq!(run(extend, "b", "5000"), ":0\r\n");
    assert_eq!(run(release, "b", ""), ":0\r\n");
    assert_eq!(run(release, "a", ""), ":1\r\n");
    assert_eq!(run(take, "b", "1000"), ":8\r\n", "the fencing token increases");
    assert_eq!(run(release, "b", ""), ":1\r\n");

    assert_eq!(run(read, "", ""), "*2\r\n:0\r\n$-1\r\n");
    assert_eq!(run(change, "0", "new"), ":11\r\n");
    assert_eq!(run(change, "0", "other"), "$-1\r\n");
    assert_eq!(run(read, "", ""), "*2\r\n:11\r\n$3\r\nnew\r\n");
}

#[test]
fn pipelined_scripts_have_separate_budgets() {
    let mut store = Store::with_budget(10_000);
    let eval = ["EVAL", "for i = 1, 6000 do end return redis.call('INCR', 'n')", "0"];
    let endless = ["EVAL", "while true do end", "0"];
    let rejected = format!(
        "{REFUSED}: it takes more than 10000 steps. CONFIG SET script-max-steps raises the limit"
    );
    assert_eq!(store.pipeline(&[&eval, &endless, &eval]), format!(":1\r\n{rejected}\r\n:2\r\n"));
}

#[test]
fn rejected_script_is_not_cached() {
    let script = "while true do end";
    for (mut store, is_cached) in [(Store::with_budget(2_000), 0), (Store::with_version(4), 1)] {
        let sha1 = store.text(&["EVAL", "return redis.sha1hex(ARGV[1])", "0", script]);
        assert!(store.eval(script).starts_with(REFUSED));
        let exists = store.text(&["SCRIPT", "EXISTS", sha1.lines().nth(1).unwrap()]);
        assert_eq!(exists, format!("*1\r\n:{is_cached}\r\n"));
    }
}

#[test]
fn loaded_scripts_are_evicted_last() {
    for (mut store, expected) in [(Store::new(), ":0\r\n"), (Store::with_version(4), "-NOSCRIPT")] {
        let sha1 = store.text(&["SCRIPT", "LOAD", "return 0"]);
        store.eval("return 0");
        store.restart();
        (1..=1_001).for_each(|number| drop(store.eval(&format!("return {number}"))));
        assert!(store.text(&["EVALSHA", sha1.lines().nth(1).unwrap(), "0"]).starts_with(expected));
    }
}

#[test]
fn full_cache_keeps_latest_evaluated_script() {
    let mut store = Store::new();
    (0..1_000)
        .for_each(|number| drop(store.text(&["SCRIPT", "LOAD", &format!("return {number}")])));
    store.eval("return ARGV[1]");
    let reply = store.text(&["EVALSHA", "098e0f0d1448c0a81dafe820f66d460eb09263da", "0", "x"]);
    assert_eq!(reply, "$1\r\nx\r\n");
}

#[test]
fn oom_never_interrupts_script_after_write() {
    const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.";
    let moves = "return redis.call('RPUSH', 'to', redis.call('LPOP', 'from'))";
    let grows = "return redis.call('RPUSH', 'to', 'x')";
    let function = |flags: &str| {
        format!(
            "#!lua name=a\nredis.register_function{{function_name='f', flags={{{flags}}}, callback=function() {moves} end}}"
        )
    };

    for (script, expected, is_moved) in [
        (moves.to_owned(), ":1", true),
        (grows.to_owned(), OOM, false),
        (format!("redis.call('PUBLISH', 'c', 'm') {grows}"), OOM, false),
        (format!("#!lua\n{moves}"), OOM, false),
        (format!("#!lua flags=allow-oom\n{grows}"), ":1", false),
        ("#!lua flags=no-writes\nreturn redis.call('LLEN', 'from')".to_owned(), ":1", false),
        (function(""), OOM, false),
        (function("'allow-oom'"), ":1", true),
    ] {
        let mut store = Store::new();
        store.text(&["RPUSH", "from", "job"]);
        let is_function = !store.text(&["FUNCTION", "LOAD", &script]).starts_with('-');
        store.configure("maxmemory", "1");
        let reply =
            if is_function { store.text(&["FCALL", "f", "0"]) } else { store.eval(&script) };
        assert!(reply.starts_with(expected), "{script}: {reply}");
        assert_eq!(store.text(&["EXISTS", "from"]) == ":0\r\n", is_moved, "{script}");
    }

    let mut store = Store::with_version(4);
    store.text(&["RPUSH", "from", "job"]);
    assert!(store.pipeline(&[&["FULL"], &["EVAL", moves, "0"]]).starts_with(OOM));
}

#[test]
fn shebang_script_is_writable_by_default() {
    let calls: [&[&str]; 2] =
        [&["EVAL_RO", "#!lua\nreturn 1", "0"], &["EVAL", "#!lua flags=\nreturn 2", "0"]];
    assert_eq!(
        Store::new().pipeline(&calls),
        "-ERR Can not execute a script with write flag using *_ro command.\r\n:2\r\n"
    );
    assert_eq!(
        Store::with_version(4).pipeline(&calls),
        ":1\r\n-ERR Unexpected flag in script shebang: \r\n"
    );
}

#[test]
fn node_local_commands_are_rejected() {
    let mut store = Store::new();
    for call in ["'INFO'", "'PUBSUB', 'NUMSUB'", "'COMMAND', 'COUNT'", "'LASTSAVE'"] {
        let reply = store.eval(&format!("return redis.call({call})"));
        assert!(reply.starts_with("-ERR This Redis command is not allowed from script"), "{reply}");
    }
}
