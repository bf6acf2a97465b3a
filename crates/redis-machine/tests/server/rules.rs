//! Commands that need a cluster version.

use super::serve;

#[test]
fn a_command_of_the_newest_rules_is_executed_from_the_first_moment_on() {
    for _ in 0..3 {
        let served = serve(None, 10);
        served.talk(b"XADD s 1-1 field value\r\nXLEN s\r\n", "$3\r\n1-1\r\n:1\r\n");
    }
}
