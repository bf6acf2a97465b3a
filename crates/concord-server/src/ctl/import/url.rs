//! The URL of the source. No error quotes it, because it may hold a password.

use std::fmt;

use percent_encoding::percent_decode_str;

const FORM: &str = "expected redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE], or rediss:// for TLS";

/// A parsed URL. It displays without the user and the password.
pub(super) struct Url {
    pub(super) has_tls: bool,
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    /// `HOST:PORT`.
    pub(super) address: String,
    pub(super) database: u32,
}

impl Url {
    /// A single word before `@` is the password, as in `redis-cli`, or the user if a file has the
    /// password.
    pub(super) fn parse(text: &str, has_password_file: bool) -> Result<Self, &'static str> {
        let (has_tls, rest) = match text.split_once("://") {
            Some(("redis" | "valkey", rest)) => (false, rest),
            Some(("rediss" | "valkeys", rest)) => (true, rest),
            _ => return Err(FORM),
        };

        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (user, password) = match login.split_once(':') {
            Some(both) => both,
            None if has_password_file => (login, ""),
            None => ("", login),
        };
        let (user, password) = (decode(user)?, decode(password)?);
        if has_password_file && password.is_some() {
            return Err("it has a password, and so does --source-password-file: give only one");
        }
        if user.is_some() && password.is_none() && !has_password_file {
            return Err("it has a user without a password: give --source-password-file");
        }

        let (address, database) = rest.split_once('/').unwrap_or((rest, ""));
        let database = if database.is_empty() { 0 } else { database.parse().or(Err(FORM))? };
        let (host, port): (_, u16) = match address.rsplit_once(':') {
            Some((host, port)) if !address.ends_with(']') => (host, port.parse().or(Err(FORM))?),
            _ => (address, 6379),
        };

        let ipv6 = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let is_allowed =
            |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c) || c == ':' && ipv6.is_some();
        if host.is_empty() || !ipv6.unwrap_or(host).chars().all(is_allowed) {
            return Err(FORM);
        }
        Ok(Self { has_tls, user, password, address: format!("{host}:{port}"), database })
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.database)
    }
}

/// Decodes escapes such as `%40` (RFC 3986, section 2.1). A `%` that begins no escape stands for
/// itself. Returns `None` for an empty string.
fn decode(text: &str) -> Result<Option<String>, &'static str> {
    let decoded = percent_decode_str(text).decode_utf8();
    let text = decoded.or(Err("its user or password has an invalid escape: write % as %25"))?;
    Ok(Some(text.into_owned()).filter(|text| !text.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_all_url_components() {
        for (text, has_file, name, user, password) in [
            ("redis://old", false, "old:6379/0", None, None),
            ("rediss://[::1]/", false, "[::1]:6379/0", None, None),
            ("valkey://[::1]:7/15", false, "[::1]:7/15", None, None),
            ("redis://word@old:1", false, "old:1/0", None, Some("word")),
            ("redis://word@old:1", true, "old:1/0", Some("word"), None),
            ("redis://:a/b@c:d@old", false, "old:6379/0", None, Some("a/b@c:d")),
            ("redis://me:%25%c3%A9x@old", false, "old:6379/0", Some("me"), Some("%éx")),
            ("redis://:50%4@old", false, "old:6379/0", None, Some("50%4")),
        ] {
            let url = Url::parse(text, has_file).unwrap();
            assert_eq!(url.to_string(), name);
            assert_eq!((url.user.as_deref(), url.password.as_deref()), (user, password));
            assert_eq!(url.has_tls, text.starts_with("rediss"));
        }
    }

    #[test]
    fn malformed_url_is_rejected() {
        for rest in ["", "me:word", "old?password=word", "old/x", "old:65536", "::1", ":%ff@old"] {
            assert!(Url::parse(&format!("redis://{rest}"), false).is_err(), "{rest}");
        }
        assert!(Url::parse("old:6379", false).is_err());
        assert!(Url::parse("redis://me:@old", false).is_err());
        assert!(Url::parse("redis://:word@old", true).is_err());
    }
}
