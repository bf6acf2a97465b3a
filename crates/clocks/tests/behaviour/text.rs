//! Text formats: printed clocks parse back, and parse errors report the byte offset.

use std::fmt::{Debug, Display};
use std::str::FromStr;

use clocks::delta::Span;
use clocks::dots::{DotContext, DotSet, DottedVersionVector, DvvSet};
use clocks::itc::{DEPTH_MAX, Events, Stamp};
use clocks::{
    Actor, ArrayClock, Causality, ClockError, Defect, Dot, HlcStamp, Lamport, LamportStamp,
    NamedClock, Roster, VectorClock, VersionVector,
};
use quickcheck::{Arbitrary, Gen};

fn assert_round_trip<T: Display + FromStr<Err = ClockError> + PartialEq + Debug>(value: T) {
    assert_eq!(value.to_string().parse(), Ok(value));
}

#[test]
fn clocks_and_dots_round_trip() {
    let names = ["alice", "10.0.0.1:2379", "a b", "", "ü#1", "{x}", "[y]"];
    for seed in 0..300 {
        let mut g = Gen::from_size_and_seed(12, seed);
        let counters = Vec::<u64>::arbitrary(&mut g);
        assert_round_trip(VectorClock::from_counters(&counters).unwrap());
        assert_round_trip(ArrayClock::from_counters([u64::arbitrary(&mut g); 3]));
        assert_round_trip(HlcStamp::from_u64(u64::arbitrary(&mut g)));
        assert_round_trip(Lamport::from_time(u64::arbitrary(&mut g)));

        let pairs = names.map(|name| (name.to_owned(), u64::arbitrary(&mut g) % 3));
        assert_round_trip(VersionVector::from_pairs(pairs).unwrap());
        let number = u64::arbitrary(&mut g).max(1);
        let name = Actor::new((*g.choose(&names).unwrap()).to_owned(), number);
        assert_round_trip(name.clone());
        assert_round_trip(Dot::new(name, number).unwrap());
    }

    assert_round_trip(VectorClock::default());
    assert_round_trip(ArrayClock::<0>::new());
    assert_round_trip(VersionVector::<u64>::new());
    for order in [Causality::Equal, Causality::Before, Causality::After, Causality::Concurrent] {
        assert_round_trip(order);
    }
}

#[test]
fn sets_rosters_and_dotted_vectors_round_trip() {
    let names = ["alice", "10.0.0.1:2379", "a b", "", "ü#1", "{x}", "a-b"];
    for seed in 0..300 {
        let mut g = Gen::from_size_and_seed(12, seed);
        let mut name = || (*g.choose(&names).unwrap()).to_owned();
        let actors = [name(), name(), name()];
        let spans = actors.clone().map(|actor| {
            let after = u64::arbitrary(&mut g) % 6;
            Span::new(actor, after, after + 1 + u64::arbitrary(&mut g) % 3).unwrap()
        });
        assert_round_trip(spans[0].clone());
        let set = DotSet::from_spans(spans).unwrap();
        let mut context = DotContext::new();
        context.apply(&set).unwrap();
        assert_round_trip(set);
        assert_round_trip(context);

        let pairs = names.map(|name| (name.to_owned(), u64::arbitrary(&mut g) % 3));
        let past = VersionVector::from_pairs(pairs).unwrap();
        let dot = Dot::new(actors[0].clone(), 3).unwrap();
        assert_round_trip(DottedVersionVector::new(dot, past.clone()).unwrap());
        let epoch = u64::arbitrary(&mut g);
        assert_round_trip(NamedClock::new(epoch, past));
        assert_round_trip(LamportStamp::new(epoch, actors[1].clone()));
        let members = usize::arbitrary(&mut g) % (names.len() + 1);
        assert_round_trip(
            Roster::new(epoch, names[..members].iter().map(ToString::to_string)).unwrap(),
        );
    }
    assert_round_trip(DotSet::<u64>::new());
    assert_round_trip(Roster::new(1, [String::new()]).unwrap());
}

