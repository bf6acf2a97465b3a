//! The virtual machine: calls, closures, metatables, errors and coroutines.

use super::{AMPLE, assert_results, eval};

#[test]
fn only_last_expression_yields_multiple_values() {
    assert_results(&[
        ("local function f() return 1, 2, 3 end return select('#', f(), f())", "4"),
        ("local function f() return 1, 2, 3 end return select('#', (f()))", "1"),
        ("local function f(...) return select('#', ...) end return f(nil, nil)", "2"),
    ]);
}

#[test]
fn closures_share_upvalues_but_not_loop_variables() {
    assert_results(&[
        ("local n = 0 local function f() n = n + 1 end f() f() return n", "2"),
        (
            "local t = {} for i = 1, 2 do t[i] = function() return i end end return t[1]() .. t[2]()",
            "12",
        ),
    ]);
}

#[test]
fn metamethods_are_called() {
    assert_results(&[
        ("return setmetatable({}, {__index = function(_, key) return key .. '!' end}).a", "a!"),
        ("local t = {} setmetatable({}, {__newindex = t}).a = 1 return t.a", "1"),
        ("return 1 + setmetatable({}, {__add = function(a) return a + 1 end})", "2"),
        ("return setmetatable({}, {__call = function(_, a) return a end})(7)", "7"),
    ]);
}

#[test]
fn errors_report_line_and_are_catchable() {
    assert_results(&[
        ("local t\nreturn t.a", "user_script:2: attempt to index local 't' (a nil value)"),
        ("return select(2, pcall(error, {7}))[1]", "7"),
    ]);
}

#[test]
fn tail_calls_do_not_overflow_the_stack() {
    let script = |call| {
        format!("local function f(n) if n == 0 then return 0 end return {call} end return f(20000)")
    };
    assert_eq!(eval(&script("f(n - 1)"), AMPLE), "0");
    assert!(eval(&script("1 + f(n - 1)"), AMPLE).ends_with("stack overflow"));
}

#[test]
fn resume_and_yield_exchange_values() {
    let script = "local f = coroutine.wrap(function(a) return 2 * coroutine.yield(a + 1) end) \
                  return f(1) .. ',' .. f(5)";
    assert_results(&[(script, "2,10")]);
}

#[test]
fn globals_and_libraries_are_read_only() {
    for script in ["x = 1", "string.rep = nil", "rawset(_G, 'x', 1)"] {
        assert!(eval(script, AMPLE).contains("readonly table"), "{script}");
    }
}
