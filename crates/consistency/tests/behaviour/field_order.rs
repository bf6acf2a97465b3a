//! The order of fields affects neither the detection of a format nor the history.

use consistency::Format;
use consistency::history::{Recorded, parse_recorded};
use testkit::Random;

/// Shuffles the fields of each map. In a template, `|` separates the fields between `<` and `>`.
fn shuffled(template: &str, random: &mut Random) -> String {
    let mut text = template.to_owned();
    while let Some(start) = text.rfind('<') {
        let end = start + text[start..].find('>').unwrap();
        let mut fields: Vec<&str> = text[start + 1..end].split('|').collect();
        fields.sort_by_cached_key(|_| random.index(1_000));
        let map = format!("{{{}}}", fields.join(", "));
        text.replace_range(start..=end, &map);
    }
    text
}

#[track_caller]
fn check(format: Format, template: &str) {
    let read = |seed| {
        let text = shuffled(template, &mut Random::new(seed));
        assert_eq!(Format::detect(text.as_bytes()), Some(format), "{text}");
        match parse_recorded(text.as_bytes(), format) {
            Ok(Recorded::Operations(history)) => history,
            Ok(Recorded::Transactions(history)) => history.as_operations().unwrap(),
            other => panic!("{other:?}: {text}"),
        }
    };
    let first = read(0);
    assert_eq!(first.operations_count(), 1);
    (1..200).for_each(|seed| assert_eq!(read(seed), first, "seed {seed}"));
}

#[test]
fn json_lines_have_any_field_order() {
    for template in [
        r#"<"client":"a"|"f":"cas"|"key":"x"|"value":[1,2]|"result":true|"start":1|"end":2>"#,
        r#"<"value":[["w","x",1]]|"start":1|"end":2|"info":"\"}"|"data":[[1]]|"params":{}>"#,
        r#"<"process":"nemesis"|"type":"info"|"f":"kill"|"value":1.5>
           <"process":0|"type":"invoke"|"f":"txn"|"value":[["r","x",null]]|"time":1>
           <"process":0|"type":"ok"|"f":"txn"|"value":[["r","x",1]]|"time":2>"#,
    ] {
        check(Format::JsonLines, template);
    }
    let long = "x".repeat(5_000);
    check(
        Format::JsonLines,
        &format!(r#"<"data":["{long}"]|"process":0|"type":"invoke"|"f":"read">"#),
    );
}

#[test]
fn dbcop_has_any_field_order() {
    check(
        Format::DbcopJson,
        r#"<"params":{"f":1}|"author":"process"|"info":""|"start":"a"|"end":"b"|"data":[[
             <"events":[{"Write":<"variable":0|"version":1>}]|"committed":true>]]>"#,
    );
}

#[test]
fn edn_has_any_field_order() {
    let get = r#"<:process 0|:type :invoke|:f :get|:key "a :time }"|:value nil>
                 <:process 0|:type :ok|:f :get|:key "a :time }"|:value "">"#;
    check(Format::KeyValueLog, get);
    check(Format::JepsenEdn, &get.replace(r#":value """#, ":value nil"));
    check(Format::JepsenEdn, &get.replace('>', "|:time 1>"));
}
