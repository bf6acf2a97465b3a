//! Wake-up conditions of clients that are blocked on streams.

use transport::Bytes;

use super::{Id, Query, Stream, xread};
use crate::machine::Args;
use crate::machine::keyspace::Keyspace;
use crate::{Calls, Replies};

/// What a blocked command wants from one stream.
#[derive(Clone, Debug)]
pub(in crate::machine) enum Interest {
    /// `XREAD`: the entries from this ID on. `None`: there can be none.
    After(Option<Id>),
    /// `XREADGROUP`: up to so many entries that the group has not read.
    Group { name: Box<[u8]>, count: usize },
}

/// The keys of a valid call of the command `name`, each with its interest.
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
    /// How many entries the key has for it. `usize::MAX`: the stream or the group is gone.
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
    if let Err(fault) = xread(keys, &calls.iter().next().unwrap_or_default(), &mut out) {
        out.error(fault);
    }
    reply.into()
}

/// The ids of an `XREAD` that has found nothing, if some of them are `$`: the last ones that there are now.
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
