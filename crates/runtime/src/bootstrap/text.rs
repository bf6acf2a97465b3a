//! Text encoding of bootstrap queries, reports and the `member` file.
//!
//! Each is one line: a keyword, followed by space-separated `name=value` fields. Lists are
//! comma-separated, and unknown fields are ignored. The last field, `sum`, is the CRC-32 of
//! everything before its leading space.
//!
//! | keyword | fields |
//! |---|---|
//! | `STATE` | `token`, `stage`, `founders`, `list`, `peers`, `replaced`, `id` (of the cluster), `seen`, `known` (a checksum of the cluster's list) |
//! | `QUERY` | `cluster` (the CRC-32 of its name), `address`, `token`, `id`, `member`, `listed` (a checksum of the list), and for a request `stage` and `to` (the recipient's token) |
//! | `REPORT` | `cluster`, `address`, `leader`, `found`, `listening`, `origin`, those of `STATE`, and `next` or `wait` for a verdict |
//!
//! A `member` file that an earlier release has stored may lack `id`, `seen` and `known`, which default
//! to 0 or false.

use std::str::FromStr;

use transport::NodeId;

use super::Rejection;
use super::machine::{ADDRESSES_MAX, Query, Report, Stage, State};

pub(crate) const QUERY: &str = "QUERY ";
/// Large enough for three full lists of maximum-length addresses.
pub(crate) const LINE_BYTES_MAX: u32 = 128 << 10;
const ADDRESS_BYTES_MAX: usize = 300;

/// Whether `text` is valid as an element of an address list.
pub(crate) fn is_address(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b',' | b'=');
    (1..=ADDRESS_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

impl State {
    pub(crate) fn encode(&self) -> String {
        with_checksum(format!("STATE {}", self.fields()))
    }

    pub(crate) fn decode(line: &[u8]) -> Option<Self> {
        Fields::open("STATE ", line)?.state()
    }

    fn fields(&self) -> String {
        let initial_tokens: Vec<String> = self.initial_tokens.iter().map(u64::to_string).collect();
        let peers: Vec<String> =
            self.peers.iter().map(|(id, address)| format!("{}={address}", id.0)).collect();
        format!(
            "token={} stage={} founders={} list={} peers={} replaced={} id={} seen={} known={}",
            self.token,
            encode_stage(self.stage),
            initial_tokens.join(","),
            self.list.join(","),
            peers.join(","),
            self.replaced.join(","),
            self.cluster_id,
            self.has_seen_cluster,
            self.cluster_list
        )
    }
}

impl Query {
    pub(crate) fn encode(&self, cluster: u32) -> String {
        let Self { address, token, stage, recipient, cluster_id, is_member, list_checksum } = self;
        let stage = stage.map_or(String::new(), |it| format!(" stage={}", encode_stage(it)));
        let to = recipient.map_or(String::new(), |token| format!(" to={token}"));
        let head = format!("cluster={cluster} address={address} token={token}");
        with_checksum(format!(
            "{QUERY}{head} id={cluster_id} member={is_member} listed={list_checksum}{stage}{to}"
        ))
    }

    /// Returns the checksum of the cluster name, and the query.
    pub(crate) fn decode(line: &[u8]) -> Option<(u32, Self)> {
        let fields = Fields::open(QUERY, line)?;
        let query = Self {
            address: fields.address()?,
            token: fields.number("token")?,
            stage: fields.get("stage").and_then(decode_stage),
            recipient: fields.number("to"),
            cluster_id: fields.number("id")?,
            is_member: fields.get("member")? == "true",
            list_checksum: fields.number("listed")?,
        };
        Some((fields.number("cluster")?, query))
    }
}

impl Report {
    pub(crate) fn encode(&self, cluster: u32) -> String {
        let verdict = match &self.verdict {
            None => String::new(),
            Some(Ok(stage)) => format!(" next={}", encode_stage(*stage)),
            Some(Err(reason)) => {
                format!(" wait={}", reason.to_string().replace([' ', '\r', '\n'], "+"))
            }
        };
        let Self { address, has_leader, sees_cluster, is_listening, origin, .. } = self;
        let head = format!("cluster={cluster} address={address} leader={has_leader}");
        let founding = format!("found={sees_cluster} listening={is_listening} origin={origin}");
        let state = self.state.fields();
        with_checksum(format!("REPORT {head} {founding} {state}{verdict}"))
    }

    /// Returns the checksum of the cluster name, and the report.
    pub(crate) fn decode(line: &[u8]) -> Option<(u32, Self)> {
        let fields = Fields::open("REPORT ", line)?;
        let next = fields.get("next").and_then(decode_stage).map(Ok);
        let rejection = fields.get("wait").map(|text| Rejection::parse(&text.replace('+', " ")));
        let report = Self {
            address: fields.address()?,
            state: fields.state()?,
            has_leader: fields.get("leader")? == "true",
            sees_cluster: fields.get("found")? == "true",
            is_listening: fields.get("listening")? == "true",
            origin: fields.number("origin")?,
            verdict: next.or(rejection.map(Err)),
        };
        Some((fields.number("cluster")?, report))
    }
}

fn with_checksum(text: String) -> String {
    format!("{text} sum={}\n", crc32fast::hash(text.as_bytes()))
}

fn encode_stage(stage: Stage) -> String {
    match stage {
        Stage::Empty => "empty".to_owned(),
        Stage::Reserved(id) => format!("reserved:{}", id.0),
        Stage::Learner(id) => format!("learner:{}", id.0),
        Stage::Member(id) => format!("member:{}", id.0),
    }
}

fn decode_stage(text: &str) -> Option<Stage> {
    let Some((name, id)) = text.split_once(':') else {
        return (text == "empty").then_some(Stage::Empty);
    };
    let id = NodeId(id.parse().ok()?);
    match name {
        "reserved" => Some(Stage::Reserved(id)),
        "learner" => Some(Stage::Learner(id)),
        "member" => Some(Stage::Member(id)),
        _ => None,
    }
}

struct Fields<'a>(&'a str);

