//! EDN character classes: whitespace and symbol characters.

const SPACE: u8 = 1;
const WORD: u8 = 2;

/// The character class of each byte. Non-ASCII bytes are symbol characters.
const CLASSES: [u8; 256] = {
    let mut classes = [WORD; 256];
    let mut byte = 0;
    while byte < 256 {
        classes[byte] = match byte as u8 {
            b' ' | b'\t' | b'\n' | b'\r' | 0x0b | 0x0c | b',' => SPACE,
            b';' | b'"' | b'(' | b')' | b'[' | b']' | b'{' | b'}' | b'\\' => 0,
            _ => WORD,
        };
        byte += 1;
    }
    classes
};

pub(super) fn is_space(byte: u8) -> bool {
    CLASSES.get(byte as usize) == Some(&SPACE)
}

#[inline]
pub(super) fn is_word(byte: u8) -> bool {
    CLASSES.get(byte as usize) == Some(&WORD)
}