// riak_kv #446: clients in other languages must be able to return a context.
#[test]
fn read_contexts_round_trip_with_large_incarnations() {
    let mut set = DvvSet::new();
    assert_round_trip(set.context());
    for name in ["paris", "", "a, b", "a:1,b", "\"quoted\"", " ü#1\n"] {
        for incarnation in [0, (1 << 53) + 1, u64::MAX] {
            let context = set.context().to_string().parse().unwrap();
            set.update(&context, &Actor::new(name.to_owned(), incarnation), ()).unwrap();
            assert_eq!(set.len(), 1, "a false sibling");
            assert_round_trip(set.context());
        }
    }
}

#[test]
fn interval_tree_clocks_round_trip() {
    for seed in 0..100 {
        let mut g = Gen::from_size_and_seed(12, seed);
        let mut stamps = vec![Stamp::seed()];
        for _ in 0..20 {
            let actor_index = usize::arbitrary(&mut g) % stamps.len();
            match u8::arbitrary(&mut g) % 3 {
                0 => {
                    let other = stamps[actor_index].fork().unwrap();
                    stamps.push(other);
                }
                1 => stamps[actor_index].event().unwrap(),
                _ => {
                    let message = stamps[0].peek().clone();
                    stamps[actor_index].receive(&message).unwrap();
                }
            }
        }

        for stamp in stamps {
            assert_round_trip(stamp.peek().clone());
            assert_round_trip(stamp);
        }
    }
}

#[test]
fn malformed_tree_reports_offset() {
    let malformed = |offset, defect| Err(ClockError::Malformed { offset, defect });
    let events = |text: &str| text.parse::<Events>();
    assert_eq!(events("(1, 2"), malformed(5, Defect::Ended));
    assert_eq!(events("(1 2)"), malformed(3, Defect::NotPrinted));
    assert_eq!(events("(1, 2, 3)"), malformed(5, Defect::NotPrinted));
    assert_eq!(events("(1, 2) 3"), malformed(7, Defect::Surplus));
    assert_eq!(events("(, 2)"), malformed(1, Defect::NotPrinted));
    let depth = usize::from(DEPTH_MAX);
    assert_eq!(events(&"(".repeat(depth + 9)), malformed(depth, Defect::TooDeep));

    let stamp = |text: &str| text.parse::<Stamp>().err();
    let not_allowed = |offset| {
        let defect = Defect::NotAllowed;
        ClockError::Malformed { offset, defect }
    };
    assert_eq!(stamp("(2, 0): 1"), Some(not_allowed(1)));
    assert_eq!(stamp("0: 1"), Some(not_allowed(0)));
}

#[test]
fn malformed_text_reports_offset() {
    let malformed = |offset, defect| Some(ClockError::Malformed { offset, defect });
    let vector = |text: &str| text.parse::<VersionVector<u8>>().err();
    assert_eq!(vector("1:2"), malformed(0, Defect::NotPrinted));
    assert_eq!(vector(" {1:2"), malformed(5, Defect::Ended));
    assert_eq!(vector("{1:2, 3}"), malformed(6, Defect::NotPrinted));
    assert_eq!(vector("{1:2, 300:1}"), malformed(6, Defect::NotPrinted));
    assert_eq!(vector("{1:2, 1:+3}"), malformed(8, Defect::NotPrinted));
    assert_eq!(vector("{1:2, 1:3}"), Some(ClockError::DuplicateActor { index: 1 }));

    let clock = |text: &str| text.parse::<VectorClock>().err();
    assert_eq!(clock("[1, , 2]"), malformed(4, Defect::NotPrinted));
    assert_eq!(clock("[1,  18446744073709551616]"), malformed(5, Defect::TooLarge));
    assert_eq!(clock("[ 1, 2 ] "), None);

    let stamp = |text: &str| text.parse::<HlcStamp>().err();
    assert_eq!(stamp("1020"), malformed(0, Defect::NotPrinted));
    assert_eq!(stamp("281474976710656+0"), malformed(0, Defect::TooLarge));

    let span = |text: &str| text.parse::<Span<u8>>().err();
    assert_eq!(span("1:0-3"), malformed(2, Defect::ZeroCounter));
    assert_eq!(span("1:3-2"), malformed(4, Defect::NotPrinted));

    let roster = |text: &str| text.parse::<Roster<u8>>().err();
    assert_eq!(roster("4: 1, 2"), malformed(0, Defect::NotPrinted));
    assert_eq!(roster("epoch 4: 1, x"), malformed(12, Defect::NotPrinted));
}

