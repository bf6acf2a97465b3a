//! Fuzzes clock decoding: a decoded clock re-encodes to the same bytes, and merging or receiving
//! from bytes equals decoding first. The first byte selects the clock type.
//!
//! `CLOCKS_TEST_KERNEL` selects a kernel other than the fastest: `baseline`, `SSE4.2` or `AVX2`.

#![no_main]

use std::fmt::Debug;

use clocks::delta::VectorDelta;
use clocks::kernel::Kernel;
use clocks::specialized::{BloomClock, MatrixClock};
use clocks::wire::{Acknowledgement, DeltaReceiver, Reader, Wire, WireActor};
use clocks::{Actor, ClockError, HlcStamp, Lamport, VectorClock, VersionVector};
use libfuzzer_sys::fuzz_target;

fn round_trip<T: Wire>(bytes: &[u8]) {
    if let Ok(value) = T::from_bytes(bytes) {
        assert_eq!(value.to_bytes(), bytes);
    }
}

/// Decodes either encoding of a dense clock, and checks that the other decoder rejects it.
fn decode_dense(bytes: &[u8]) -> Result<VectorClock, ClockError> {
    if !matches!(bytes, [0x81 | 0x82 | 0x84 | 0x88, 0, ..]) {
        assert!(VectorClock::from_packed(bytes).is_err());
        return VectorClock::from_bytes(bytes);
    }

    assert!(VectorClock::from_bytes(bytes).is_err());
    VectorClock::from_packed(bytes).inspect(|clock| assert_eq!(packed(clock), bytes))
}

fn packed(clock: &VectorClock) -> Vec<u8> {
    let mut bytes = Vec::new();
    clock.encode_packed(&mut bytes);
    bytes
}

/// The input is the receiver's slot, its clock, and the message.
fn merge_dense(mut input: Reader<'_>) -> Result<(), ClockError> {
    let slot = usize::from(input.u8()?);
    let own = VectorClock::decode(&mut input)?;
    let bytes = input.bytes(input.left())?;
    let remote = decode_dense(bytes);

    let [mut direct, mut expected] = [own.clone(), own.clone()];
    let result = remote.clone().and_then(|remote| expected.merge(&remote));
    assert_eq!(direct.merge_bytes(bytes), result);
    assert_eq!(VectorClock::from_packed(&packed(&direct)), Ok(expected));

    let [mut direct, mut expected] = [own.clone(), own];
    let result = remote.and_then(|remote| expected.receive(slot, &remote));
    assert_eq!(direct.receive_bytes(slot, bytes), result);
    assert_eq!(direct.as_slice(), expected.as_slice());
    Ok(())
}

/// The input is the receiver's ID, its vector, and the message.
fn merge_sparse<A: WireActor + Debug>(mut input: Reader<'_>) -> Result<(), ClockError> {
    let actor = A::decode_after(None, &mut input)?;
    let own = VersionVector::<A>::decode(&mut input)?;
    let bytes = input.bytes(input.left())?;
    let remote = VersionVector::from_bytes(bytes);

    let [mut direct, mut expected] = [own.clone(), own.clone()];
    assert_eq!(direct.merge_bytes(bytes), remote.clone().map(|remote| expected.merge(&remote)));
    assert_eq!(direct, expected);

    let [mut direct, mut expected] = [own.clone(), own];
    let result = remote.and_then(|remote| expected.receive(&actor, &remote));
    assert_eq!(direct.receive_bytes(&actor, bytes).map(|dot| dot.map(A::clone)), result);
    assert_eq!(direct, expected);
    Ok(())
}

fn select_kernel() {
    if let Ok(name) = std::env::var("CLOCKS_TEST_KERNEL") {
        let is_selected = Kernel::available().any(|it| it.to_string() == name && it.force());
        assert!(is_selected, "this processor has no kernel {name:?}");
    }
}

fuzz_target!(init: select_kernel(), |data: &[u8]| {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    match kind % 15 {
        0 => round_trip::<VectorClock>(bytes),
        1 => round_trip::<MatrixClock>(bytes),
        2 => round_trip::<BloomClock>(bytes),
        3 => round_trip::<HlcStamp>(bytes),
        4 => round_trip::<Lamport>(bytes),
        5 => round_trip::<VectorDelta>(bytes),
        6 => round_trip::<Acknowledgement>(bytes),
        7 => drop(decode_dense(bytes)),
        8 => drop(merge_dense(Reader::new(bytes))),
        9 => drop(merge_sparse::<u8>(Reader::new(bytes))),
        10 => drop(merge_sparse::<u64>(Reader::new(bytes))),
        11 => drop(merge_sparse::<[u8; 2]>(Reader::new(bytes))),
        12 => drop(merge_sparse::<String>(Reader::new(bytes))),
        13 => drop(merge_sparse::<Actor<String>>(Reader::new(bytes))),
        _ => {
            let mut receiver = DeltaReceiver::new(1, 32, 64);
            for frame in bytes.chunks(8) {
                let _ = receiver.decode(frame);
            }
        }
    }
});
