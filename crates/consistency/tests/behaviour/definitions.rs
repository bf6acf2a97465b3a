//! Checks the histories in `docs/definitions.md`.

use consistency::classification::check_all_transactions;
use consistency::history::{Recorded, parse_recorded};
use consistency::model::Register;
use consistency::verdict::{Consistency, Judgement};
use consistency::{Format, Limits, Value, check_all};

const PAGE: &str = include_str!("../../docs/definitions.md");

/// The function, key and value of each access in a step such as `A: r(x,0) w(x,1)`.
fn accesses(step: &str) -> impl Iterator<Item = [&str; 3]> {
    step.split(' ').skip(1).map(|text| [&text[..1], &text[2..3], &text[4..text.len() - 1]])
}

/// A step as a JSON line.
fn line(index: usize, step: &str, is_transaction: bool) -> String {
    let access = |[function, key, value]: [&str; 3]| {
        let value = value.replace('0', "null");
        match (function, is_transaction) {
            ("a", _) => format!(r#"["append","{key}",{value}]"#),
            (_, true) => format!(r#"["{function}","{key}",{value}]"#),
            ("r", false) => format!(r#""f":"read","key":"{key}","value":{value}"#),
            (_, false) => format!(r#""f":"write","key":"{key}","value":{value}"#),
        }
    };
    let mut fields = accesses(step).map(access).collect::<Vec<_>>().join(",");
    if is_transaction {
        fields = format!(r#""f":"txn","value":[{fields}]"#);
    }
    format!(r#"{{"client":"{}",{fields},"start":{index},"end":{index}}}"#, &step[..1])
}

fn holds(level: Consistency, steps: &[&str]) -> bool {
    let lines = (1..).zip(steps).map(|(index, step)| line(index, step, level.is_transactional()));
    let text = lines.collect::<Vec<_>>().join("\n");
    let register = Register::new(Value::Nil);
    let limits = Limits::default();
    let map = match parse_recorded(text.as_bytes(), Format::JsonLines) {
        Ok(Recorded::Operations(history)) => {
            check_all(&register, &history.operations(&register).unwrap(), &limits, &mut || true)
        }
        Ok(Recorded::Transactions(history)) => {
            check_all_transactions(&history, &limits, &mut || true)
        }
        other => panic!("{other:?}: {text}"),
    };
    match &map.row(level).unwrap().judgement {
        Judgement::Holds(_) => true,
        Judgement::Violated(_) => false,
        other => panic!("{level}: {other:?}"),
    }
}

/// Whether one of `others` reads a value that `step` writes.
fn is_read_by(step: &str, others: &[&str]) -> bool {
    accesses(step).filter(|it| it[0] != "r").any(|[_, key, value]| {
        let mut all = others.iter().flat_map(|other| accesses(other));
        all.any(|it| it[..2] == ["r", key] && it[2].contains(value))
    })
}

#[test]
fn each_model_has_a_minimal_violation() {
    let mut explained = Vec::new();
    for row in PAGE.lines().filter(|line| line.starts_with("| `") && line.contains("`A: ")) {
        let cells: Vec<_> = row.split('|').map(|cell| cell.split('`').nth(1)).collect();
        let model = |cell: usize| cells[cell].map(|name| Consistency::from_name(name).unwrap());
        let level = model(1).unwrap();
        let steps: Vec<&str> = cells[3].unwrap().split("; ").collect();

        assert!(!holds(level, &steps), "{row}");
        assert!(model(4).is_none_or(|other| holds(other, &steps)), "{row}");
        for index in 0..steps.len() {
            let mut rest = steps.clone();
            let removed = rest.remove(index);
            assert!(is_read_by(removed, &rest) || holds(level, &rest), "{removed} in {row}");
        }
        explained.push(level);
    }

    for level in Consistency::every().filter(|level| !level.name().starts_with("strong-")) {
        assert!(explained.contains(&level), "{level}");
    }
}
