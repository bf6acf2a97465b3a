//! Checks the histories in `docs/definitions.md`.

use consistency::classification::check_all_transactions;
use consistency::history::{Recorded, RecordedReader};
use consistency::model::Register;
use consistency::verdict::{Consistency, Judgement};
use consistency::{Format, Limits, check_all};

const PAGE: &str = include_str!("../../docs/definitions.md");

/// The function, key and value of each access in a step such as `A: r(x,0) w(x,1)`.
fn accesses(step: &str) -> impl Iterator<Item = [&str; 3]> {
    step.split(' ').skip(1).map(|text| [&text[..1], &text[2..3], &text[4..text.len() - 1]])
}

fn holds(level: Consistency, steps: &[&str]) -> bool {
    let text = steps.join("; ");
    let mut reader = RecordedReader::new(Format::Textbook).for_level(level);
    reader.feed(text.as_bytes()).unwrap();

    let initial = Format::Textbook.initial_value().unwrap();
    let limits = Limits::default();
    let map = match reader.finish() {
        Ok(Recorded::Operations(history)) => {
            let register = Register::new(initial);
            check_all(&register, &history.operations(&register).unwrap(), &limits, &mut || true)
        }
        Ok(Recorded::Transactions(history)) => {
            check_all_transactions(&history.with_initial(initial).unwrap(), &limits, &mut || true)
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

/// The first code span of each cell, for the table rows with a history in this column.
fn rows(history_column: usize) -> impl Iterator<Item = Vec<Option<&'static str>>> {
    let cells = |row: &'static str| row.split('|').map(|cell| cell.split('`').nth(1)).collect();
    let rows = PAGE.lines().filter(|line| line.starts_with("| `")).map(cells);
    rows.filter(move |cells: &Vec<Option<&str>>| {
        cells.get(history_column).copied().flatten().is_some_and(|it| it.starts_with("A: "))
    })
}

#[test]
fn examples_separate_the_session_guarantees() {
    assert_eq!(rows(1).count(), 2);
    for cells in rows(1) {
        let model = |cell: usize| Consistency::from_name(cells[cell].unwrap()).unwrap();
        let steps = [cells[1].unwrap()];
        assert!(holds(model(2), &steps) && !holds(model(3), &steps), "{cells:?}");
        assert!(!holds(Consistency::Pram, &steps), "{cells:?}");
    }
}

#[test]
fn each_model_has_a_minimal_violation() {
    let mut explained = Vec::new();
    for cells in rows(3) {
        let row = format!("{cells:?}");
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
