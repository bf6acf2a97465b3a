//! The lexer of Lua 5.1.

use std::sync::Arc;

use super::number;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    /// An identifier.
    Name(Arc<[u8]>),
    Text(Arc<[u8]>),
    Number(f64),
    /// A keyword or an operator.
    Symbol(&'static str),
    /// A byte that starts no valid token.
    Other,
    End,
}

/// Operators and punctuation. Each precedes its prefixes, so that the longest match wins.
const SYMBOLS: &[&str] = &[
    "...", "..", "==", "~=", "<=", ">=", "+", "-", "*", "/", "%", "^", "#", "<", ">", "=", "(",
    ")", "{", "}", "[", "]", ";", ":", ",", ".",
];

const KEYWORDS: &[&str] = &[
    "and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in", "local",
    "nil", "not", "or", "repeat", "return", "then", "true", "until", "while",
];

#[derive(Clone, Debug)]
pub(super) struct Lexer<'a> {
    text: &'a [u8],
    at: usize,
    /// Where the last token began.
    begin: usize,
    pub(super) line: u32,
}

/// A syntax error message, without its location.
pub(super) type Error = String;

impl<'a> Lexer<'a> {
    pub(super) fn new(text: &'a [u8]) -> Self {
        // Skip a shebang line.
        let first = text.iter().position(|&byte| byte == b'\n').unwrap_or(text.len());
        let at = if text.first() == Some(&b'#') { first } else { 0 };
        Self { text, at, begin: at, line: 1 }
    }

    /// The source text of the last token, for error messages.
    pub(super) fn token_text(&self) -> String {
        let token = &self.text[self.begin..self.at];
        if token.is_empty() {
            return "<eof>".to_owned();
        }
        String::from_utf8_lossy(token).into_owned()
    }

    fn peek(&self, ahead: usize) -> u8 {
        self.text.get(self.at + ahead).copied().unwrap_or(0)
    }

    fn is_at_end(&self) -> bool {
        self.at >= self.text.len()
    }

    pub(super) fn next(&mut self) -> Result<Token, Error> {
        self.skip()?;
        self.begin = self.at;
        if self.is_at_end() {
            return Ok(Token::End);
        }
        let first = self.peek(0);
        match first {
            b'a'..=b'z' | b'A'..=b'Z' | b'_' => Ok(self.name()),
            b'0'..=b'9' => self.number(),
            b'.' if self.peek(1).is_ascii_digit() => self.number(),
            b'"' | b'\'' => self.quoted_string(first),
            b'[' if matches!(self.peek(1), b'[' | b'=') => match self.level() {
                Some(level) => Ok(Token::Text(self.long_string(level, "string")?.into())),
                None if self.peek(1) == b'=' => {
                    self.at += 2;
                    Err(self.near("invalid long string delimiter"))
                }
                None => Ok(self.symbol("[")),
            },
            _ => {
                let rest = &self.text[self.at..];
                let found = SYMBOLS.iter().find(|symbol| rest.starts_with(symbol.as_bytes()));
                match found {
                    Some(symbol) => Ok(self.symbol(symbol)),
                    None => {
                        self.at += 1;
                        Ok(Token::Other)
                    }
                }
            }
        }
    }

    fn symbol(&mut self, symbol: &'static str) -> Token {
        self.at += symbol.len();
        Token::Symbol(symbol)
    }

    fn near(&self, text: &str) -> Error {
        format!("{text} near '{}'", self.token_text())
    }

    /// Skips whitespace and comments.
    fn skip(&mut self) -> Result<(), Error> {
        while !self.is_at_end() {
            match self.peek(0) {
                b'\n' => {
                    self.line += 1;
                    self.at += 1;
                }
                b' ' | b'\t' | b'\r' | 11 | 12 => self.at += 1,
                b'-' if self.peek(1) == b'-' => {
                    self.begin = self.at;
                    self.at += 2;
                    let level = if self.peek(0) == b'[' { self.level() } else { None };
                    if let Some(level) = level {
                        self.long_string(level, "comment")?;
                    } else {
                        while !self.is_at_end() && self.peek(0) != b'\n' {
                            self.at += 1;
                        }
                    }
                }
                _ => break,
            }
        }
        Ok(())
    }

