//! Wire and serde encodings of rosters and matrix clocks.

use clocks::broadcast::Stability;
use clocks::specialized::MatrixClock;
use clocks::wire::{Wire, write_u64};
use clocks::{Actor, ClockError, Defect, Roster};
use quickcheck::{Arbitrary, Gen};

fn rosters() -> Vec<Roster<u64>> {
    let first = Roster::new(6, [3, 900, 7]).unwrap();
    let admitted = first.admit(8).unwrap();
    let mut stability = Stability::new(admitted.clone()).unwrap();
    stability.leave(&900, 0).unwrap();
    let retired = admitted.retire(&900, &stability.cut()).unwrap();
    vec![Roster::new(0, []).unwrap(), first, admitted, retired]
}

fn matrix() -> MatrixClock {
    let roster = Roster::new(6, ["a", "b", "c"]).unwrap();
    let [mut a, mut b] = ["a", "b"].map(|actor| MatrixClock::of(&roster, &actor).unwrap());
    for _ in 0..200 {
        b.receive(a.send().unwrap()).unwrap();
    }
    b
}

#[test]
fn roster_round_trips() {
    for roster in rosters() {
        assert_eq!(Roster::from_bytes(&roster.to_bytes()), Ok(roster));
    }
    let incarnations = [Actor::new("p".to_string(), 4), Actor::new("p".to_string(), 9)];
    let incarnations = Roster::new(1, incarnations).unwrap();
    assert_eq!(Roster::from_bytes(&incarnations.to_bytes()), Ok(incarnations));
}

#[test]
fn matrix_clock_round_trips() {
    let clock = matrix();
    let bytes = clock.to_bytes();
    assert_eq!(MatrixClock::from_bytes(&bytes), Ok(clock));
    // Slot, epoch, width; 200 and 200 in two bytes each, 0; two rows of lags.
    assert_eq!(bytes.len(), 3 + 5 + (1 + 2 + 1) + (2 + 2 + 1));
}

/// Any input that decodes must re-encode to the same bytes.
#[test]
fn decoding_is_canonical() {
    let mut decoded_count = 0;
    let valid: Vec<_> = rosters().iter().map(Wire::to_bytes).collect();
    for seed in 0..20_000 {
        let mut rng = Gen::from_size_and_seed(12, seed);
        let mut bytes = match seed % 4 {
            0 => Vec::arbitrary(&mut rng),
            1 => matrix().to_bytes(),
            _ => rng.choose(&valid).unwrap().clone(),
        };
        if let Some(&byte) = rng.choose(&[0, 1, 2, 5, 127, 128, 255])
            && !bytes.is_empty()
        {
            let index = usize::arbitrary(&mut rng) % bytes.len();
            bytes[index] = byte;
        }

        if let Ok(roster) = Roster::<u64>::from_bytes(&bytes) {
            decoded_count += 1;
            assert_eq!(roster.to_bytes(), bytes);
            assert!(roster.actors().is_sorted_by(|a, b| a < b));
        }
        if let Ok(clock) = MatrixClock::from_bytes(&bytes) {
            decoded_count += 1;
            assert_eq!(clock.to_bytes(), bytes);
            assert!(clock.rows().all(|row| row <= clock.clock()));
        }
    }
    assert!(decoded_count > 1000, "{decoded_count}");
}

#[test]
fn inconsistent_roster_is_rejected() {
    let assert_rejected = |bytes: &[u8], expected| match Roster::<u8>::from_bytes(bytes) {
        Err(ClockError::Malformed { defect, .. }) => assert_eq!(defect, expected, "{bytes:?}"),
        other => panic!("{bytes:?}: {other:?}"),
    };

    // Epoch, succession, count, actors as gaps.
    assert_rejected(&[0, 1, 0, 1, 5], Defect::NotCanonical);
    assert_rejected(&[1, 1, 1, 1, 5], Defect::NotCanonical);
    assert_rejected(&[0, 2, 5, 3, 1, 9], Defect::NotCanonical);
    assert_rejected(&[1, 2, 5, 3, 1, 5], Defect::NotCanonical);
    assert_rejected(&[1, 3, 1, 5], Defect::UnknownTag);
    assert_rejected(&[1, 0, 9, 5], Defect::TooMany);
    assert!(Roster::<u8>::from_bytes(&[1, 2, 5, 3, 1, 9]).is_ok());

    // Unlike integers, strings can be encoded out of order.
    let text = [1, 0, 2, 1, b'b', 1, b'a'];
    let error = Roster::<String>::from_bytes(&text);
    assert!(matches!(error, Err(ClockError::Malformed { defect: Defect::NotSorted, .. })));
}