fn vector(pairs: &[(&str, u64)]) -> VersionVector<String> {
    VersionVector::from_pairs(pairs.iter().map(|&(name, counter)| (name.to_owned(), counter)))
        .unwrap()
}

fn roster(names: &[&str]) -> Roster<String> {
    Roster::new(4, names.iter().map(ToString::to_string)).unwrap()
}

/// <https://github.com/syncany/syncany/issues/123>
#[test]
fn comma_after_counter_ends_entry() {
    for gap in ["", " ", "\t", "\n", "\r\n  ", "\u{a0}"] {
        let expected = vector(&[("alice", 3), ("bob", 1)]);
        assert_eq!(format!("{{alice:3,{gap}bob:1}}").parse(), Ok(expected.clone()));
        assert_eq!(format!("{{alice :{gap}3{gap},bob: 1}}").parse(), Ok(expected));
        assert_eq!(format!("[1,{gap}0,4]").parse(), VectorClock::from_counters(&[1, 0, 4]));
        let set: DotSet<String> = format!("{{a:1-3,{gap}b:2-2}}").parse().unwrap();
        assert_eq!(set.to_string(), "{a:1-3, b:2-2}");
        let write: DottedVersionVector<String> = format!("(a:4,{gap}{{a:2,b:1}})").parse().unwrap();
        assert_eq!(write.to_string(), "(a:4, {a:2, b:1})");
        assert_eq!(format!("epoch 4: h:1,{gap}h:2").parse(), Ok(roster(&["h:1", "h:2"])));
    }
}

