//! Pattern matching: `find`, `match`, `gmatch` and `gsub`.

use super::{AMPLE, LIMIT, assert_results, eval};

#[test]
fn pattern_items_match_as_in_lua() {
    for (text, pattern, captures) in [
        ("ab12", "%d+", "12"),
        ("<a><b>", "<(.*)>", "a><b"),
        ("<a><b>", "<(.-)>", "a"),
        ("ab", "^b", ""),
        ("a-z]", "[^%a]+$", "]"),
        ("k=v", "(%w)()=(%w?)", "k,2,v"),
        ("f(a(b))c)", "%b()", "(a(b))"),
        ("THE (quick) fox", "%f[%l]%a+", "quick"),
        ("abccd", "(.)%1", "c"),
    ] {
        let script = format!("return table.concat({{('{text}'):match('{pattern}')}}, ',')");
        assert_results(&[(&script, captures)]);
    }
}

#[test]
fn gsub_accepts_string_table_or_function() {
    assert_results(&[
        ("return ('ab'):gsub('(a)(b)', '%2%1%0%%')", "baab%"),
        ("return ('ab'):gsub('.', {a = 1})", "1b"),
        ("return ('aaa'):gsub('a', string.upper, 2)", "AAa"),
        ("return ('ab'):gsub('x*', '-')", "-a-b-"),
    ]);
}

#[test]
fn malformed_patterns_are_rejected() {
    for (pattern, error) in [
        ("[a", "malformed pattern (missing ']')"),
        ("a%", "malformed pattern (ends with '%')"),
        ("(a", "unfinished capture"),
        ("%1", "invalid capture index"),
    ] {
        let found = eval(&format!("return ('a'):find('{pattern}')"), AMPLE);
        assert!(found.ends_with(error), "{pattern}: {found}");
    }
}

#[test]
fn backtracking_stops_at_step_limit() {
    assert_eq!(eval("return ('a'):rep(40):find(('a*'):rep(20) .. 'b')", AMPLE), LIMIT);
}