#[test]
fn invalid_matrix_clock_is_rejected() {
    // The declared width exceeds the input, and is rejected before the rows are allocated.
    let mut bytes = vec![0, 1];
    write_u64(1000, &mut bytes);
    bytes.extend([0; 2000]);
    let result = MatrixClock::from_bytes(&bytes);
    assert!(matches!(result, Err(ClockError::Malformed { offset: 1003, defect: Defect::TooMany })));

    // A lag exceeds the counter in the local row.
    let result = MatrixClock::from_bytes(&[0, 1, 2, 4, 4, 5, 0]);
    assert!(matches!(result, Err(ClockError::Malformed { defect: Defect::TooLarge, .. })));
    assert!(MatrixClock::from_bytes(&[0, 1, 2, 4, 4, 4, 0]).is_ok());

    // The local slot is out of range.
    let result = MatrixClock::from_bytes(&[2, 1, 2, 4, 4, 4, 0]);
    assert!(matches!(result, Err(ClockError::Malformed { defect: Defect::NotCanonical, .. })));

    // The width is zero.
    assert!(MatrixClock::from_bytes(&[0, 1, 0]).is_err());
}

#[cfg(feature = "serde")]
#[test]
fn serde_enforces_constructor_invariants() {
    for roster in rosters() {
        let text = serde_json::to_string(&roster).unwrap();
        assert_eq!(serde_json::from_str::<Roster<u64>>(&text).unwrap(), roster);
    }

    let stamp = clocks::VectorClock::from_counters(&[3, 1]).unwrap();
    let message = clocks::broadcast::CausalMessage { from: 1, stamp, message: "m".to_string() };
    let text = serde_json::to_string(&message).unwrap();
    assert_eq!(
        serde_json::from_str::<clocks::broadcast::CausalMessage<String>>(&text).unwrap(),
        message
    );
    let text = serde_json::to_string(&matrix()).unwrap();
    assert_eq!(serde_json::from_str::<MatrixClock>(&text).unwrap(), matrix());

    let roster = |text: &str| serde_json::from_str::<Roster<u64>>(text);
    let first = r#"{"epoch":1,"succession":"First","actors":[3,7]}"#;
    assert_eq!(roster(first).unwrap().succession(), &clocks::Succession::First);
    for invalid in [
        r#"{"epoch":1,"succession":"First","actors":[7,3]}"#,
        r#"{"epoch":1,"succession":"First","actors":[3,3]}"#,
        r#"{"epoch":0,"succession":{"Admitted":{"slot":0}},"actors":[3]}"#,
        r#"{"epoch":1,"succession":{"Admitted":{"slot":1}},"actors":[3]}"#,
        r#"{"epoch":1,"succession":{"Retired":{"actor":3,"last":1}},"actors":[3]}"#,
    ] {
        assert!(roster(invalid).is_err(), "{invalid}");
    }

    let clock = |own: &str, other: &str| {
        let text = format!(
            r#"{{"slot":0,"own":{{"epoch":1,"counters":{own}}},"others":[{{"epoch":1,"counters":{other}}}]}}"#
        );
        serde_json::from_str::<MatrixClock>(&text)
    };
    assert!(clock("[4,4]", "[0,4]").is_ok());
    assert!(clock("[4,4]", "[0,5]").is_err(), "a row is ahead of the local row");
    assert!(clock("[4,4]", "[0]").is_err(), "a row is too narrow");
    assert!(clock("[4,4,4]", "[0,4,4]").is_err(), "a row is missing");

    let many: Vec<u32> = (0..=65_536).collect();
    let text = serde_json::to_string(&many).unwrap();
    let text = format!(r#"{{"epoch":1,"succession":"First","actors":{text}}}"#);
    assert!(roster(&text).is_err(), "too many actors");
}
