//! Function libraries (`FUNCTION` and `FCALL`). Expected replies are from redis-server 7.0.15.

use redis_machine::{Calls, Command, Machine};

use crate::store::{REFUSED, Store};

/// Executes a call, and returns the reply.
fn execute(machine: &mut Machine, call: &[&str]) -> String {
    let mut replies = Vec::new();
    let command = Command { time_ms: 5_000, calls: Calls::new([call]) };
    machine.apply(machine.applied().next(), &command, Some(&mut replies));
    String::from_utf8(replies).unwrap()
}

const SHOP: &str = "#!lua name=shop\n\
    local function key(name) return 'shop:' .. name end\n\
    redis.register_function('sell', function(keys, args)\n\
      if redis.call('DECRBY', key(keys[1]), args[1]) < 0 then return redis.error_reply('NONE left') end\n\
      return #args\n\
    end)\n\
    redis.register_function{function_name='left', callback=function(keys) return redis.call('GET', key(keys[1])) end,\n\
      flags={'no-writes'}, description='how many'}\n\
    redis.register_function{function_name='bad', callback=function() return redis.call('DEL', 'a') end, flags={'no-writes'}}";

#[test]
fn fcall_invokes_registered_functions() {
    let mut machine = Machine::newest();
    let execute = |call: &[&str]| execute(&mut machine, call);
    let mut execute = execute;
    assert_eq!(execute(&["FUNCTION", "LOAD", SHOP]), "$4\r\nshop\r\n");
    assert_eq!(execute(&["SET", "shop:tea", "5"]), "+OK\r\n");
    assert_eq!(execute(&["FCALL", "sell", "1", "tea", "3"]), ":1\r\n");
    assert_eq!(execute(&["FCALL_RO", "left", "1", "tea"]), "$1\r\n2\r\n");
    assert_eq!(execute(&["FCALL", "sell", "1", "tea", "3"]), "-NONE left\r\n");

    for (call, error) in [
        (&["FCALL", "none", "0"][..], "Function not found"),
        (&["FCALL", "sell", "x"], "Bad number of keys provided"),
        (&["FCALL", "sell", "-1"], "Number of keys can't be negative"),
        (&["FCALL", "sell", "2", "a"], "Number of keys can't be greater than number of args"),
        (
            &["FCALL_RO", "sell", "0"],
            "Can not execute a script with write flag using *_ro command.",
        ),
        (
            &["FCALL", "bad", "0"],
            "Write commands are not allowed from read-only scripts. script: bad, on @user_function:9.",
        ),
        (&["FUNCTION", "DELETE", "none"], "Library not found"),
        (&["FUNCTION", "LOAD", SHOP], "Library 'shop' already exists"),
        (&["FUNCTION", "LOAD", &SHOP.replace("=shop", "=other")], "Function sell already exists"),
        (&["FUNCTION", "LOAD", "FOO", SHOP], "Unknown option given: FOO"),
    ] {
        assert_eq!(execute(call), format!("-ERR {error}\r\n"), "{call:?}");
    }

    assert_eq!(execute(&["FUNCTION", "LOAD", "REPLACE", SHOP]), "$4\r\nshop\r\n");
    let stats = execute(&["FUNCTION", "STATS"]);
    assert!(stats.ends_with("$15\r\nlibraries_count\r\n:1\r\n$15\r\nfunctions_count\r\n:3\r\n"));
    assert_eq!(execute(&["FUNCTION", "FLUSH"]), "+OK\r\n");
    assert_eq!(execute(&["FUNCTION", "LIST"]), "*0\r\n");
}

