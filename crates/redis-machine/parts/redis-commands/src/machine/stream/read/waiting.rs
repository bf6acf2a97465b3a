//! Wake-up conditions of clients that are blocked on streams.

use transport::Bytes;

use super::{Id, Query, Stream, xread};
use crate::machine::Args;
use crate::machine::keyspace::Keyspace;
use crate::{Calls, Replies};

/// The wake-up condition of a blocked command on one stream.
#[derive(Clone, Debug)]
pub(in crate::machine) enum Interest {
    /// `XREAD`: entries starting at this ID. `None` if no entry can match.
    After(Option<Id>),
    /// `XREADGROUP`: up to `count` entries that the group has not read.
    Group { name: Box<[u8]>, count: usize },
}

/// Returns each key of a call with its wake-up condition, or `None` if the call is invalid.
pub(in crate::machine) fn interests<'a>(
    name: &'static str,
    call: &[&'a [u8]],
) -> Option<Vec<(&'a [u8], Interest)>> {
    let mut named = call.to_vec();
    named[0] = name.as_bytes();
    let query = Query::read(&named).ok()?;
    let interest = |id| match query.group {
        Some((name, _)) => Interest::Group { name: name.into(), count: query.count() },
        None => Interest::After(Id::parse(id, 0).ok().and_then(Id::next)),
    };
    let keys = call[call.len() - 2 * query.keys.len()..].iter().copied();
    Some(keys.zip(query.ids.iter().copied().map(interest)).collect())
}

impl Interest {
    /// Counts the matching entries. Returns `usize::MAX` if the group or its stream was deleted.
    pub(in crate::machine) fn unread(&self, keys: &Keyspace, key: &[u8]) -> usize {
        let stream = keys.value::<Stream>(key).ok().flatten();
        let first = match self {
            Self::After(first) => *first,
            Self::Group { name, .. } => match stream.and_then(|stream| stream.group(name)) {
                Some(group) => group.last.next(),
                None => return usize::MAX,
            },
        };
        stream.zip(first).map_or(0, |(it, first)| it.entries.len() - it.entries.place(first))
    }
}

/// The reply to the `XREAD` of a blocked client.
pub(in crate::machine) fn read_now(keys: &Keyspace, calls: &Calls) -> Bytes {
    let mut reply = Vec::new();
    let mut out = Replies::new(&mut reply, calls.protocol());
    if let Err(error) = xread(keys, &calls.iter().next().unwrap_or_default(), &mut out) {
        out.error(error);
    }
    reply.into()
}

/// Returns the IDs of an `XREAD` with each `$` resolved to the stream's last ID, or `None` if there
/// is no `$`.
pub(in crate::machine) fn last_ids(keys: &Keyspace, args: Args<'_>) -> Option<Vec<String>> {
    if args[0] != b"XREAD" {
        return None;
    }
    let query = Query::read(args).ok().filter(|query| query.ids.contains(&&b"$"[..]))?;
    let id = |(key, id): (&[u8], &[u8])| match id {
        b"$" => {
            let stream = keys.value::<Stream>(key).ok().flatten();
            let last = stream.map_or(Id::MIN, |stream| stream.last);
            String::from_utf8_lossy(&last.text()).into_owned()
        }
        id => String::from_utf8_lossy(id).into_owned(),
    };
    Some(query.pairs().map(id).collect())
}
