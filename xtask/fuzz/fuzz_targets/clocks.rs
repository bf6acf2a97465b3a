//! Fuzzes clock decoding: a decoded clock re-encodes to the same bytes. The first byte selects the
//! clock type.

#![no_main]

use clocks::delta::VectorDelta;
use clocks::specialized::{BloomClock, MatrixClock};
use clocks::wire::{Acknowledgement, DeltaReceiver, Wire};
use clocks::{HlcStamp, Lamport, VectorClock};
use libfuzzer_sys::fuzz_target;

fn round_trip<T: Wire>(bytes: &[u8]) {
    if let Ok(value) = T::from_bytes(bytes) {
        assert_eq!(value.to_bytes(), bytes);
    }
}

fuzz_target!(|data: &[u8]| {
    let Some((kind, bytes)) = data.split_first() else {
        return;
    };
    match kind % 8 {
        0 => round_trip::<VectorClock>(bytes),
        1 => round_trip::<MatrixClock>(bytes),
        2 => round_trip::<BloomClock>(bytes),
        3 => round_trip::<HlcStamp>(bytes),
        4 => round_trip::<Lamport>(bytes),
        5 => round_trip::<VectorDelta>(bytes),
        6 => round_trip::<Acknowledgement>(bytes),
        _ => {
            let mut receiver = DeltaReceiver::new(1, 32, 64);
            for frame in bytes.chunks(8) {
                let _ = receiver.decode(frame);
            }
        }
    }
});
