//! Pattern matching: `find`, `match`, `gmatch` and `gsub`.

use super::{AMPLE, LIMIT, assert_results, eval};

#[test]
fn each_pattern_item_matches_as_in_the_manual() {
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
fn gsub_takes_a_string_a_table_or_a_function() {
    assert_results(&[
        ("return ('ab'):gsub('(a)(b)', '%2%1%0%%')", "baab%"),
        ("return ('ab'):gsub('.', {a = 1})", "1b"),
        ("return ('aaa'):gsub('a', string.upper, 2)", "AAa"),
        ("return ('ab'):gsub('x*', '-')", "-a-b-"),
    ]);
}

#[test]
fn a_malformed_pattern_is_an_error() {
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
fn backtracking_ends_with_the_budget() {
    assert_eq!(eval("return ('a'):rep(40):find(('a*'):rep(20) .. 'b')", AMPLE), LIMIT);
}
