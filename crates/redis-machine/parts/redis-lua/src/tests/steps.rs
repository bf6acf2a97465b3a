//! Step counts and memory limits.

use super::{AMPLE, LIMIT, compile, eval, run};
use crate::{Allowance, Dialect};

const SCRIPTS: [&str; 4] = [
    "for i = 1, 1000 do end",
    "local s = '' for i = 1, 100 do s = s .. i .. ',' end for w in s:gmatch('%d+') do tonumber(w) end",
    "local t = {} for i = 1, 50 do table.insert(t, 1, 'k' .. i) t[t[1]] = i end table.sort(t)",
    "for i = 1, 10 do cmsgpack.pack(cjson.decode(cjson.encode({a = i / 3, b = {'x'}}))) end",
];

/// Step counts are replicated results: changing one needs a new dialect.
#[test]
fn step_counts_are_stable_per_dialect() {
    let steps = |dialect| SCRIPTS.map(|script| run(&compile(script, dialect), AMPLE).1);
    assert_eq!(
        [Dialect::Legacy, Dialect::Current].map(steps),
        [[1_012, 3_727, 2_370, 1_189], [1_418, 3_194, 2_344, 1_842]]
    );
}

/// The later runs start from the cached heap of the first.
#[test]
fn cached_run_needs_exactly_the_same_steps() {
    for script in SCRIPTS {
        let chunk = compile(script, Dialect::Current);
        let (result, steps) = run(&chunk, AMPLE);
        assert_eq!(run(&chunk, Allowance { steps, ..AMPLE }), (result, steps), "{script}");
        assert_eq!(run(&chunk, Allowance { steps: steps - 1, ..AMPLE }).0, LIMIT, "{script}");
    }
}

#[test]
fn pcall_and_coroutines_cannot_catch_limits() {
    let allowance = Allowance { steps: 50_000, bytes: 1 << 18 };
    for script in [
        "return pcall(function() while true do end end)",
        "return coroutine.resume(coroutine.create(function() while true do end end))",
        "return pcall(string.rep, 'x', 3e5)",
    ] {
        assert_eq!(eval(script, allowance), LIMIT, "{script}");
    }
}

/// Each script would exceed the budget if every iteration were charged for the whole string or
/// table.
#[test]
fn common_idioms_fit_the_budget() {
    let ids = "local s, n = (('a'):rep(36) .. ','):rep(5000), 0";
    for script in [
        "local s = '' for i = 1, 5000 do s = s .. ('x'):rep(19) .. ',' end return #s / 20".to_owned(),
        "local t, n = {}, 0 for i = 1, 2500 do table.insert(t, 1, i) end while table.remove(t, 1) do n = n + 2 end return n".to_owned(),
        format!("{ids} for id in s:gmatch('[^,]+') do n = n + 1 end return n"),
        format!("{ids} local at = 0 while true do at = s:find(',', at + 1, true) if not at then return n end n = n + 1 end"),
        "local s, n, at = cmsgpack.pack(('x'):rep(99)):rep(5000), 0, 0 while at >= 0 do at = cmsgpack.unpack_one(s, at) n = n + 1 end return n".to_owned(),
    ] {
        assert_eq!(eval(&script, AMPLE), "5000", "{script}");
    }
}

/// Each script executes only a few instructions, but they are expensive.
#[test]
fn work_inside_an_instruction_is_charged() {
    for script in [
        "local s = ('1'):rep(1e5) for i = 1, 100 do tonumber(s) end",
        "local s = ('1'):rep(1e5) for i = 1, 100 do local n = s + 0 end",
        "local s = ('1'):rep(1e5) for i = 1, 100 do tonumber(s, 16) end",
        "local s, t = ('x'):rep(1e5), ('x'):rep(1e5) for i = 1, 100 do rawequal(s, t) end",
        "local s = ('x'):rep(1e5) for i = 1, 100 do s:find('y', 1, true) end",
        "local s = '[' .. ('x'):rep(1e4) .. ']' for i = 1, 100 do ('y'):find(s) end",
        "local t = {} for i = 1, 5000 do t[i] = i end for i = 1, 5000 do t[next(t)] = nil end",
        "local s = ('x'):rep(1e5) for i = 1, 100 do pcall(assert, false, s) end",
        "for i = 1, 1000 do math.fmod(1e308, 1e-300) end",
    ] {
        assert_eq!(eval(script, Allowance { steps: 100_000, ..AMPLE }), LIMIT, "{script}");
    }
}
