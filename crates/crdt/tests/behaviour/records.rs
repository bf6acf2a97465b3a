//! Stand-alone records, and the serialization of records in a map.

use std::collections::BTreeMap;

use crdt::{Counter, DeltaSet, Diff, Merge, MvRegister, OrMap, OrSet, TryMerge};

crdt::record! {
    /// `peer` and `other` cannot be map values, and share their names with variables of the macro.
    #[derive(Clone, Debug, Default, PartialEq)]
    struct Board {
        cards: OrMap<u8, Card>,
        peer: OrSet<u8, char>,
        other: BTreeMap<u8, (Counter<char>, DeltaSet<u8, char>)>,
    }

    struct Card {
        title: MvRegister<u8, char>,
        votes: Counter<char>,
    }
}

fn vote(cards: &mut OrMap<u8, Card>) -> OrMap<u8, Card> {
    cards.update(&'a', 7, |card| card.field(Card::votes, |votes| votes.add(2))).unwrap()
}

#[test]
fn diff_has_only_the_changed_fields() {
    let mut here = Board::default();
    here.peer.insert(&'a', 1).unwrap();
    here.other.entry(1).or_default().0.add(&'a', 1).unwrap();
    let mut there = Board::default();
    assert!(there.merge(&here));
    assert_eq!(here.diff(&there.summary()), None);

    let lost = Board { cards: vote(&mut here.cards), ..Board::default() };
    assert_eq!(here.diff(&there.summary()).as_ref(), Some(&lost));
    assert_eq!(there.try_merge(&lost), Ok(true));
    assert_eq!(here, there);
}

#[test]
fn rejected_merge_changes_no_field() {
    let (mut original, mut wiped) = (Board::default(), Board::default());
    vote(&mut original.cards);
    original.peer.insert(&'a', 1).unwrap();
    wiped.peer.insert(&'a', 2).unwrap();

    let before = wiped.clone();
    assert_eq!(wiped.try_merge(&original).unwrap_err().actor, 'a');
    assert_eq!(wiped, before);
}

#[test]
fn one_dot_in_two_fields_is_reported() {
    let mut wiped = OrMap::<u8, Card>::new();
    wiped.update(&'a', 7, |card| card.field(Card::title, |title| title.set(1))).unwrap();
    assert!(wiped.try_merge(&vote(&mut OrMap::new())).is_err());
}

#[cfg(feature = "serde")]
#[test]
fn appended_field_keeps_the_serialized_form() {
    crdt::record! {
        struct Later {
            heading: MvRegister<u8, char>,
            votes: Counter<char>,
            tags: DeltaSet<u8, char>,
        }
    }
    let form = r#"[[["a",[[1,1]]]],[[7,[null,[["a",1,{"Added":{"first":1,"total":2}}]]]]]]"#;
    assert_eq!(serde_json::to_string(&vote(&mut OrMap::new())).unwrap(), form);
    let mut later: OrMap<u8, Later> = serde_json::from_str(form).unwrap();
    assert_eq!(serde_json::to_string(&later).unwrap(), form);

    let error = |form: &str| serde_json::from_str::<OrMap<u8, Card>>(form).unwrap_err().to_string();
    later.update(&'a', 7, |card| card.field(Later::tags, |tags| tags.insert(1))).unwrap();
    assert!(error(&serde_json::to_string(&later).unwrap()).contains("more fields"));
    assert!(error("[[],[[7,[null]]]]").contains("no value"));
}
