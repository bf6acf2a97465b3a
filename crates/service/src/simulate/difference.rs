//! Structural diff of two values, based on their pretty `Debug` output.
//!
//! Each line becomes a path of field names and keys, with its value. The paths are compared as
//! multisets first, so the order of a `HashMap` does not hide the real difference.

use std::collections::HashMap;
use std::fmt::Debug;

pub(super) fn describe(one: &impl Debug, other: &impl Debug) -> String {
    let (one, other) = (leaves(&format!("{one:#?}")), leaves(&format!("{other:#?}")));
    let (only_one, only_other) = (surplus(&one, &other), surplus(&other, &one));
    if let Some((_, cause)) = one.iter().chain(&other).find(|it| it.0 == "cannot_be_decoded") {
        return format!("the state cannot be encoded and decoded: {cause}");
    }

    let Some((path, _)) = only_one.first().or(only_other.first()) else {
        return match one.iter().zip(&other).find(|(one, other)| one != other) {
            Some(((path, _), _)) => format!("first difference: the order of `{path}`"),
            None => "the difference does not show in `Debug`".to_owned(),
        };
    };

    let value = |leaves: &[&Leaf]| {
        let leaf = leaves.iter().find(|(other, _)| other == path);
        leaf.map_or("nothing".to_owned(), |(_, value)| value.chars().take(200).collect())
    };
    format!("first difference: `{path}` is {}, against {}", value(&only_one), value(&only_other))
}

/// A path and a value.
type Leaf = (String, String);

fn leaves(text: &str) -> Vec<Leaf> {
    let (mut leaves, mut names) = (Vec::new(), Vec::new());
    for line in text.lines() {
        let content = line.trim_start().trim_end_matches(',');
        if content.starts_with(['}', ']', ')']) {
            names.pop();
            continue;
        }
        let (name, value) = content.split_once(": ").unwrap_or(("", content));
        names.push(name);
        if !value.ends_with(['{', '[', '(']) {
            let path: Vec<&str> = names.iter().copied().filter(|name| !name.is_empty()).collect();
            leaves.push((path.join("."), value.to_owned()));
            names.pop();
        }
    }
    leaves
}

/// The multiset difference: the leaves of `one` that have no match in `other`.
fn surplus<'a>(one: &'a [Leaf], other: &[Leaf]) -> Vec<&'a Leaf> {
    let mut unmatched: HashMap<&Leaf, usize> = HashMap::new();
    other.iter().for_each(|leaf| *unmatched.entry(leaf).or_default() += 1);
    let mut take_match = |leaf: &Leaf| {
        let count = unmatched.get_mut(leaf).filter(|count| **count > 0);
        count.map(|count| *count -= 1).is_some()
    };
    one.iter().filter(|leaf| !take_match(leaf)).collect()
}
