//! The parser and the compiler: precedence, scopes, syntax errors and limits.

use super::assert_results;
use crate::{Chunk, Dialect};

fn error(script: &str) -> String {
    Chunk::compile("test", script.as_bytes(), Dialect::Current).unwrap_err()
}

#[test]
fn operator_precedence_and_associativity_match_lua() {
    assert_results(&[
        ("return 1 + 2 * 3 - 4 / 2", "5"),
        ("return -2 ^ 2", "-4"),
        ("return 2 ^ 3 ^ 2", "512"),
        ("return 1 .. 2 + 3", "15"),
        ("return not 1 == 2", "false"),
        ("return 1 or error() and 2", "1"),
    ]);
}

#[test]
fn assignment_and_scoping_match_lua() {
    assert_results(&[
        ("local a, b = 1, 2 a, b = b, a return a .. b", "21"),
        ("local i, t = 1, {} i, t[i] = 2, 'x' return t[1]", "x"),
        ("local x = 1 do local x = x + 1 end return x", "1"),
        ("local n = 0 repeat local done = n == 3 n = n + 1 until done return n", "4"),
    ]);
}

#[test]
fn function_with_many_constants_compiles() {
    let sums: String = (1..=600).map(|number| format!("n = n + {number} ")).collect();
    assert_results(&[(&format!("local n = 0 {sums} return n"), "180300")]);
}

#[test]
fn syntax_error_reports_line_and_token() {
    assert_eq!(error("local a\nreturn )"), "test:2: unexpected symbol near ')'");
    assert_eq!(error("break"), "test:1: no loop to break near '<eof>'");
}

#[test]
fn script_exceeding_compiler_limits_is_rejected() {
    let nested = format!("return {}1{}", "(".repeat(10_000), ")".repeat(10_000));
    assert!(error(&nested).contains("too many syntax levels"));
    assert!(error(&"local a ".repeat(201)).contains("more than 200 local variables"));
    assert!(error(&format!("f({}1)", "1,".repeat(300))).contains("too complex"));
}

#[test]
fn syntax_error_in_function_within_loop_is_reported() {
    for (head, tail) in [("for i = 1, 2 do", "end"), ("while a do", "end"), ("repeat", "until a")] {
        let script = format!("{head} f(function() x = = end) {tail}");
        assert_eq!(error(&script), "test:1: unexpected symbol near '='");
    }
}

#[test]
fn long_chains_in_nested_functions_fit_the_stack() {
    for link in ["+ 1", " and 1", "()", ".a"] {
        let nest = |inner, _| format!("(function() return {inner} end){}", link.repeat(197));
        let chains = (0..48).fold("1".to_owned(), nest);
        assert_results(&[(&format!("local function f() return {chains} end return 7"), "7")]);
    }
}

#[test]
fn first_of_two_compiler_errors_is_reported() {
    let call = format!("f({}1)", "1,".repeat(300));
    assert!(error(&format!("{call}\nreturn function() {call} end")).starts_with("test:1:"));
    assert!(error(&format!("\nlocal function g() {call} end\n{call}")).starts_with("test:2:"));
}
