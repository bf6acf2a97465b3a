//! Script test helpers: a determinism check that runs random scripts on two stores, one of which
//! restarts from snapshots, and a check of deep recursion.

use testkit::Random;

use crate::store::Store;

const KEYS: &[&str] = &["'a'", "'b'", "'c'", "'list'", "KEYS[1]", "'hash'", "'set'"];

/// Generates a random Lua expression. Most of them evaluate without an error.
fn value(random: &mut Random, depth: usize) -> String {
    let key = random.pick(KEYS);
    if depth > 3 {
        return random.pick(&["1", "'x'", "nil", "{}", "ARGV[1]", "t", "0.1"]).to_owned();
    }

    let mut inner = || value(random, depth + 1);
    let (first, second) = (inner(), inner());
    match random.index(24) {
        0 => format!("redis.call('GET', {key})"),
        1 => format!("redis.pcall('INCR', {key})"),
        2 => format!("redis.pcall('SET', {key}, tostring({first}), 'PX', 1 + #tostring({second}))"),
        3 => format!("redis.pcall('RPUSH', 'list', tostring({first}))"),
        4 => "redis.call('LRANGE', 'list', 0, 5)".to_owned(),
        5 => format!("redis.call('DEL', {key})"),
        6 => format!("redis.call('PTTL', {key})"),
        7 => format!("cjson.encode({{{first}, {second}}})"),
        8 => format!("tostring({first}) .. tostring({second})"),
        9 => "math.random(1000)".to_owned(),
        10 => format!("redis.pcall('HSET', 'hash', tostring({first}), tostring({second}))"),
        11 => "redis.call('HGETALL', 'hash')".to_owned(),
        12 => format!("redis.pcall('SADD', 'set', tostring({first}))"),
        13 => "redis.call('SMEMBERS', 'set')".to_owned(),
        14 => format!("({first}) == ({second})"),
        15 => format!("(function(...) return select('#', ...) end)({first}, {second})"),
        16 => format!("{{[{{}}] = {first}, x = {second}}}"),
        17 => format!("redis.sha1hex(tostring({first}))"),
        18 => "redis.call('TIME')".to_owned(),
        19 => "redis.pcall('SRANDMEMBER', 'set')".to_owned(),
        20 => format!("({first}) + ({second})"),
        21 => format!("table.concat({{tostring({first}), tostring({second})}}, ',')"),
        22 => format!("({first}) or ({second})"),
        _ => {
            format!("string.format('%s %5.3g', tostring({first}), math.sin({}))", random.index(99))
        }
    }
}

fn script(random: &mut Random) -> String {
    let mut text = "local t = {} ".to_owned();
    for _ in 0..random.index(4) {
        let (first, second) = (value(random, 1), value(random, 1));
        text.push_str(&match random.index(5) {
            0 => format!("t[#t + 1] = {first} "),
            1 => format!("for i = 1, {} do t[i] = {first} end ", random.index(5)),
            2 => format!("if {first} then t.x = {second} end "),
            3 => format!("t[tostring({first})] = {second} "),
            _ => format!(
                "local ok, e = pcall(function() return {first} end) t[#t + 1] = tostring(e) "
            ),
        });
    }

    match random.index(60) {
        0 => text + "while true do redis.call('APPEND', 'a', 'x') end",
        1..=5 => {
            text + "for k, v in pairs(t) do t[#t + 1] = tostring(k) .. tostring(v) end return t"
        }
        6..=9 => text + "error(t[1])",
        _ => format!("{text}return {{{}, t}}", value(random, 0)),
    }
}

/// Sends the same calls to both stores, and compares the replies. Returns the number of restarts.
pub(crate) fn compare(seed: u64, calls: usize) -> usize {
    let mut random = Random::new(seed);
    let (mut steady, mut restarting) = (Store::with_budget(100_000), Store::with_budget(100_000));
    let (mut known, mut restarts) = (Vec::<String>::new(), 0);

    for _ in 0..calls {
        let text = script(&mut random);
        let call = match random.index(10) {
            0 => vec!["SCRIPT".to_owned(), "LOAD".to_owned(), text],
            1 | 2 if !known.is_empty() => {
                let at = random.index(known.len());
                ["EVALSHA", &known[at], "1", "b", "7"].map(str::to_owned).to_vec()
            }
            3 => vec!["DEL".to_owned(), "a".to_owned(), "list".to_owned()],
            _ => ["EVAL", &text, "1", "b", "7"].map(str::to_owned).to_vec(),
        };

        let call: Vec<&str> = call.iter().map(String::as_str).collect();
        let replies = [&mut steady, &mut restarting].map(|store| store.text(&call));
        assert_eq!(replies[0], replies[1], "seed {seed}: {call:?}");

        if call[1] == "LOAD" && replies[0].starts_with('$') {
            known.extend(replies[0].lines().nth(1).map(str::to_owned));
        }
        if random.index(10) == 0 {
            restarting.restart();
            restarts += 1;
        }
    }

    assert_eq!(steady.machine, restarting.machine);
    restarts
}

/// Runs `innermost` at a depth of `levels`, for each kind of recursion that uses the native stack.
pub(crate) fn nest(levels: usize, innermost: &str) {
    for recursion in [
        "pcall(f)",
        "xpcall(error, f)",
        "('x'):gsub('x', f)",
        "table.sort({1, 2}, f)",
        "table.foreach({1}, f)",
        "coroutine.wrap(f)()",
        "local x = setmetatable({}, {__index = f}).x",
        "local x = setmetatable({}, {__concat = f}) .. 'x'",
    ] {
        let script = format!(
            "local depth = 0 local function f() depth = depth + 1 if depth == {levels} then {innermost} else {recursion} end return 'x' end \
             f() return depth"
        );
        assert_eq!(Store::new().eval(&script), format!(":{levels}\r\n"), "{recursion}");
    }
}
