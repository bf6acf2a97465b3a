//! Tests of which commands count as the same.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use serde::Serialize;
use serde_json::json;

use super::*;

#[derive(Serialize)]
enum Command {
    Open,
    Close,
    Lock(Option<u8>),
    Unlock(Option<u8>),
    Move(u8, u8),
    Swap(u8, u8),
    Pay { from: u8, to: u8 },
    Tag { tags: HashSet<u8> },
}

#[derive(Serialize)]
struct Flat<T> {
    #[serde(flatten)]
    inner: T,
}

fn of<T: Serialize>(command: &T) -> u64 {
    fingerprint(command).unwrap()
}

#[test]
fn different_commands_have_different_fingerprints() {
    let unset = |name| BTreeMap::from([(name, None::<u8>)]);
    let fingerprints = [
        of(&Command::Open),
        of(&Command::Close),
        of(&Command::Lock(None)),
        of(&Command::Unlock(None)),
        of(&Command::Move(1, 2)),
        of(&Command::Move(2, 1)),
        of(&Command::Swap(1, 2)),
        of(&Command::Pay { from: 1, to: 2 }),
        of(&Command::Pay { from: 2, to: 1 }),
        of(&(1, 2)),
        of(&(2, 1)),
        of(&vec![3, 4]),
        of(&vec![4, 3]),
        of(&VecDeque::from([5, 6])),
        of(&VecDeque::from([6, 5])),
        of(&Box::<[u8]>::from([7, 8])),
        of(&Box::<[u8]>::from([8, 7])),
        of(&BTreeSet::from([1, 4])),
        of(&BTreeSet::from([2, 3])),
        of(&[BTreeSet::from([1]), BTreeSet::from([2, 3])]),
        of(&[BTreeSet::from([1, 2]), BTreeSet::from([3])]),
        of(&unset("a")),
        of(&unset("b")),
        of(&json!({ "a": [1, 2] })),
        of(&json!({ "a": [2, 1] })),
        of(&"a"),
        of(&"a\0"),
        of(&1),
        of(&-1),
        of(&1.0),
        of(&true),
        of(&()),
    ];
    assert_eq!(BTreeSet::from(fingerprints).len(), fingerprints.len());
}

#[test]
fn every_byte_of_string_counts() {
    let mut fingerprints = BTreeSet::new();
    for len in 1..=2 * MIXED_BYTES_MAX {
        for index in 0..len {
            let mut text = "a".repeat(len);
            text.replace_range(index..=index, "b");
            assert!(fingerprints.insert(of(&text)), "{text}");
        }
    }
}

#[test]
fn hash_order_is_ignored() {
    let tags = || Command::Tag { tags: (0..50).collect() };
    let map = || (0..50).map(|it| (it, vec![tags()])).collect::<HashMap<u8, _>>();
    assert_eq!(of(&map()), of(&map()));
    assert_eq!(of(&Flat { inner: tags() }), of(&Flat { inner: tags() }));
}

#[test]
fn hash_set_that_serializes_as_list_is_unordered() {
    #[derive(Clone, Serialize)]
    #[serde(into = "Vec<u8>")]
    struct Converted(HashSet<u8>);

    impl From<Converted> for Vec<u8> {
        fn from(set: Converted) -> Self {
            set.0.into_iter().collect()
        }
    }

    struct Borrowed(HashSet<u8>);

    impl Serialize for Borrowed {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.serialize_newtype_struct("Borrowed", &Vec::from_iter(&self.0))
        }
    }

    let set = || (0..50).collect();
    let value = || (Converted(set()), vec![Box::new(Converted(set()))], Borrowed(set()));
    assert_eq!(of(&value()), of(&value()));
}

#[test]
fn wrapped_list_keeps_its_order() {
    #[derive(Serialize)]
    #[serde(transparent)]
    struct Transparent(Vec<u8>);
    #[derive(Serialize)]
    struct Newtype(Vec<u8>);

    let list = || vec![1_u8, 2];
    let wrapped =
        [of(&Transparent(list())), of(&Newtype(list())), of(&Box::new(list())), of(&Some(list()))];
    assert_eq!(wrapped, [of(&list()); 4]);
    assert_ne!(of(&HashMap::from([(0, list())])), of(&HashMap::from([(0, vec![2, 1])])));
}

#[test]
fn new_optional_fields_and_reordering_are_ignored() {
    #[derive(Serialize)]
    enum Later {
        Pay {
            to: u8,
            note: Option<u8>,
            #[serde(skip_serializing_if = "Vec::is_empty")]
            tips: Vec<u8>,
            from: u8,
        },
    }
    #[derive(Serialize)]
    struct Options {
        note: Option<u8>,
    }
    #[derive(Serialize)]
    struct Empty {}

    let later = |note| of(&Later::Pay { to: 2, note, tips: Vec::new(), from: 1 });
    assert_eq!(later(None), of(&Command::Pay { from: 1, to: 2 }));
    assert_ne!(later(None), later(Some(0)));
    assert_eq!(of(&Flat { inner: Options { note: None } }), of(&Empty {}));
}

/// Key tables hold this number. Never regenerate it.
#[test]
fn fingerprint_is_stable() {
    let commands = [
        Command::Open,
        Command::Lock(None),
        Command::Move(1, 2),
        Command::Pay { from: 1, to: 2 },
        Command::Tag { tags: [1, 2].into() },
    ];
    let others = json!({ "nine bytes": [-2, 0.5, true, null] });
    assert_eq!(of(&(commands, others, transport::Bytes::from("a"))), 2_277_486_017_148_988_372);
    assert_eq!(of(&"a".repeat(64)), 6_786_922_304_549_148_493);
    assert_eq!(of(&"a".repeat(65)), 15_638_336_557_746_145_971);
}

/// Nodes of other releases compute this number, and logs hold it.
#[test]
fn digest_is_stable() {
    let state = (vec![Command::Pay { from: 1, to: 2 }, Command::Open], BTreeSet::from(["a"]));
    let (hash, shape) = digest(&state, None).unwrap();
    let hashes = (hash, of(&shape), reply_fingerprint(&state).unwrap());
    assert_eq!(
        (DIGEST_DEFINITION, hashes),
        (2, (13_795_832_234_634_377_887, 14_400_880_833_504_599_379, 12_672_978_445_567_613_624))
    );
}

#[test]
fn digest_ignores_blank_fields() {
    #[derive(Serialize)]
    struct Old {
        id: u8,
    }
    #[derive(Serialize)]
    struct New<T> {
        id: u8,
        added: T,
    }
    fn is_ignored<T: Serialize>(added: T) -> bool {
        let new = digest(&vec![New { id: 1, added }], None).unwrap();
        new.0 == digest(&vec![Old { id: 1 }], None).unwrap().0
    }

    assert!(is_ignored(0) && is_ignored(0.0) && is_ignored(false) && is_ignored(String::new()));
    assert!(is_ignored(Vec::<u8>::new()) && is_ignored(HashMap::<u8, u8>::new()));
    assert!(is_ignored(HashSet::<u8>::new()) && is_ignored(Old { id: 0 }));
    assert!(!is_ignored(1) && !is_ignored(Some(0)) && !is_ignored(vec![0]));
}
