//! Text descriptions of Paxos messages, events and states, for traces and diagrams.

use alloc::format;
use alloc::string::{String, ToString};
use core::fmt::Debug;

use transport::{Describe, Summary};

use crate::{Event, Message, Paxos, Phase, Proposal, Request, Value};

impl<V: Value + Debug> Describe for Paxos<V> {
    fn message(message: &Message<V>) -> String {
        match message {
            Message::Prepare { ballot } => format!("prepare   {ballot}"),
            Message::Promise { ballot, accepted } => {
                format!("promise   {ballot}, accepted {}", accepted_text(accepted.as_ref()))
            }
            Message::Accept(Proposal { ballot, value }) => {
                format!("accept    {value:?} in {ballot}")
            }
            Message::Accepted { ballot } => format!("accepted  {ballot}"),
            Message::Refused { ballot, promised } => {
                format!("refused   {ballot}, promised {promised}")
            }
            Message::Decided { value } => format!("decided   {value:?}"),
            Message::Ask => "ask       for the decision".into(),
            Message::Question { number } => format!("question  {number}: accepted any value?"),
            Message::Answer { number, has_accepted } => {
                format!("answer    {number}: {}", if *has_accepted { "yes" } else { "no" })
            }
            Message::Rejoin { number } => format!("rejoin    {number}: promised and accepted?"),
            Message::State { number, promised, accepted } => {
                let promised =
                    promised.map_or_else(|| "nothing".into(), |ballot| ballot.to_string());
                let accepted = accepted_text(accepted.as_ref());
                format!("state     {number}: promised {promised}, accepted {accepted}")
            }
        }
    }

    fn request(request: &Request<V>) -> String {
        match request {
            Request::Propose { id, value } => format!("{id}: propose {value:?}"),
            Request::Learn { id } => format!("{id}: learn the decision"),
        }
    }

    fn event(event: &Event<V>) -> Option<String> {
        Some(match event {
            Event::Learned { value } => format!("learns {value:?}"),
            Event::Decided { id, value, .. } => format!("answers {id}: decided {value:?}"),
            Event::Undecided { id } => format!("answers {id}: undecided"),
            Event::Unknown { id } => format!("answers {id}: unknown"),
            Event::Refused { request, refusal } => format!("refuses {}: {refusal}", request.id()),
            Event::RecordsLost { ballot } => format!("has lost records of {ballot}, and stops"),
        })
    }

    fn summary(&self) -> Summary {
        let (role, rank) = match self.phase() {
            Phase::Quiet => ("quiet", 0),
            Phase::BackingOff => ("backing off", 1),
            Phase::Preparing => ("preparing", 2),
            Phase::Accepting => ("proposing", Summary::LEADS),
            Phase::Decided => ("done", 0),
            Phase::Rejoining => ("rejoining", 0),
            Phase::Stopped => ("stopped", 0),
        };

        let promised = self.acceptor().promised();
        let promised = promised.map_or_else(String::new, |ballot| format!("promised {ballot}  "));
        let accepted = accepted_text(self.acceptor().accepted());

        // A node that knows the decision has discarded its acceptor's state.
        let rest = match self.decided() {
            Some(value) => format!("decided {value:?}"),
            None => format!("{promised}accepted {accepted}"),
        };
        Summary {
            role: role.into(),
            rank,
            round: self.ballot().map_or_else(String::new, |ballot| ballot.to_string()),
            news: String::new(),
            rest,
        }
    }
}

fn accepted_text<V: Debug>(accepted: Option<&Proposal<V>>) -> String {
    accepted.map_or_else(
        || "nothing".into(),
        |Proposal { ballot, value }| format!("{value:?} in {ballot}"),
    )
}
