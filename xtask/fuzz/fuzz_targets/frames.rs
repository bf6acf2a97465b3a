//! Fuzzes message framing: a decoded message round-trips through the encoder.

#![no_main]

use libfuzzer_sys::fuzz_target;
use transport::codec::{Bincode, Framing};

type Body = (u64, Vec<u8>, Option<String>);

fuzz_target!(|bytes: &[u8]| {
    let framing = Framing::new(Bincode, 1 << 16);
    // Random input rarely has a valid checksum, so also decode it as a bare body.
    let bodies = [framing.decode::<Body>(bytes), framing.decode_body(bytes)];
    for body in bodies.into_iter().flatten() {
        let mut frame = Vec::new();
        framing.encode(&body, &mut frame).expect("a decoded body can be encoded");
        assert_eq!(framing.decode::<Body>(&frame), Ok(body));
    }
});