#[test]
fn invalid_library_is_rejected() {
    let mut machine = Machine::newest();
    let register = "redis.register_function";
    let name = "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";
    for (text, error) in [
        ("return 1", "Missing library metadata".to_owned()),
        ("#!lua name=a", "Invalid library metadata".into()),
        ("#!foo name=a\n", "Engine 'foo' not found".into()),
        ("#!lua\n", "Library name was not given".into()),
        ("#!lua name=a b=c\n", "Invalid metadata value given: b=c".into()),
        ("#!lua name=a-b\n", name.into()),
        ("#!lua name=a\nreturn 1", "No functions registered".into()),
        (
            "#!lua name=a\nfoo bar",
            "Error compiling function: user_function:2: '=' expected near 'bar'".into(),
        ),
        (
            &format!("#!lua name=a\n{register}()"),
            format!("Error registering functions: ERR wrong number of arguments to {register}"),
        ),
        (
            &format!("#!lua name=a\n{register}('f', 1)"),
            format!(
                "Error registering functions: ERR second argument to {register} must be a function"
            ),
        ),
        (
            &format!(
                "#!lua name=a\n{register}{{function_name='f', callback=tostring, flags={{'x'}}}}"
            ),
            "Error registering functions: ERR unknown flag given".into(),
        ),
    ] {
        assert_eq!(
            execute(&mut machine, &["FUNCTION", "LOAD", text]),
            format!("-ERR {error}\r\n"),
            "{text}"
        );
    }

    let writes =
        format!("#!lua name=a\n{register}('f', function() end)\nredis.call('SET', 'k', 1)");
    let refused = execute(&mut machine, &["FUNCTION", "LOAD", &writes]);
    assert!(refused.starts_with("-ERR Error registering functions: "), "{refused}");
    assert_eq!(execute(&mut machine, &["DBSIZE"]), ":0\r\n");

    let endless =
        format!("#!lua name=a\n{register}('f', function() end)\nlocal s = ('x'):rep(1e12)");
    let refused = execute(&mut machine, &["FUNCTION", "LOAD", &endless]);
    assert!(refused.starts_with("-ERR script refused"), "{refused}");
    assert_eq!(execute(&mut machine, &["FCALL", "f", "0"]), "-ERR Function not found\r\n");
}

#[test]
fn snapshot_includes_libraries() {
    let mut machine = Machine::newest();
    execute(&mut machine, &["FUNCTION", "LOAD", SHOP]);

    let mut copy = Machine::default();
    let mut snapshot = machine.snapshot();
    for command in snapshot.by_ref() {
        copy.load(&command);
    }
    copy.loaded(snapshot.index());
    assert!(copy == machine, "state differs after loading the snapshot");

    execute(&mut copy, &["SET", "shop:tea", "5"]);
    assert_eq!(execute(&mut copy, &["FCALL", "left", "1", "tea"]), "$1\r\n5\r\n");
    assert_eq!(
        execute(&mut copy, &["FUNCTION", "LIST"]),
        execute(&mut machine, &["FUNCTION", "LIST"])
    );
    let requests = machine.snapshot().next_requests().unwrap();
    assert!(requests.starts_with(b"*4\r\n$8\r\nFUNCTION\r\n$4\r\nLOAD\r\n$7\r\nREPLACE\r\n"));
}

#[test]
fn function_dump_round_trips() {
    let mut machine = Machine::newest();
    let bytes = |machine: &mut Machine, call: Vec<&[u8]>| {
        let mut calls = redis_machine::CallsBuilder::default();
        calls.push(call);
        let mut replies = Vec::new();
        let command = Command { time_ms: 5_000, calls: calls.finish(2) };
        machine.apply(machine.applied().next(), &command, Some(&mut replies));
        replies
    };

    // The dump of a server without libraries.
    assert_eq!(
        bytes(&mut machine, vec![b"FUNCTION", b"DUMP"]),
        b"$10\r\n\n\x00]\x9b\\@\x0f\x7f\xa2\xda\r\n"
    );

    execute(&mut machine, &["FUNCTION", "LOAD", SHOP]);
    let dump = bytes(&mut machine, vec![b"FUNCTION", b"DUMP"]);
    let begin = dump.iter().position(|&byte| byte == b'\n').unwrap() + 1;
    let payload = &dump[begin..dump.len() - 2];
    let restore = |policy: &'static [u8]| vec![&b"FUNCTION"[..], b"RESTORE", payload, policy];
    assert_eq!(bytes(&mut machine, restore(b"APPEND")), b"-ERR Library shop already exists\r\n");
    assert_eq!(bytes(&mut machine, restore(b"FLUSH")), b"+OK\r\n");
    assert_eq!(execute(&mut machine, &["FCALL", "left", "1", "tea"]), "$-1\r\n");

    let mut damaged = payload.to_vec();
    damaged[9] ^= 1;
    assert_eq!(
        bytes(&mut machine, vec![b"FUNCTION", b"RESTORE", &damaged]),
        b"-ERR DUMP payload version or checksum are wrong\r\n"
    );
}

