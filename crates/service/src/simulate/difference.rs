//! Structural diff of two values, based on their pretty `Debug` output.
//!
//! Each line becomes a path of field names and keys, with its value. The paths are compared as
//! multisets first, so the order of a `HashMap` does not hide the real difference.

use std::collections::HashMap;
use std::fmt::Debug;

pub(super) fn describe(left: &impl Debug, right: &impl Debug) -> String {
    let (left, right) = (leaves(&format!("{left:#?}")), leaves(&format!("{right:#?}")));
    let (only_left, only_right) = (surplus(&left, &right), surplus(&right, &left));
    if let Some((_, cause)) = left.iter().chain(&right).find(|it| it.0 == "cannot_be_decoded") {
        return format!("the state cannot be encoded and decoded: {cause}");
    }

    let Some((path, _)) = only_left.first().or(only_right.first()) else {
        return match left.iter().zip(&right).find(|(left, right)| left != right) {
            Some(((path, _), _)) => format!("first difference: the order of `{path}`"),
            None => "the difference does not show in `Debug`".to_owned(),
        };
    };

    let value = |leaves: &[&Leaf]| {
        let leaf = leaves.iter().find(|(leaf_path, _)| leaf_path == path);
        leaf.map_or("nothing".to_owned(), |(_, value)| value.chars().take(200).collect())
    };
    format!("first difference: `{path}` is {}, against {}", value(&only_left), value(&only_right))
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

/// The multiset difference: the leaves of `left` that have no match in `right`.
fn surplus<'a>(left: &'a [Leaf], right: &[Leaf]) -> Vec<&'a Leaf> {
    let mut unmatched: HashMap<&Leaf, usize> = HashMap::new();
    right.iter().for_each(|leaf| *unmatched.entry(leaf).or_default() += 1);
    let mut take_match = |leaf: &Leaf| {
        let count = unmatched.get_mut(leaf).filter(|count| **count > 0);
        count.map(|count| *count -= 1).is_some()
    };
    left.iter().filter(|leaf| !take_match(leaf)).collect()
}
