//! The nesting depth limit of expressions.

use quorum::{EXPRESSION_DEPTH_MAX, Expression, ExpressionError};

type Parsed = Expression<String>;

fn parse(text: &str) -> Result<Parsed, ExpressionError> {
    text.parse()
}

#[test]
fn deep_nesting_is_rejected_without_stack_overflow() {
    // Redundant parentheses count towards the limit too.
    let nested = |depth: usize| format!("{}a{}", "(".repeat(depth), ")".repeat(depth));
    assert_eq!(parse(&nested(EXPRESSION_DEPTH_MAX)).unwrap().to_string(), "a");
    let error = parse(&nested(EXPRESSION_DEPTH_MAX + 1)).unwrap_err();
    assert!(matches!(error, ExpressionError::TooDeep { .. }));
    let error = parse(&"(".repeat(1_000_000)).unwrap_err();
    assert!(matches!(error, ExpressionError::TooDeep { .. }));

    // Nested gates, both constructed and parsed.
    let mut deep = Expression::node(0_u32);
    let mut depth = 0;
    let error = loop {
        let parts = [Expression::node(1), deep.clone()];
        let next = match depth % 2 {
            0 => Expression::any(parts),
            _ => Expression::all(parts),
        };
        match next {
            Ok(next) => deep = next,
            Err(error) => break error,
        }
        depth += 1;
    };
    assert_eq!(depth, EXPRESSION_DEPTH_MAX);
    let depth = depth + 1;
    assert_eq!(error, ExpressionError::TooDeep { depth });

    let text = deep.to_string();
    assert_eq!(parse(&text).unwrap(), deep.map(u32::to_string));
    assert_eq!(deep.dual().dual(), deep);
    assert!(deep.is_quorum(|_| true) && deep.size_min().is_ok());
}