impl<'a> Fields<'a> {
    fn open(keyword: &str, line: &'a [u8]) -> Option<Self> {
        let (text, sum) = str::from_utf8(line).ok()?.strip_suffix('\n')?.rsplit_once(" sum=")?;
        let is_valid = sum.parse() == Ok(crc32fast::hash(text.as_bytes()));
        text.strip_prefix(keyword).filter(|_| is_valid).map(Self)
    }

    fn get(&self, name: &str) -> Option<&'a str> {
        self.0.split(' ').find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
    }

    fn number<T: FromStr>(&self, name: &str) -> Option<T> {
        self.get(name)?.parse().ok()
    }

    fn address(&self) -> Option<String> {
        address(self.get("address")?)
    }

    fn list<T>(&self, name: &str, item: fn(&str) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        for text in self.get(name)?.split_terminator(',').take(ADDRESSES_MAX) {
            items.push(item(text)?);
        }
        Some(items)
    }

    fn state(&self) -> Option<State> {
        Some(State {
            token: self.number("token")?,
            stage: decode_stage(self.get("stage")?)?,
            initial_tokens: self.list("founders", |token| token.parse().ok())?,
            list: self.list("list", address)?,
            peers: self.list("peers", |peer| {
                let (id, text) = peer.split_once('=')?;
                Some((NodeId(id.parse().ok()?), address(text)?))
            })?,
            replaced: self.list("replaced", address)?,
            cluster_id: self.number("id").unwrap_or(0),
            has_seen_cluster: self.get("seen") == Some("true"),
            cluster_list: self.number("known").unwrap_or(0),
        })
    }
}

fn address(text: &str) -> Option<String> {
    is_address(text).then(|| text.to_owned())
}
