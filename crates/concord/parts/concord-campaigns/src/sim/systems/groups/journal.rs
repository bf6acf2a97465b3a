//! The processes of the `groups` campaign: a journal (a durable list of values), and a node that
//! hosts several journals.
//!
//! A journal uses everything that `Groups` multiplexes: records, checkpoints that keep an older
//! record, a timer, and messages that wait for its records.

use std::convert::Infallible;
use std::time::Duration;

use concord_harness::nested;
use serde::{Deserialize, Serialize};
use transport::groups::{self, Groups, Request};
use transport::{
    Context, Describe, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Summary, Time,
};

/// The time for which a journal collects values before it copies them to its peer.
const COPY_DELAY: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct JournalConfig {
    pub(super) peer: NodeId,
    pub(super) checkpoint_values: usize,
}

pub(crate) struct Journal {
    config: JournalConfig,
    values: Vec<u64>,
    uncopied: Vec<u64>,
    copy_due: Option<Time>,
}

#[derive(Clone, Debug, Hash)]
pub(crate) enum Report {
    Recovered(Vec<u64>),
    Appended(u64),
    Copied(u64),
}

/// A record of values to append. A checkpoint record holds every value except the latest.
#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
pub(crate) struct Values(Vec<u64>);

impl Journal {
    fn append(&mut self, value: u64, report: Report, cx: &mut Context<'_, Self>) {
        let token = cx.persist(Values(vec![value]));
        cx.emit(report);
        if self.values.len().is_multiple_of(self.config.checkpoint_values) {
            cx.checkpoint(Values(self.values.clone()), token);
        }
        self.values.push(value);
    }
}

impl Process for Journal {
    type Message = u64;
    type Request = u64;
    type Event = Report;
    type Record = Values;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => cx.emit(Report::Recovered(self.values.clone())),
            Input::Request(value) => {
                self.append(value, Report::Appended(value), cx);
                self.uncopied.push(value);
                self.copy_due.get_or_insert(cx.now() + COPY_DELAY);
            }
            Input::Message { message: value, .. } => self.append(value, Report::Copied(value), cx),
            Input::Wake => {
                self.copy_due = None;
                self.uncopied.drain(..).for_each(|value| cx.send(self.config.peer, value));
            }
            Input::Durable(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.copy_due
    }
}

impl Recover for Journal {
    type Config = JournalConfig;
    type Error = Infallible;

    fn recover(config: &JournalConfig, records: Vec<Stored<Values>>) -> Result<Self, Infallible> {
        let values = records.into_iter().flat_map(|stored| stored.record.0).collect();
        Ok(Self { config: *config, values, uncopied: Vec::new(), copy_due: None })
    }

    /// All records count equally, so that the bound on the log is a number of records.
    fn record_weight_bytes(_: &Values) -> usize {
        0
    }
}

type Journals = Groups<Journal>;

/// The journals of a node, with their outbox. The wrapper describes them for traces.
pub(crate) struct Node(Journals, Effects<Journals>);

impl Process for Node {
    type Message = groups::Message<u64>;
    type Request = Request<u64, JournalConfig>;
    type Event = groups::Event<Report, u64>;
    type Record = groups::Record<Values>;

    transport::forward_process!(0: Journals);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        nested::step(&mut self.0, &mut self.1, input, cx);
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }
}

impl Recover for Node {
    type Config = groups::Config<Journal>;
    type Error = groups::RecoverError<Infallible>;

    fn recover(
        config: &Self::Config,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Self::Error> {
        Ok(Self(Journals::recover(config, records)?, Effects::new()))
    }
}

impl Describe for Node {
    fn message(message: &Self::Message) -> String {
        match message {
            groups::Message::Group { group, message } => format!("{group}: a copy of {message}"),
            groups::Message::Founding(message) => message.to_string(),
        }
    }

    fn request(request: &Self::Request) -> String {
        match request {
            Request::Ask { group, request } => format!("{group}: append {request}"),
            Request::Open { group, .. } => format!("open {group}"),
            Request::Close { group } => format!("close {group}"),
        }
    }

    fn event(event: &Self::Event) -> Option<String> {
        use groups::Event;

        Some(match event {
            Event::Told { group, event } => match event {
                Report::Recovered(values) if values.len() == 1 => {
                    format!("{group} recovers 1 record")
                }
                Report::Recovered(values) => format!("{group} recovers {} records", values.len()),
                Report::Appended(value) => format!("{group} has appended {value}"),
                Report::Copied(value) => format!("{group} has stored a copy of {value}"),
            },
            Event::Absent { group, request } => format!("rejects {request}: {group} is not open"),
            Event::Opened { group } => format!("opens {group}"),
            Event::Refused { group, refusal } => format!("rejects {group}: {refusal}"),
            Event::Closed { group } => format!("closes {group}"),
            Event::DiskLost => "has an empty log in an existing cluster, and stays out".into(),
            _ => return None,
        })
    }

    fn responds_to(event: &Self::Event) -> Option<RequestId> {
        // These requests have no ID, so their value or their group identifies them.
        match event {
            groups::Event::Absent { request, .. } => Some(RequestId(*request)),
            groups::Event::Refused { group, .. } => Some(RequestId(group.0)),
            _ => None,
        }
    }

    fn summary(&self) -> Summary {
        let sizes = self.0.iter().map(|(group, it)| format!("{group} has {}", it.values.len()));
        Summary { rest: sizes.collect::<Vec<_>>().join("  "), ..Summary::default() }
    }
}