fn load(store: &mut Store, name: &str, body: &str) -> String {
    store.text(&["FUNCTION", "LOAD", &format!("#!lua name={name}\n{body}")])
}

#[test]
fn function_names_ignore_case_since_v5() {
    let register =
        |name: &str| format!("redis.register_function('{name}', function() return '{name}' end)");
    let mut store = Store::with_version(4);
    load(&mut store, "a", &register("getUser"));
    assert_eq!(load(&mut store, "b", &register("GETUSER")), "$1\r\nb\r\n");
    assert!(load(&mut store, "\"c\"", &register("c")).starts_with("-ERR Library names"));
    assert_eq!(store.text(&["FCALL", "getuser", "0"]), "-ERR Function not found\r\n");

    store.text(&["RULES", "5", "1"]);
    assert_eq!(store.text(&["FCALL", "getuser", "0"]), "$7\r\ngetUser\r\n");
    assert_eq!(store.text(&["FCALL", "GETUSER", "0"]), "$7\r\nGETUSER\r\n");
    assert_eq!(
        load(&mut store, "c", &register("Getuser")),
        "-ERR Function Getuser already exists\r\n"
    );
    assert_eq!(load(&mut store, "\"c\"", &register("c")), "$1\r\nc\r\n");
    assert_eq!(load(&mut store, "\"d", &register("d")), "-ERR Invalid library metadata\r\n");
    store.text(&["FUNCTION", "DELETE", "a"]);
    store.restart();
    assert_eq!(store.text(&["FCALL", "getuser", "0"]), "$7\r\nGETUSER\r\n");
}

#[test]
fn function_flags_survive_restart() {
    let mut store = Store::new();
    let flags = "{'allow-oom', 'no-writes', 'ALLOW-OOM'}";
    load(
        &mut store,
        "a",
        &format!("redis.register_function{{function_name='f', callback=type, flags={flags}}}"),
    );
    store.restart();
    assert!(store.text(&["FUNCTION", "LIST"]).ends_with("*2\r\n+no-writes\r\n+allow-oom\r\n"));
}

/// Libraries whose function mutates state that the library's top level has created.
fn stateful_libraries() -> impl Iterator<Item = String> {
    let parts = [
        ("local n = 0", "n = n + 1 return n"),
        ("local n = 0", "for i = 1, 5000 do n = n + 1 end return n"),
        ("local t = {1}", "t[#t + 1] = 1 t.x = (t.x or 0) + 1 return #t + t.x"),
        ("local t = {1, 2, 3}", "return table.remove(t, 1)"),
        ("local t = {}", "local old = t.x setmetatable(t, {__index = {x = 1}}) return old"),
        ("local s = ('x'):rep(200) .. 'y'", "s = s .. 'z' return s"),
        (
            "local s, t = 'a' .. 'b', {}",
            "t['a' .. 'b'] = 1 local u = {[s] = 2} return t[s] + u['a' .. 'b']",
        ),
        ("local next = ('a b c'):gmatch('%a')", "return next()"),
        (
            "local next = coroutine.wrap(function() for i = 1, 9 do coroutine.yield(i) end end) next()",
            "return next()",
        ),
        (
            "local j = cjson.new() j.encode_number_precision(5)",
            "local old = j.encode(1 / 3) j.encode_number_precision(2) return old",
        ),
        ("local first = tostring({})", "return first .. tostring({})"),
        ("local n = math.random(1e9)", "return n"),
    ];
    parts
        .into_iter()
        .map(|(top, body)| format!("{top} redis.register_function('f', function() {body} end)"))
}

