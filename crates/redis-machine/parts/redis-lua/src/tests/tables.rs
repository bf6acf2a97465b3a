//! Tables: iteration order, borders and keys.

use super::assert_results;

#[test]
fn iteration_is_array_then_insertion_order() {
    let keys = "local s = '' for key in pairs(t) do s = s .. key end return s";
    assert_results(&[
        (&format!("local t = {{}} t.z = 0 t[2] = 0 t.a = 0 t[1] = 0 {keys}"), "12za"),
        (
            &format!(
                "local t = {{}} for c in ('qwertyuiopasdf'):gmatch('.') do t[c] = 0 end {keys}"
            ),
            "qwertyuiopasdf",
        ),
    ]);
}

#[test]
fn entries_can_be_removed_during_iteration() {
    let script = "local t, n = {}, 0 for i = 1, 100 do t['k' .. i] = i end \
                  for key, i in pairs(t) do t[key] = nil n = n + i end return next(t) or n";
    assert_results(&[(script, "5050")]);
}

#[test]
fn length_with_holes_matches_lua() {
    assert_results(&[
        ("return #{1, nil, 3}", "3"),
        ("return #{1, nil, 3, nil}", "1"),
        ("local t = {} for i = 20, 1, -1 do t[i] = i end return #t", "20"),
    ]);
}

#[test]
fn keys_are_compared_by_type_and_value() {
    assert_results(&[
        ("local t, zero = {}, 0 t[zero] = 'a' return t[-zero]", "a"),
        ("return ({'a'})['1']", "nil"),
        ("return ({[('x'):rep(100)] = 'a'})[('xx'):rep(50)]", "a"),
        ("local t = {} t[0 / 0] = 1", "user_script:1: table index is NaN"),
    ]);
}
