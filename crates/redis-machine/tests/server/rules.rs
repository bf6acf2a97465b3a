//! Commands that need a cluster version.

use super::serve;

#[test]
fn a_command_of_the_newest_rules_is_executed_from_the_first_moment_on() {
    for _ in 0..3 {
        let served = serve(None, 10);
        served.talk(b"XADD s 1-1 field value\r\nXLEN s\r\n", "$3\r\n1-1\r\n:1\r\n");
    }
}

#[test]
fn the_first_script_of_a_new_cluster_has_the_newest_behaviour() {
    for _ in 0..3 {
        let served = serve(None, 10);
        // Before cluster version 5, the budget is 500,000 steps.
        served.talk(b"EVAL \"for i = 1, 600000 do end return 7\" 0\r\n", ":7\r\n");
    }
}