#[test]
fn missing_comma_is_rejected() {
    let missing = |offset| Some(ClockError::Malformed { offset, defect: Defect::MissingComma });
    for gap in [";", "; ", " ", "\t", "\n", "\u{a0}"] {
        assert_eq!(format!("{{a:3{gap}b:1}}").parse::<VersionVector<String>>().err(), missing(4));
        assert_eq!(format!("{{a:1-3{gap}b:1-1}}").parse::<DotSet<String>>().err(), missing(6));
        assert_eq!(format!("epoch 4: h:1{gap}h:2").parse::<Roster<String>>().err(), missing(12));
    }
    assert_eq!("a:3,b:1".parse::<Dot<String>>().err(), missing(3));
    assert_eq!(r#"{"a":3 "b":1}"#.parse::<VersionVector<String>>().ok(), None);
    assert_eq!("{a, b:1}".parse::<VersionVector<String>>().ok(), None);
    assert_eq!("epoch 4: h:1,".parse::<Roster<String>>().ok(), None);
}

/// <https://github.com/DistributedClocks/shiviz/issues/70>
#[test]
fn quoted_names_are_unescaped() {
    let expected = vector(&[("alice", 3), ("bob", 1)]);
    for text in [r#"{"alice":3, "bob":1}"#, r#"{"bob" : 1,"alice":3}"#, "{'alice': 3, bob: 1}"] {
        assert_eq!(text.parse(), Ok(expected.clone()), "{text}");
    }
    let text = r#"{"a:1, b":2,"\u00fc\ud83d\ude00\/\"\n":1}"#;
    assert_eq!(text.parse(), Ok(vector(&[("a:1, b", 2), ("ü😀/\"\n", 1)])));
    assert_eq!(r#"epoch 4: "a","b, c" ,d"#.parse(), Ok(roster(&["a", "b, c", "d"])));
    assert_eq!(r#"{"7":1}"#.parse(), VersionVector::from_pairs([(7_u8, 1)]));

    for name in [r#""a" "b""#, r#""\x""#, r#""\ud83d""#, r#""\u12""#, r#"\"a\""#] {
        let rejected = ClockError::Malformed { offset: 1, defect: Defect::BadQuotes };
        assert_eq!(format!("{{{name}:1}}").parse::<VersionVector<String>>(), Err(rejected));
    }
}

#[test]
fn unquoted_names_from_earlier_releases_parse() {
    let names = [
        "thread[x,5,main]",
        "10.0.0.1:2379",
        "a,b",
        "a,",
        "a;b",
        "a b",
        "",
        "o'b",
        "a:1-2,b",
        "\"a",
    ];
    for name in names {
        assert_eq!(format!("{{{name}:3, z:1}}").parse(), Ok(vector(&[(name, 3), ("z", 1)])));
        assert_eq!(format!("epoch 4: {name}, z").parse(), Ok(roster(&[name, "z"])));
    }

    assert_eq!("a, b:3".parse(), Ok(Dot::new("a, b".to_owned(), 3).unwrap()));
    let write: DottedVersionVector<String> = "(a, b:3, {})".parse().unwrap();
    assert_eq!(write.to_string(), r#"("a, b":3, {})"#);
    assert_eq!("7@h:1 x".parse(), Ok(LamportStamp::new(7, "h:1 x".to_owned())));
    let bare = vector(&[("10.0.0.1:2379", 3), ("thread[x,5,main]", 10)]);
    assert_eq!(bare.to_string(), "{10.0.0.1:2379:3, thread[x,5,main]:10}");
    assert_eq!(roster(&["a,b"]).to_string(), r#"epoch 4: "a,b""#);
}

#[test]
fn arbitrary_names_round_trip() {
    let pieces = [
        "a", "1", ":", ":2", "-3", ",", ", ", " ", ";", "\"", "'", "\\", "\n", "\u{1}", "\u{a0}",
        "{", "}", "#", "@",
    ];
    for seed in 0..3_000 {
        let mut g = Gen::from_size_and_seed(12, seed);
        let mut name = || -> String {
            (0..u8::arbitrary(&mut g) % 6).map(|_| *g.choose(&pieces).unwrap()).collect()
        };
        let (one, other) = (name(), name());
        if one == other {
            continue;
        }

        let past = vector(&[(&one, 1), (&other, 2)]);
        assert_round_trip(past.clone());
        assert_round_trip(roster(&[&one, &other]));
        assert_round_trip(
            DottedVersionVector::new(Dot::new(one.clone(), 3).unwrap(), past).unwrap(),
        );
        assert_round_trip(LamportStamp::new(7, one.clone()));
        let actors = [one.clone(), other.clone()].map(|id| (Actor::new(id, 2), 1));
        assert_round_trip(VersionVector::from_pairs(actors).unwrap());
        let spans = [one, other].map(|name| Span::new(name, 1, 3).unwrap());
        assert_round_trip(DotSet::from_spans(spans).unwrap());
    }
}

#[test]
fn parse_clock_uses_roster_epoch() {
    let roster = roster(&["a", "b"]);
    let mut clock = roster.clock();
    clock.tick(0).unwrap();
    assert_eq!(clock.to_string(), "epoch 4: [1, 0]");
    assert_eq!(format!("{clock:#}"), "epoch 4: [1, 0]");
    assert_eq!(clock.to_string().parse(), Ok(clock.clone()));
    for text in ["[1, 0]", "epoch 4: [1, 0]", "[1]", "[1, 0, 0]"] {
        assert_eq!(roster.parse_clock(text), Ok(clock.clone()));
        assert_eq!(roster.parse_clock(text).unwrap().slots(), 2);
    }

    let mismatch = ClockError::EpochMismatch { own: 4, other: 0 };
    assert_eq!(roster.parse_clock("epoch 0: [1, 0]"), Err(mismatch));
    assert_eq!(roster.parse_clock("[0, 0, 1]"), Err(ClockError::UnknownSlot { slot: 2, slots: 2 }));
}

/// <https://github.com/cachapa/sql_crdt/issues/2>
#[test]
fn fixed_width_hlc_text_sorts_correctly() {
    let times = [0, 9, 10, 1_700_000_000_000, 10_u64.pow(14) - 1, HlcStamp::PHYSICAL_MS_MAX];
    let counts = [0, 2, 10, 9_999, u16::MAX];
    let stamps = times.map(|ms| counts.map(|count| HlcStamp::new(ms, count).unwrap())).concat();
    let texts: Vec<String> = stamps.iter().map(|stamp| format!("{stamp:#}")).collect();
    assert!(stamps.is_sorted() && texts.is_sorted(), "{texts:?}");
    for (stamp, text) in stamps.into_iter().zip(texts) {
        assert_eq!((text.len(), text.parse()), (21, Ok(stamp)));
    }
}
