//! Tests of connections in memory. The tests take the place of the node, and of the clock.

use std::time::{Duration, Instant};

use transport::{NodeId, RequestId};

use super::memory::{MemoryClient, MemoryServer};
use super::shutdown::FINISH_TIMEOUT;
use super::stalls::{CHECK_INTERVAL, STALLED_CHECKS};
use crate::{Event, Refusal, Request};

const WINDOW_BYTES: usize = 1 << 16;
const TOO_LONG: &str = "-ERR the pipeline is too long, and this command was not executed";

fn server() -> MemoryServer {
    let mut server = MemoryServer::new(NodeId(1), RequestId(0));
    server.0.budget.bytes_max = 1 << 20;
    server
}

fn send(server: &mut MemoryServer, client: &MemoryClient, text: &str) {
    client.send(text.as_bytes());
    server.poll(client);
}

/// Reads all replies, and returns their lines.
fn receive(server: &mut MemoryServer, client: &MemoryClient) -> Vec<String> {
    let mut bytes = Vec::new();
    loop {
        server.poll(client);
        match client.receive() {
            more if more.is_empty() => break,
            more => bytes.extend(more),
        }
    }
    String::from_utf8(bytes).unwrap().lines().map(str::to_owned).collect()
}

/// The first word of each reply.
fn codes(server: &mut MemoryServer, client: &MemoryClient) -> Vec<String> {
    receive(server, client).iter().map(|line| line.split(' ').next().unwrap().into()).collect()
}

fn done(server: &mut MemoryServer, replies: &str) -> Event {
    Event::Done { id: server.take_request().unwrap().id, replies: replies.into() }
}

/// Ends the next request with these replies, or rejects it.
fn respond(server: &mut MemoryServer, outcome: Result<&str, Refusal>) {
    let event = match outcome {
        Ok(replies) => done(server, replies),
        Err(refusal) => Event::Refused { id: server.take_request().unwrap().id, refusal },
    };
    server.on_event(event);
}

/// Connects a client that does not read a long reply, and then sends `text`.
fn backlogged(server: &mut MemoryServer, text: &str) -> MemoryClient {
    let client = server.connect(WINDOW_BYTES);
    send(server, &client, "GET k\r\n");
    respond(server, Ok(&format!("+{}\r\n", "x".repeat(2 << 20))));
    send(server, &client, text);
    client
}

/// `count` local commands of about 10 kB each, whose reply is one short line.
fn padding(count: usize) -> String {
    format!("*2\r\n$4\r\nSAVE\r\n$10000\r\n{}\r\n", "x".repeat(10_000)).repeat(count)
}

fn check_stalls(server: &mut MemoryServer, checks: u8) {
    for _ in 0..checks {
        server.0.check_stalls(Instant::now() + CHECK_INTERVAL);
        server.0.end_round();
    }
}

#[test]
fn backlogged_client_can_finish_writing() {
    let mut server = server();
    let client = backlogged(&mut server, &(padding(90) + "PING\r\n"));
    assert!(server.0.budget.used_bytes > 900_000);
    client.close();
    server.poll(&client);

    let replies = receive(&mut server, &client);
    assert_eq!((replies.len(), &*replies[91]), (92, "+PONG"));
    assert!(client.is_closed());
    assert_eq!(server.0.budget.used_bytes, 0);
}

#[test]
fn pipeline_beyond_budget_gets_errors() {
    let mut server = server();
    let client = backlogged(&mut server, &format!("INCR n\r\n\r\n{}INCR n\r\n", padding(300)));
    assert!(server.0.budget.used_bytes < (1 << 20) + (1 << 16));
    check_stalls(&mut server, STALLED_CHECKS);
    assert_eq!(server.0.budget.used_bytes, 0);

    assert_eq!(receive(&mut server, &client)[1..], [TOO_LONG; 302]);
    assert_eq!(server.take_request(), None);
    send(&mut server, &client, "PING\r\n");
    assert_eq!(receive(&mut server, &client), ["+PONG"]);
}

#[test]
fn overflow_aborts_its_transaction() {
    let mut server = server();
    let client = backlogged(&mut server, &format!("MULTI\r\n{}", padding(300)));
    check_stalls(&mut server, STALLED_CHECKS);
    receive(&mut server, &client);

    send(&mut server, &client, "INCR n\r\nEXEC\r\n");
    assert_eq!(codes(&mut server, &client), ["+QUEUED", "-EXECABORT"]);
}

#[test]
fn slow_reader_beyond_budget_gets_no_error() {
    let mut server = server();
    let client = backlogged(&mut server, &(padding(300) + "PING\r\n"));
    for _ in 0..3 {
        check_stalls(&mut server, STALLED_CHECKS - 1);
        assert!(!client.receive().is_empty());
        server.poll(&client);
    }
    let replies = receive(&mut server, &client);
    assert_eq!((replies.len(), &*replies[301]), (302, "+PONG"));
}

#[test]
fn largest_stalled_pipeline_overflows_first() {
    let mut server = server();
    let [large, paused, waiting] =
        [80, 5, 40].map(|count| backlogged(&mut server, &padding(count)));
    check_stalls(&mut server, STALLED_CHECKS + 1);

    for (client, errors) in [(large, 80), (paused, 0), (waiting, 0)] {
        let replies = receive(&mut server, &client);
        assert_eq!(replies.iter().filter(|reply| *reply == TOO_LONG).count(), errors);
    }
}

