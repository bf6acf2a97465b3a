//! Conversion of the protocols' own invariant violations.

use std::fmt::Display;

use simulator::Violation;

/// Creates a violation of `rule`. The protocols prefix their messages with the rule's name, which
/// is stripped here because a report prints the rule before the detail.
pub fn of_rule(rule: &str, message: &impl Display) -> Violation {
    let message = message.to_string();
    let prefix = format!("{}: ", rule.replace('-', " "));
    Violation::new(rule, message.strip_prefix(&prefix).unwrap_or(&message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_rule_strips_rule_prefix() {
        assert_eq!(of_rule("log-matching", &"log matching: a: b").detail, "a: b");
        assert_eq!(of_rule("log-matching", &"entry 3: differs").detail, "entry 3: differs");
    }
}
