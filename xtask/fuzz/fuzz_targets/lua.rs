//! Fuzzes Lua source with its libraries: a script ends, and gives the same result on two replicas.
//! A source that begins with `--` runs in the dialect of cluster version 4.
//!
//! Mutated source rarely compiles. So after a first byte outside ASCII, the bytes select a library
//! function and its arguments instead.

#![no_main]

use fuzz::Store;
use libfuzzer_sys::fuzz_target;

const LIBRARIES: &str = "_G string table math bit struct cjson cmsgpack coroutine redis";
const ARGUMENTS: &str = "0 1 -1 3 0.5 2^31 -2^31 2^32 2^53 2^63 -2^63 2^64 1/0 -1/0 0/0 nil true '' \
    'abc' '%d%5.2s%c' '(a*)%1' '>!4i3c0' {} {3,2,1} {[2^53]=1,[-2^63]=1} type ARGV[2] ARGV[2] ARGV[2]";

/// A script that calls the function with this number in a library.
fn library_call(library: u8, function: u8, arguments: &[u8]) -> String {
    let pick = |list: &'static str, choice: u8| list.split(' ').cycle().nth(choice.into()).unwrap();
    let library = pick(LIBRARIES, library);
    let arguments =
        Vec::from_iter(arguments.iter().map(|choice| pick(ARGUMENTS, *choice))).join(",");
    format!(
        "local all = {{}} for _, it in pairs({library}) do all[#all + 1] = it end \
         return {{all[1 + {function} % #all]({arguments})}}"
    )
}

fuzz_target!(|data: &[u8]| {
    let call;
    let (source, text) = match data {
        [library @ 0x80..=0xff, function, count, rest @ ..] => {
            let (arguments, text) = rest.split_at(rest.len().min(usize::from(count % 6)));
            call = library_call(*library, *function, arguments);
            (call.as_bytes(), text)
        }
        source => (source, &b"text"[..]),
    };

    let run = || {
        let mut store =
            if source.starts_with(b"--") { Store::with_version(4) } else { Store::default() };
        if source.starts_with(b"#!") {
            store.call(&[b"FUNCTION", b"LOAD", source]);
            store.call(&[b"FCALL", b"f", b"1", b"key", b"7"]);
        }
        store.call(&[b"EVAL", source, b"1", b"key", b"7", text])
    };
    assert_eq!(run(), run());
});
