//! Tests of the streaming parser: results do not depend on chunk boundaries.

use consistency::history::{
    Event, Operations, OperationsBuilder, Reader, Recorded, RecordedReader, parse_recorded,
    write_json_lines, write_transactions,
};
use consistency::model::{CasRegister, KeyValue, Notation};
use consistency::{Error, Format, Value, parse};

use super::chunks::{FIXTURES, OPERATIONS_COUNT, parse_in_chunks, render};

#[test]
fn events_are_emitted_once_complete() {
    let mut reader = Reader::new(Format::JepsenEdn);
    let mut count = 0;
    let text = "[{:process 0 :type :invoke :f :read}\n {:process 0 :type :ok :f :read :value 3}";
    for (index, byte) in text.bytes().enumerate() {
        let fed = reader.feed(&[byte], &mut |_, _| {
            count += 1;
            Ok(())
        });
        assert_eq!(fed, Ok(()));
        let closed = text[..=index].matches('}').count();
        assert_eq!(count, closed, "after {index} bytes");
    }

    let unclosed = reader.finish(&mut |_, _| Ok(()));
    assert!(matches!(unclosed, Err(Error::Parse { line: 2, column: 42, .. })), "{unclosed:?}");
}

#[test]
fn incomplete_line_names_no_client() {
    // Cut after `:write`, this remark would be an operation of the client `admin`.
    let log = ":admin\t:info\t:write-config\tnil\n0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n";
    let whole = parse_recorded(log.as_bytes(), Format::JepsenLog).expect("well formed");
    assert_eq!(parse_in_chunks(log.as_bytes(), Format::JepsenLog, &[0]), render(Ok(whole)));
}

#[test]
fn seconds_may_begin_at_zero() {
    for times in [["0", "0.5", "1", "2"], ["0", "1", "2.5", "3"]] {
        let line = |(kind, time)| {
            format!(
                "{{\"process\":0,\"type\":\"{kind}\",\"f\":\"write\",\"value\":1,\"time\":{time}}}\n"
            )
        };
        let text: String = ["invoke", "ok"].repeat(2).into_iter().zip(times).map(line).collect();
        let history = parse(text.as_bytes(), Format::JsonLines).expect("well formed");
        let found: Vec<_> = history.iter().map(|event| event.time_ns).collect();
        assert_eq!(found, times.map(|time| Some((time.parse::<f64>().unwrap() * 1e9) as u64)));
    }
}

#[test]
fn callback_error_stops_reader() {
    let mut reader = Reader::new(Format::JsonLines);
    let stop = Error::NotTransaction { line: 7 };
    let line = b"{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n";
    let fed = reader.feed(line, &mut |_, _| Err(stop.clone()));
    assert_eq!(fed.as_ref(), Err(&stop));
    assert_eq!(reader.finish(&mut |_, _| panic!("callback ran after the error")), Err(stop));
}

#[test]
fn operation_reader_rejects_transactions() {
    for (bytes, format) in &FIXTURES[OPERATIONS_COUNT..] {
        let line = if *format == Format::DbcopJson { 6 } else { 1 };
        let expected = Err(Error::Transaction { line });
        assert_eq!(parse(bytes, *format).map(drop), expected);
        let fed = Reader::new(*format).feed(bytes, &mut |_, _| Ok(()));
        assert_eq!(fed, expected);
    }
}

fn operations_of<M: Notation>(
    model: &M,
    bytes: &[u8],
    format: Format,
) -> Result<(Operations<M>, Vec<Option<u64>>), Error> {
    let mut builder = OperationsBuilder::new(model);
    let mut reader = Reader::new(format);
    let mut count = 0;
    let mut take = |line, event: Event| {
        count += 1;
        builder.push(line, event)
    };

    for chunk in bytes.chunks(100) {
        reader.feed(chunk, &mut take)?;
    }
    reader.finish(&mut take)?;
    let (operations, lines) = builder.finish();
    Ok((operations, (0..count).map(|index| lines.get(index)).collect()))
}

#[test]
fn streamed_operations_match_batch_parsing() {
    fn agree<M: Notation>(model: &M, bytes: &[u8], format: Format)
    where
        M::Output: PartialEq,
    {
        let history = parse(bytes, format).expect("well formed");
        let (operations, lines) = operations_of(model, bytes, format).expect("well formed");
        assert_eq!(Ok(operations), history.operations(model));
        let count = history.events().len() as u64;
        let expected: Vec<_> = (0..count).map(|at| history.line(at)).collect();
        assert_eq!(lines, expected);
    }

    for (index, (bytes, format)) in FIXTURES[..OPERATIONS_COUNT].iter().enumerate() {
        if [0, 1, 4].contains(&index) {
            agree(&KeyValue::new(Value::Nil), bytes, *format);
        } else {
            agree(&CasRegister::new(Value::Nil), bytes, *format);
        }
    }
}