#[test]
fn closed_connection_returns_its_budget() {
    let mut server = server();
    let client = backlogged(&mut server, &padding(50));
    let operator = server.connect(WINDOW_BYTES);
    send(&mut server, &operator, &format!("CLIENT KILL ID {}\r\n", client.id().0));
    assert_eq!(server.0.budget.used_bytes, 0);
}

#[test]
fn unauthenticated_client_gets_no_read_ahead() {
    let mut server = server();
    let client = backlogged(&mut server, "");
    server.0.connections[0].as_mut().unwrap().is_authenticated = false;
    send(&mut server, &client, &padding(50));
    assert_eq!(server.0.budget.used_bytes, 0);
}

// go-redis resends a pipeline after a retryable first reply, and redis-rs after any.
#[test]
fn only_whole_pipeline_gets_retryable_code() {
    let mut server = server();
    let client = server.connect(WINDOW_BYTES);
    for (refusal, code) in [(Refusal::Overloaded, "-TRYAGAIN"), (Refusal::NoLeader, "-CLUSTERDOWN")]
    {
        // A script begins a request of its own.
        let cases = [
            ([Err(refusal), Ok(":1\r\n")], ["-REJECTED", ":1"]),
            ([Ok(":1\r\n"), Err(refusal)], [":1", "-REJECTED"]),
        ];
        for (outcomes, expected) in cases {
            send(&mut server, &client, "INCR n\r\nEVAL script 0\r\n");
            outcomes.into_iter().for_each(|outcome| respond(&mut server, outcome));
            assert_eq!(codes(&mut server, &client), expected);
        }

        // The rest arrives while the first part waits.
        send(&mut server, &client, "INCR n\r\n");
        send(&mut server, &client, "INCR n\r\nPING\r\n");
        respond(&mut server, Err(refusal));
        respond(&mut server, Ok(":1\r\n"));
        assert_eq!(codes(&mut server, &client), ["-REJECTED", ":1", "+PONG"]);

        send(&mut server, &client, "INCR n\r\nINCR n\r\n");
        respond(&mut server, Err(refusal));
        assert_eq!(codes(&mut server, &client), [code; 2]);
    }
}

#[test]
fn loading_is_retryable_only_for_whole_pipeline() {
    let mut server = server();
    let client = server.connect(WINDOW_BYTES);
    for (pipeline, replies, expected) in [
        ("INCR n\r\nPUBLISH c x\r\n", "-LOADING a\r\n:0\r\n", ["-REJECTED LOADING a", ":0"]),
        ("PUBLISH c x\r\nINCR n\r\n", ":0\r\n-LOADING a\r\n", [":0", "-REJECTED LOADING a"]),
        ("INCR n\r\nPING\r\n", "-LOADING a\r\n", ["-REJECTED LOADING a", "+PONG"]),
        ("INCR n\r\nINCR n\r\n", "-LOADING a\r\n-LOADING a\r\n", ["-LOADING a"; 2]),
    ] {
        send(&mut server, &client, pipeline);
        respond(&mut server, Ok(replies));
        assert_eq!(receive(&mut server, &client), expected);
    }
}

#[test]
fn stop_completes_started_request_and_withdraws_the_rest() {
    let mut server = server();
    let [piped, started, waiting] = [(); 3].map(|()| server.connect(WINDOW_BYTES));
    send(&mut server, &piped, "INCR n\r\nPING\r\nINCR n\r\nPING\r\nINCR n\r\n");
    let first = done(&mut server, ":1\r\n");
    send(&mut server, &started, "INCR n\r\n");
    let late = done(&mut server, ":3\r\n");
    send(&mut server, &waiting, "INCR n\r\n");
    let withdrawn = Event::Refused { id: waiting.id(), refusal: Refusal::NoLeader };
    server.take_request();

    let begin = Instant::now();
    let mut drain = server.0.begin_drain(begin);
    let mut run = |server: &mut MemoryServer, time, events: Vec<Event>| {
        server.0.node_events().extend(events);
        server.0.drain(&mut drain, begin + time)
    };
    assert!(run(&mut server, Duration::ZERO, vec![first]).is_continue());
    let second = done(&mut server, ":2\r\n");

    assert!(run(&mut server, FINISH_TIMEOUT, vec![]).is_continue());
    let open = [piped.id(), started.id(), waiting.id()];
    assert_eq!(server.take_request(), Some(Request::withdraw(open)));
    assert!(run(&mut server, 3 * FINISH_TIMEOUT, vec![second, withdrawn]).is_continue());
    assert!(run(&mut server, 3 * FINISH_TIMEOUT, vec![late]).is_break());
    assert_eq!(server.take_request(), None);

    assert_eq!(codes(&mut server, &piped), [":1", "+PONG", ":2", "+PONG", "-REJECTED"]);
    assert_eq!(codes(&mut server, &started), [":3"]);
    assert!(receive(&mut server, &waiting)[0].starts_with("-CLUSTERDOWN This node is stopping"));
}

#[test]
fn closed_connection_withdraws_its_request() {
    let mut server = server();
    let client = server.connect(WINDOW_BYTES);
    send(&mut server, &client, "INCR n\r\n");
    server.take_request();
    server.0.close(0);
    server.0.end_round();
    assert_eq!(server.take_request(), Some(Request::withdraw([client.id()])));
}
