//! Mutation fuzzing of plan files: each one parses, or is rejected with a position.

use planner::Plan;
use testkit::Random;

const SEEDS: [&str; 5] = [
    include_str!("../../../concord/examples/plans/three-zones.toml"),
    include_str!("../../../concord/examples/plans/dynamo.toml"),
    include_str!("../../../concord/examples/plans/grid.toml"),
    "[nodes]\na = {}\nb = {}\nc = {}\n[staleness.each]\nmixture = [{ weight = 0.5, exponential = { mean_ms = 2 } }, \
     { weight = 0.5, pareto = { minimum_ms = 1, exponent = 2 }, plus_ms = 3 }]\n[[candidate]]\nname = \"x\"\n\
     reads = \"choose(2, a, b*c, a + b)\"\nwrites = \"a*b*c\"\n[[candidate]]\nname = \"wall\"\n\
     construction = \"crumbling-wall\"\nrows = [[\"a\"], [\"b\", \"c\"]]\n[[candidate]]\nname = \"chain\"\n\
     protocol = \"chain\"\norder = [\"c\", \"a\", \"b\"]\n",
    "[nodes]\na = {}\nb = {}\nc = {}\nd = {}\n[servers]\ncount = 9\nranges = 100\ndown = 2\n[[candidate]]\n\
     name = \"roles\"\nprotocol = \"lease\"\nlearners = [\"d\"]\nwitnesses = [\"c\"]\n[[candidate]]\nname = \"topic\"\n\
     min_insync_replicas = 2\n[[candidate]]\nname = \"arbiter\"\nprotocol = \"leader\"\n\
     reads = \"majority(a, b, c)\"\nwrites = \"a*b\"\n",
];

/// Fragments to insert at a random position.
const PIECES: [&str; 28] = [
    "nan",
    "-inf",
    "1e999",
    "-1",
    "0",
    "1.5",
    "99999999999999999999",
    "true",
    "\"",
    "'",
    "\"\"\"",
    "{}",
    "[]",
    "{",
    "[",
    "]",
    "=",
    ",",
    "\n",
    "#",
    "é",
    "\u{0}",
    "*",
    "+",
    "choose(0, a)",
    "(((",
    "a",
    "0x7fffffffffffffff",
];

/// Deletes, replaces, duplicates or reverses a few short spans.
fn mutated(text: &str, random: &mut Random) -> String {
    let mut text: Vec<char> = text.chars().collect();
    for _ in 0..=random.index(4) {
        let at = random.index(text.len() + 1);
        let to = (at + 1 + random.index(12)).min(text.len());
        let piece: Vec<char> = match random.index(5) {
            0 => Vec::new(),
            1 => PIECES[random.index(PIECES.len())].chars().collect(),
            2 => text[at..to].repeat(2),
            3 => text[at..to].iter().rev().copied().collect(),
            _ => {
                let from = random.index(text.len() + 1);
                text[from..(from + 20).min(text.len())].to_vec()
            }
        };
        text.splice(at..to, piece);
    }
    text.into_iter().collect()
}

#[test]
fn mutated_files_parse_or_report_error_position() {
    let mut random = Random::new(0x9e37_79b9_7f4a_7c15);
    let (mut plans, mut rejected) = (0, 0);
    for round in 0..2_000 {
        let text = mutated(SEEDS[round % SEEDS.len()], &mut random);
        match Plan::read("p.toml", &text) {
            Ok(_) => plans += 1,
            Err(error) => {
                let error = error.to_string();
                assert!(error.starts_with("p.toml: "), "{error}\n{text}");
                let lines = error.lines().count();
                assert!(lines == 1 || lines == 3, "{error}\n{text}");
                rejected += 1;
            }
        }
    }

    // Both outcomes must be well covered.
    assert!(plans > 40 && rejected > 1_000, "{plans} {rejected}");
}

#[test]
fn oversized_input_is_rejected_with_short_message() {
    let deep = format!("x = {}", "[".repeat(100_000));
    let long = format!("[nodes]\n{} = 1\n", "a".repeat(100_000));
    let many: String = (0..1_025).map(|node| format!("n{node} = {{}}\n")).collect();
    let many = format!("[nodes]\n{many}");
    let parentheses = format!(
        "[nodes]\na = {{}}\n[[candidate]]\nname = \"x\"\nreads = \"{}a\"\n",
        "(".repeat(50_000)
    );
    for text in [deep, long, many, parentheses] {
        let error = Plan::read("p.toml", &text).expect_err("the input is too large");
        assert!(error.to_string().len() < 1_000, "{}", error.to_string().len());
    }
}