#[test]
fn streamed_operations_enforce_event_pairing() {
    let model = KeyValue::new(Value::Nil);
    let event = |kind: &str, rest: &str| format!("{{\"process\":4,\"type\":\"{kind}\",{rest}}}\n");
    let (get, put) = ("\"f\":\"get\",\"key\":1", "\"f\":\"get\",\"key\":2");
    let bad = [
        event("invoke", get) + &event("invoke", get),
        event("invoke", get) + &event("ok", get) + &event("ok", get),
        event("invoke", get) + &event("ok", put),
        event("invoke", get) + &event("ok", "\"f\":\"put\""),
        event("invoke", "\"f\":\"enqueue\""),
    ];

    for text in bad {
        let history = parse(text.as_bytes(), Format::JsonLines);
        let expected = history.and_then(|history| history.operations(&model).map(drop));
        let got = operations_of(&model, text.as_bytes(), Format::JsonLines).map(drop);
        assert!(got.is_err());
        assert_eq!(got, expected, "{text}");
    }

    let reused =
        event("invoke", get) + &event("info", get) + &event("invoke", "\"f\":\"get\",\"key\":2");
    let (operations, _) =
        operations_of(&model, reused.as_bytes(), Format::JsonLines).expect("well formed");
    assert_eq!(operations.len(), 2);
}

#[test]
fn chunked_transactions_match_batch_parsing() {
    for (bytes, format) in &FIXTURES[OPERATIONS_COUNT..] {
        let Ok(Recorded::Transactions(history)) = parse_recorded(bytes, *format) else {
            panic!("transactions");
        };
        if let Ok(text) = write_transactions(&history) {
            let again = parse_in_chunks(text.as_bytes(), Format::JsonLines, &[3, 50]);
            assert_eq!(again, render(parse_recorded(text.as_bytes(), Format::JsonLines)));
        }
    }
}

fn count_events(edn: &[u8]) -> Result<usize, Error> {
    let mut count = 0;
    let mut take = |_, _| {
        count += 1;
        Ok(())
    };
    let mut reader = Reader::new(Format::JepsenEdn);
    edn.chunks(7).try_for_each(|chunk| reader.feed(chunk, &mut take))?;
    reader.finish(&mut take)?;
    Ok(count)
}

#[test]
fn event_readers_reject_an_initial_transaction_completion() {
    for completion in [":fail :value [[:append 1 2]]", ":info :value [[:w 1 2]]", ":fail", ":ok"] {
        let text = format!("{{:process 0 :f :txn :type {completion}}}");
        let rejection = Some(Error::Transaction { line: 1 });
        assert_eq!(parse(text.as_bytes(), Format::JepsenEdn).err(), rejection, "{text}");
        assert_eq!(count_events(text.as_bytes()).err(), rejection, "{text}");

        let mut reader = RecordedReader::new(Format::JepsenEdn);
        let fed = reader.feed_selected(text.as_bytes(), &mut |_| true);
        let selected = fed.and_then(|()| reader.finish_selected(&mut |_| true));
        assert_eq!(selected.err(), rejection, "{text}");
    }
}

#[test]
fn all_readers_accept_message_completions_without_steps() {
    for completion in [":fail", ":info :value nil", ":ok", ":ok :value []"] {
        let text = format!(
            "{{:process 0 :f :txn :type :invoke :value [[:send 1 2]]}}
             {{:process 0 :f :txn :type {completion}}}"
        );
        let operations = |recorded| match recorded {
            Ok(Recorded::Operations(history)) => history,
            other => panic!("{completion}: {other:?}"),
        };
        let history = operations(parse_recorded(text.as_bytes(), Format::JepsenEdn));
        assert_eq!(parse(text.as_bytes(), Format::JepsenEdn).as_ref(), Ok(&history));
        assert_eq!(count_events(text.as_bytes()), Ok(2));

        let mut reader = RecordedReader::new(Format::JepsenEdn);
        reader.feed_selected(text.as_bytes(), &mut |_| true).unwrap();
        assert_eq!(operations(reader.finish_selected(&mut |_| true)), history);

        assert_eq!(parse(write_json_lines(&history).as_bytes(), Format::JsonLines), Ok(history));
    }
}