    fn name(&mut self) -> Token {
        while matches!(self.peek(0), b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_') {
            self.at += 1;
        }
        let name = &self.text[self.begin..self.at];
        match KEYWORDS.iter().find(|word| word.as_bytes() == name) {
            Some(word) => Token::Symbol(word),
            None => Token::Name(name.into()),
        }
    }

    fn number(&mut self) -> Result<Token, Error> {
        loop {
            let byte = self.peek(0);
            let is_sign = matches!(byte, b'+' | b'-')
                && matches!(self.text[self.at - 1], b'e' | b'E')
                && !matches!(self.text.get(self.begin + 1), Some(b'x' | b'X'));
            if !byte.is_ascii_alphanumeric() && !matches!(byte, b'.' | b'_') && !is_sign {
                break;
            }
            self.at += 1;
        }
        let number = number::parse(&self.text[self.begin..self.at]);
        number.map(Token::Number).ok_or_else(|| self.near("malformed number"))
    }

    /// The level of an opening long bracket: the number of `=` in `[==[`.
    fn level(&self) -> Option<usize> {
        let rest = &self.text[self.at + 1..];
        let level = rest.iter().take_while(|&&byte| byte == b'=').count();
        (rest.get(level) == Some(&b'[')).then_some(level)
    }

    fn long_string(&mut self, level: usize, kind: &str) -> Result<Vec<u8>, Error> {
        self.at += level + 2;
        if self.peek(0) == b'\r' {
            self.at += 1;
        }
        if self.peek(0) == b'\n' {
            self.at += 1;
            self.line += 1;
        }
        let start = self.at;
        loop {
            if self.is_at_end() {
                self.begin = self.at;
                return Err(self.near(&format!("unfinished long {kind}")));
            }
            let byte = self.peek(0);
            self.line += u32::from(byte == b'\n');
            if byte == b']' {
                let rest = &self.text[self.at + 1..];
                let same = rest.iter().take(level).take_while(|&&byte| byte == b'=').count();
                if same == level && rest.get(level) == Some(&b']') {
                    let text = self.text[start..self.at].to_vec();
                    self.at += level + 2;
                    return Ok(text);
                }
            }
            self.at += 1;
        }
    }

    fn quoted_string(&mut self, quote: u8) -> Result<Token, Error> {
        let mut text = Vec::new();
        self.at += 1;
        loop {
            if self.is_at_end() {
                self.begin = self.at;
                return Err(self.near("unfinished string"));
            }
            let byte = self.peek(0);
            self.at += 1;
            match byte {
                _ if byte == quote => return Ok(Token::Text(text.into())),
                b'\n' => {
                    self.at -= 1;
                    return Err(self.near("unfinished string"));
                }
                b'\\' => self.escape(&mut text)?,
                _ => text.push(byte),
            }
        }
    }

    fn escape(&mut self, text: &mut Vec<u8>) -> Result<(), Error> {
        let byte = self.peek(0);
        self.at += 1;
        text.push(match byte {
            b'a' => 7,
            b'b' => 8,
            b'f' => 12,
            b'n' => b'\n',
            b'r' => b'\r',
            b't' => b'\t',
            b'v' => 11,
            b'\n' => {
                self.line += 1;
                b'\n'
            }
            b'0'..=b'9' => {
                let mut code = u32::from(byte - b'0');
                for _ in 0..2 {
                    if self.peek(0).is_ascii_digit() {
                        code = code * 10 + u32::from(self.peek(0) - b'0');
                        self.at += 1;
                    }
                }
                u8::try_from(code).map_err(|_| self.near("escape sequence too large"))?
            }
            // The caller reports the unexpected end of input.
            _ if self.at > self.text.len() => {
                self.at = self.text.len();
                return Ok(());
            }
            other => other,
        });
        Ok(())
    }
}