#[test]
fn fcall_keeps_no_state_between_calls() {
    for library in stateful_libraries() {
        let mut store = Store::new();
        assert_eq!(load(&mut store, "a", &library), "$1\r\na\r\n");
        let replies = [(); 3].map(|()| store.text(&["FCALL", "f", "0"]));
        store.restart();
        let fresh = store.text(&["FCALL", "f", "0"]);
        assert!(!fresh.starts_with('-'), "{library}: {fresh}");
        assert_eq!(replies, [(); 3].map(|()| fresh.clone()), "{library}");
    }
}

#[test]
fn fcall_cost_is_independent_of_cache() {
    for library in stateful_libraries() {
        let mut store = Store::new();
        load(&mut store, "a", &format!("for i = 1, 1000 do end {library}"));
        let fits = |store: &mut Store, steps: u64| {
            store.configure("script-max-steps", &steps.to_string());
            !store.text(&["FCALL", "f", "0"]).starts_with(REFUSED)
        };

        // Find the smallest sufficient budget while the library is cached.
        let (mut rejected, mut enough) = (1_000, 50_000);
        while enough - rejected > 1 {
            assert!(fits(&mut store, enough), "{library}");
            let middle = u64::midpoint(rejected, enough);
            if fits(&mut store, middle) { enough = middle } else { rejected = middle }
        }

        for (steps, expected) in [(rejected, false), (enough, true)] {
            store.restart();
            assert_eq!(fits(&mut store, steps), expected, "{library}");
        }
    }
}

#[test]
fn failed_function_restore_changes_nothing() {
    let mut store = Store::new();
    load(&mut store, "a", "redis.register_function('f', type)");
    load(&mut store, "b", "redis.register_function('g', type)");
    let dump = store.call(&[b"FUNCTION", b"DUMP"]);
    let begin = dump.iter().position(|&byte| byte == b'\n').unwrap() + 1;
    store.text(&["FUNCTION", "DELETE", "a"]);
    let before = store.text(&["FUNCTION", "LIST"]);
    let reply = store.call(&[b"FUNCTION", b"RESTORE", &dump[begin..dump.len() - 2]]);
    assert_eq!(reply, b"-ERR Library b already exists\r\n");
    assert_eq!(store.text(&["FUNCTION", "LIST"]), before);
    store.restart();
}

/// A node without the cached heap runs the library inside `FCALL`.
#[test]
fn reloaded_library_cannot_write() {
    let mut store = Store::new();
    load(&mut store, "a", "redis.pcall('SET', 'k', 1) redis.register_function('f', type)");
    store.restart();
    assert_eq!(store.text(&["FCALL", "f", "0"]), "$5\r\ntable\r\n");
    assert_eq!(store.machine.keys_len(), 0);
}

// Valkey's name for the library: valkey-io/valkey, issue 136.
#[test]
fn server_global_exists_since_v6() {
    let script = "return server.call('INCR', 'n')";
    let calling = "#!lua name=a\nredis.register_function('a', function() return server.call('INCR', 'n') end)";
    let registering =
        "#!lua name=b\nserver.register_function('b', function() return server == redis end)";
    let is_missing = |reply: String| reply.contains("nonexistent global variable 'server'");

    // These calls also fill the caches of chunks and heaps, which must not outlast their version.
    let mut store = Store::with_version(5);
    store.text(&["FUNCTION", "LOAD", calling]);
    assert!(is_missing(store.eval(script)));
    assert!(is_missing(store.text(&["FCALL", "a", "0"])));
    assert!(is_missing(store.text(&["FUNCTION", "LOAD", registering])));

    store.text(&["RULES", "6", "1"]);
    assert_eq!(store.eval(script), ":1\r\n");
    assert_eq!(store.text(&["FCALL", "a", "0"]), ":2\r\n");
    assert_eq!(store.text(&["FUNCTION", "LOAD", registering]), "$1\r\nb\r\n");
    store.restart();
    assert_eq!(store.text(&["FCALL", "b", "0"]), ":1\r\n");
    assert!(store.eval("server.call = nil").contains("readonly table"));
}
