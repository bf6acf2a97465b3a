//! `HELLO`, `AUTH` and `RESET`: authentication and protocol negotiation.

use std::time::{Duration, Instant};

use super::info;
use crate::server::connection::{Connection, ReplyMode};
use crate::server::shared::Shared;
use crate::server::warning::Warning;

const BAD_NAME: &str = "ERR Client names cannot contain spaces, newlines or special characters.";
const WRONG_PASS: &str = "WRONGPASS invalid username-password pair or user is disabled.";
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

impl Shared {
    pub(super) fn hello(&mut self, call: &[&[u8]], connection: &mut Connection) {
        let protocol = match call.get(1).copied() {
            None => connection.protocol,
            Some(b"2") => 2,
            Some(b"3") => 3,
            Some(other) => {
                let is_number =
                    std::str::from_utf8(other).is_ok_and(|it| it.parse::<i64>().is_ok());
                return connection.replies().error(match is_number {
                    true => "NOPROTO unsupported protocol version",
                    false => "ERR Protocol version is not an integer or out of range",
                });
            }
        };

        let mut name = None;
        let mut options = call.get(2..).unwrap_or_default();
        while let Some((option, rest)) = options.split_first() {
            options = match rest {
                [user, password, rest @ ..] if option.eq_ignore_ascii_case(b"AUTH") => {
                    if let Err(text) = self.authenticate(Some(user), password, connection) {
                        return connection.replies().error(text);
                    }
                    rest
                }
                [new_name, rest @ ..] if option.eq_ignore_ascii_case(b"SETNAME") => {
                    if !is_name(new_name) {
                        return connection.replies().error(BAD_NAME);
                    }
                    name = Some(new_name.to_vec());
                    rest
                }
                _ => {
                    let option = String::from_utf8_lossy(option);
                    let text = format!("ERR Syntax error in HELLO option '{option}'");
                    return connection.replies().error(&text);
                }
            };
        }

        if !connection.is_authenticated {
            let text = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> \
                        AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol \
                        version at the same time";
            return connection.replies().error(text);
        }

        connection.protocol = protocol;
        connection.name = name.unwrap_or(std::mem::take(&mut connection.name));
        let id = connection.id as i64;

        let mut replies = connection.replies();
        replies.map(7);
        for (key, value) in [("server", "redis"), ("version", info::REDIS_VERSION)] {
            replies.bulk(key.as_bytes());
            replies.bulk(value.as_bytes());
        }
        for (key, value) in [("proto", protocol.into()), ("id", id)] {
            replies.bulk(key.as_bytes());
            replies.integer(value);
        }
        for (key, value) in [("mode", "standalone"), ("role", "master")] {
            replies.bulk(key.as_bytes());
            replies.bulk(value.as_bytes());
        }
        replies.bulk(b"modules");
        replies.array(0);
    }

    pub(super) fn auth(&mut self, call: &[&[u8]], connection: &mut Connection) {
        let outcome = match &call[1..] {
            [password] => self.authenticate(None, password, connection),
            [user, password] => self.authenticate(Some(user), password, connection),
            _ => Err("ERR syntax error"),
        };
        match outcome {
            Ok(()) => connection.replies().ok(),
            Err(text) => connection.replies().error(text),
        }
    }

    /// Authenticates the only user, `default`. If the server has no password, any password is
    /// accepted.
    fn authenticate(
        &mut self,
        user: Option<&[u8]>,
        given: &[u8],
        connection: &mut Connection,
    ) -> Result<(), &'static str> {
        let is_user = user.is_none_or(|user| user == b"default");
        let is_valid = match &self.settings.password {
            None if user.is_none() => {
                return Err(
                    "ERR AUTH <password> called without any password configured for the default user. Are you sure your \
                     configuration is correct?",
                );
            }
            None => true,
            Some(passwords) => passwords.accept(given),
        };
        if !is_valid {
            self.warn_of_wrong_password(connection);
        }

        if !is_user || !is_valid {
            return Err(WRONG_PASS);
        }
        connection.is_authenticated = true;
        Ok(())
    }

    fn warn_of_wrong_password(&mut self, connection: &Connection) {
        if self.password_warned.is_none_or(|warned| warned.elapsed() > WARNING_INTERVAL) {
            self.password_warned = Some(Instant::now());
            let client = connection.peer_address().ok();
            self.mailbox.warn(Warning::WrongPassword { client });
        }
    }

    /// Resets the connection to its initial state.
    pub(super) fn reset(&mut self, connection: &mut Connection) {
        self.channels.forget(connection);
        self.monitor.forget(connection);
        self.update_interest();
        connection.transaction = None;
        connection.watched.clear();
        connection.name.clear();
        connection.protocol = 2;
        connection.reply_mode = ReplyMode::All;
        connection.has_wrong_database = false;
        connection.loader = None;
        connection.is_authenticated = self.settings.password.is_none();
        connection.replies().status("RESET");
    }
}

/// `CLIENT SETNAME`.
pub(super) fn set_name(name: &[u8], connection: &mut Connection) {
    if is_name(name) {
        connection.name = name.to_vec();
        connection.replies().ok();
    } else {
        connection.replies().error(BAD_NAME);
    }
}

/// Whether a client name is valid. Spaces are excluded because they separate the fields of
/// `CLIENT LIST`.
pub(super) fn is_name(name: &[u8]) -> bool {
    name.iter().all(|byte| (b'!'..=b'~').contains(byte))
}
