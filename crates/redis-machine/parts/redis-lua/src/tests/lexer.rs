//! Tokens, line numbers and lexical errors.

use crate::lexer::{Lexer, Token};

fn tokens(text: &str) -> Result<Vec<Token>, String> {
    let mut lexer = Lexer::new(text.as_bytes());
    std::iter::from_fn(|| Some(lexer.next()).filter(|token| *token != Ok(Token::End))).collect()
}

fn string(text: &str) -> Token {
    Token::Text(text.as_bytes().into())
}

#[test]
fn longest_token_is_matched() {
    let name = Token::Name(b"endless"[..].into());
    let symbols = ["...", "..", "<=", "=", "end"].map(Token::Symbol);
    assert_eq!(tokens(".....<==end endless").unwrap(), [&symbols[..], &[name]].concat());
}

#[test]
fn exponent_sign_is_decimal_only() {
    let expected =
        [Token::Number(0.01), Token::Number(14.0), Token::Symbol("-"), Token::Number(0.5)];
    assert_eq!(tokens("1e-2 0xe-.5").unwrap(), expected);
}

#[test]
fn only_quoted_strings_have_escapes() {
    let found = tokens("'\\0651\\n\\q\"' [==[\n]]\\n]==]").unwrap();
    assert_eq!(found, [string("A1\nq\""), string("]]\\n")]);
}

#[test]
fn lines_are_counted_in_comments_and_strings() {
    let mut lexer = Lexer::new(b"#!lua\n--[[\n]] -- x\n[[\n\n]] 'a\\\nb'");
    assert_eq!((lexer.next(), lexer.line), (Ok(string("\n")), 6));
    assert_eq!((lexer.next(), lexer.line), (Ok(string("a\nb")), 7));
}

#[test]
fn malformed_tokens_are_rejected() {
    for (text, error) in [
        ("1..2", "malformed number near '1..2'"),
        ("'a\nb'", "unfinished string near ''a'"),
        ("'a\\", "unfinished string near '<eof>'"),
        ("[=[a]]", "unfinished long string near '<eof>'"),
        ("--[[a", "unfinished long comment near '<eof>'"),
        ("[=a", "invalid long string delimiter near '[='"),
        ("'\\256'", "escape sequence too large near ''\\256'"),
    ] {
        assert_eq!(tokens(text), Err(error.to_owned()));
    }
}
