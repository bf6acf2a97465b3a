//! A new cluster executes even its first request at the newest cluster version.

use super::serve;

#[test]
fn first_command_uses_newest_version() {
    for _ in 0..3 {
        let node = serve(None, 10);
        node.assert_replies(b"XADD s 1-1 field value\r\nXLEN s\r\n", "$3\r\n1-1\r\n:1\r\n");
    }
}

#[test]
fn first_script_uses_newest_budget() {
    for _ in 0..3 {
        let node = serve(None, 10);
        // Before cluster version 5, the budget is 500,000 steps.
        node.assert_replies(b"EVAL \"for i = 1, 600000 do end return 7\" 0\r\n", ":7\r\n");
    }
}
