//! Script tests that are too slow for an unoptimised build.

use std::time::{Duration, Instant};

use crate::store::{REFUSED, Store};
use testkit::times;

#[test]
fn random_scripts_are_deterministic_across_restarts() {
    for seed in 100..100 + times(100) {
        crate::random_scripts::compare(seed, 300);
    }
}

/// Measures the time until a script is rejected. Returns the best of three runs, or the first that
/// takes at most `enough`.
fn time_to_rejection(store: &mut Store, script: &str, enough: Duration) -> Duration {
    let mut shortest = Duration::MAX;
    for _ in 0..3 {
        let begin = Instant::now();
        let reply = store.eval(script);
        shortest = shortest.min(begin.elapsed());
        assert!(reply.starts_with(REFUSED), "{script}: {}", &reply[..reply.len().min(200)]);
        if shortest <= enough {
            break;
        }
    }
    shortest
}

/// Each script would take seconds or gigabytes if only VM instructions were charged. The time limit
/// is a multiple of the time in which an empty loop exhausts the budget.
#[test]
fn expensive_calls_are_rejected_promptly() {
    reject_in_time(Store::with_budget(500_000));
    reject_in_time(Store::with_version(4));
}

fn reject_in_time(mut store: Store) {
    store.text(&["SET", "text", &"x".repeat(1 << 20)]);
    for number in (0..5_000).map(|number| number.to_string()) {
        store.text(&["RPUSH", "list", &number]);
        store.text(&["SADD", "set", &number]);
        store.text(&["HSET", "hash", &number, &number]);
        store.text(&["ZADD", "sorted", &number, &number]);
    }

    let limit = 200 * time_to_rejection(&mut store, "while true do end", Duration::ZERO);
    for script in [
        "return #string.rep('x', 1e12)",
        "return #string.rep('x', 1e9)",
        "local s = 'x' while true do s = s .. s end",
        "local s = ('a'):rep(3000) return s:find('.-.-.-.-.-b')",
        "local s = ('a'):rep(3000) return s:find(('a*'):rep(100) .. 'b')",
        "local s = ('('):rep(1e5) while true do s:find('%b()') end",
        "local s = ('x'):rep(1e6) while true do s:find('y', 1, true) end",
        "local s = ('ab'):rep(1e5) while true do s = s:gsub('.', '%0%0') end",
        "local t = {} for i = 1, 1e9 do t[i] = i end",
        "local t = {} while true do table.insert(t, 1, 1) end",
        "local t = {} for i = 1, 7000 do t[i] = 'x' end while true do table.concat(t) end",
        "local t = {} for i = 1, 7000 do t[i] = 1 end while true do unpack(t) end",
        "local t = {1} for i = 1, 60 do t = {t, t} end return cjson.encode(t)",
        "local t = {1} for i = 1, 15 do t = {t, t, t, t} end return cmsgpack.pack(t)",
        "local t = {1} for i = 1, 60 do t = {t, t} end return t",
        "while true do string.format('%99.99f', 1e300) end",
        "while true do redis.call('GET', 'text') end",
        "while true do redis.call('SETRANGE', 'other', 8000000, 'x') redis.call('DEL', 'other') end",
        "while true do redis.call('GETRANGE', 'text', 0, -1) end",
        "while true do redis.call('LRANGE', 'list', 0, -1) end",
        "while true do redis.call('SMEMBERS', 'set') end",
        "while true do redis.call('HGETALL', 'hash') end",
        "while true do redis.call('ZRANGE', 'sorted', 0, -1, 'WITHSCORES') end",
        "while true do redis.call('SORT', 'list') end",
        "while true do redis.sha1hex(('x'):rep(1e5)) end",
        "while true do loadstring(('x = 1 '):rep(1000)) end",
        "local t = {} while true do t[{}] = true end",
        "while true do coroutine.wrap(function() end)() end",
    ] {
        let time = time_to_rejection(&mut store, script, limit);
        println!("{time:?} of {limit:?}: {script}");
        assert!(time <= limit, "{script}: {time:?} of {limit:?}");
    }
}

/// Step counts are replicated results: all builds must reject the same scripts.
#[test]
fn v4_step_counts_are_pinned() {
    let mut store = Store::with_version(4);
    for (script, expected_max) in [
        ("for i = 1, N do end", 499_929),
        ("return #('x'):rep(N)", 7_998_751),
        ("local t = {} for i = 1, N do t[i] = tostring(i) end", 45_441),
        ("for i = 1, N do redis.call('SET', 'k', i) end", 5_880),
        ("local s = ('a'):rep(N) return s:find('.-b')", 705),
        ("local t = {} for i = 1, N do t[i] = {i} end return #cjson.encode(t)", 27_406),
    ] {
        let (mut fits, mut refused) = (0_u64, 1 << 30);
        while refused - fits > 1 {
            let middle = u64::midpoint(fits, refused);
            let reply = store.eval(&script.replace('N', &middle.to_string()));
            if reply.starts_with(REFUSED) { refused = middle } else { fits = middle }
        }
        assert_eq!(fits, expected_max, "{script}");
    }
}

/// Recursion in the libraries, the compiler and `cjson` must fit into a 2 MiB thread stack when
/// combined.
#[test]
fn nested_values_fit_stack_at_maximum_depth() {
    let innermost = "pcall(cjson.decode, ('['):rep(2000)) pcall(cmsgpack.unpack, ('\\145'):rep(2000)) \
                     local t = {} t.x = t pcall(cjson.encode, t) loadstring('return ' .. ('{'):rep(198) .. ('}'):rep(198))";
    crate::random_scripts::nest(198, innermost);
}
