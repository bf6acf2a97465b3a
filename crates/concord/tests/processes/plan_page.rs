//! The HTML report of `concord plan`, in a headless browser.
//!
//! Tests that need more data than a small plan gives replace the report's data with synthetic
//! values.

use std::path::Path;

use crate::common::browser::{browser, run_script, run_script_narrow};
use crate::common::{concord, temp_dir};
use serde_json::{Value, json};

/// A plan with three nodes, and one candidate per name.
fn plan(names: &[&str]) -> String {
    let mut text =
        "[nodes]\na = { failure = 0.01 }\nb = { failure = 0.02 }\nc = { failure = 0.03 }\n"
            .to_owned();
    for name in names {
        let name = name.replace('\\', "\\\\").replace('"', "\\\"");
        text += &format!("[[candidate]]\nname = \"{name}\"\nreads = \"a*b + b*c + a*c\"\n");
    }
    text
}

/// The HTML report for that plan.
fn page(dir: &Path, file: &str, names: &[&str]) -> String {
    std::fs::write(dir.join(file), plan(names)).expect("a file");
    let output = concord(dir, &["plan", file, "--report", "page.html"]);
    assert!([0, 3].contains(&output.code), "{output:?}");
    std::fs::read_to_string(dir.join("page.html")).expect("an HTML report")
}

const DATA: &str = "<script type=\"application/json\" id=\"data\">";

/// Replaces the data of a report.
fn with_data(page: &str, candidates: &Value) -> String {
    let (before, rest) = page.split_once(DATA).expect("the data");
    let (_, after) = rest.split_once("</script>").expect("the end of the data");
    let data = candidates.to_string().replace('<', "\\u003c");
    format!("{before}{DATA}{data}</script>{after}")
}

/// Synthetic results for `count` candidates. Every third one has no timing data.
fn synthetic(count: usize) -> Value {
    (0..count).map(candidate).collect()
}

fn candidate(index: usize) -> Value {
    let size = index as f64 + 1.0;
    let percentiles = json!({"p50": size, "p99": 9.0 * size, "p999": 20.0 * size,
        "intervals": [[0.9 * size, 1.1 * size], [8.0 * size, 10.0 * size], [15.0 * size, 25.0 * size]]});
    let times = || (0..60).map(|step| 0.1 * 1.15_f64.powi(step));
    let cdf: Vec<(f64, f64)> = times().map(|t| (t, 1.0 - (-t / size).exp())).collect();
    let seen = |t: f64| {
        let p = 1.0 - 0.5 * (-t / size).exp();
        (t, [(p - 0.01).max(0.0), p, (p + 0.01).min(1.0)])
    };
    let curve: Vec<(f64, [f64; 3])> = std::iter::once(0.0).chain(times()).map(seen).collect();
    let load = |step: u32| {
        let read_fraction = f64::from(step) / 10.0;
        (read_fraction, size * (1.2 - read_fraction))
    };

    let dominated_by = if index == 3 { vec!["majority 0"] } else { vec![] };
    let mut outcome = json!({
        "name": format!("majority {index}"), "protocol": "quorum", "is_found": index > 4, "nodes": ["a", "b", "c", "d", "e"],
        "reads": "a*b", "writes": "a + b", "read_resilience": 2, "write_resilience": 1, "resilience": 1,
        "read_unavailability": 0.03 / size, "write_unavailability": 0.0002 * size,
        "load": 1.0 / (100.0 + size), "capacity": 100.0 + size, "network_load": 3.0, "latency": 30.0 - size,
        "certificate": {"value": 1.0, "bound": 1.0, "gap": 0.0},
        "strategy": {"reads": [[["a", "b"], 1.0]], "writes": [[["a"], 0.5], [["b"], 0.5]]},
        "load_by_read_fraction": (0..=10).map(load).collect::<Vec<_>>(),
        "partitions": cells(index), "dominated_by": dominated_by,
        "link_states": {"states": 1_048_576, "classes": 9608, "counts": {"read": {"total": 1, "side": 700_000, "none": 348_575}}},
        "claims": [{"operation": "read", "in_partition": "PC", "else": "EC", "delay_sensitivity": 2.0, "is_confirmed": true,
            "gives_up": ["availability"], "machine": "a store", "else_witness": "a read missed a write",
            "witness": "split {a b c} | {d e}: a read at d is not answered"}],
    });

    if index % 3 != 2 {
        let timing = json!({
            "method": "sampled", "error": 0.01, "consistent_at": {"0": 0.5, "10": 0.9}, "t_visibility_999_ms": 30.0 * size,
            "t_visibility_999_interval_ms": [28.0 * size, 33.0 * size], "read_latency": percentiles, "write_latency": percentiles,
            "read_cdf": cdf, "write_cdf": cdf, "consistency_curve": curve,
        });
        let (Value::Object(all), Value::Object(more)) = (&mut outcome, timing) else {
            unreachable!("both are objects")
        };
        all.extend(more);
    }
    outcome
}

/// 26 shapes by two operations and two sides: 104 rows.
fn cells(index: usize) -> Vec<Value> {
    let mut cells = Vec::new();
    for number in 0..26 {
        let kind = ["minority", "halves", "bridge"][number % 3];
        for operation in ["read", "write"] {
            for side in [["a", "b", "c"].as_slice(), &["d", "e"]] {
                let is_available = side.len() > 2 || index == 1;
                let mut cell = json!({
                    "shape": format!("split {number} {{a b c}} | {{d e}}"), "kind": kind, "operation": operation, "side": side,
                    "availability": if is_available { "side" } else { "none" }, "because": "the quorum a b is left",
                    "attainable": "linearizable", "witness": format!("witness of {index} in {number}: {operation} at {}", side[0]),
                });
                if is_available {
                    cell["model"] = json!("linearizable");
                }
                cells.push(cell);
            }
        }
    }
    cells
}

/// JavaScript helpers that simulate user input.
const SCRIPT_HELPERS: &str = r#"
const all = (what, within = document) => [...within.querySelectorAll(what)];
const visible = (node) => node.offsetParent !== null;
const at = (node, x = 5, y = 5) => { const box = node.getBoundingClientRect(); return { clientX: box.left + x, clientY: box.top + y, bubbles: true, cancelable: true }; };
const point = (node, x, y) => node.dispatchEvent(new PointerEvent("pointermove", at(node, x, y)));
const press = (node, key) => node.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true }));
const choose = (id, value) => { const node = byId(id); node.value = value; node.dispatchEvent(new Event("change")); };
const said = () => tip.hidden ? null : tip.textContent;
const cells = () => all(".cell").filter(visible);
found.fetched = performance.getEntriesByType("resource").length;
found.width = [innerWidth, document.documentElement.scrollWidth];
"#;

/// Exercises every control on a wide screen.
const INTERACTION_SCRIPT: &str = r##"
found.series = ["load", "read_cdf", "write_cdf", "staleness"].map((id) => +byId(id).dataset.series);
found.points = +byId("front").dataset.points;
found.hollow = all("#front .mark.hollow").length;
found.bands = all("#staleness .band").length;
found.missing = all(".missing").map((node) => node.textContent);
// The matrix: a cell shows its reasons on hover, and a click pins them.
const cell = cells()[4];
point(cell);
found.tip = said();
cell.dispatchEvent(new PointerEvent("pointerleave", at(cell)));
cell.click();
found.kept = byId("kept").textContent;
press(document, "Escape");
found.escaped = said();
press(cell, "ArrowRight");
found.right = document.activeElement === cells()[5];
press(document.activeElement, "ArrowDown");
found.down = document.activeElement === cells()[9];
press(document.activeElement, "Enter");
found.keptByKey = byId("kept").textContent;
found.tabStops = all('.cell[tabindex="0"]').length;
// Filters.
const rows = () => all("#grid tbody tr[data-operation]").filter(visible).length;
found.rows = [rows()];
choose("filter-kind", "bridge"); found.rows.push(rows());
choose("filter-operation", "write"); found.rows.push(rows());
byId("filter-differing").click(); found.rows.push(rows(), byId("rows-shown").textContent);
byId("filter-differing").click(); choose("filter-kind", ""); choose("filter-operation", ""); found.rows.push(rows());
// The header stays while the rows scroll.
const grid = byId("grid");
grid.scrollTop = 400;
found.stays = Math.abs(grid.querySelector("thead th").getBoundingClientRect().top - grid.getBoundingClientRect().top) < 3;
// The legend hides a candidate in every chart, and shows it again.
const chip = all("#legend .chip")[1];
chip.click();
found.without = [chip.getAttribute("aria-pressed"), +byId("load").dataset.series, +byId("front").dataset.points, cells().length, all("#claims tbody tr").filter(visible).length];
chip.click();
found.again = [chip.getAttribute("aria-pressed"), +byId("load").dataset.series];
all("#legend .all")[1].click();
found.nobody = [+byId("load").dataset.series, all(".missing")[0].textContent];
all("#legend .all")[0].click();
// Sorting: best first, then reversed. Unknown values come last.
const names = () => all("#summary tbody b").map((node) => node.textContent.slice(-1)).join("");
const head = (key) => all("#summary th button").find((node) => node.dataset.key === key);
found.order = [names()];
head("capacity").click(); found.order.push(names(), head("capacity").parentElement.getAttribute("aria-sort"));
head("read_p99").click(); found.order.push(names());
head("read_p99").click(); found.order.push(names());
found.claim = all("#claims tbody tr")[0].textContent;
found.dominated = all("#summary tr.dominated").map((row) => row.querySelector("small").textContent);
// Chart tooltips, by pointer and by key.
const load = byId("load");
point(load, 58 + (load.clientWidth - 74) / 2, 100);
found.load = said();
load.dispatchEvent(new PointerEvent("pointerleave", at(load)));
found.loadAfter = said();
press(load, "Home"); found.loadAtNone = said();
press(byId("staleness"), "Home"); found.staleness = said();
const path = () => byId("read_cdf").querySelector(".curve").getAttribute("d");
const tail = path();
byId("read_cdf").closest("figure").querySelector('button[value="linear"]').click();
found.isLinear = path() !== tail;
press(byId("front"), "ArrowRight"); found.front = said();
const stairs = () => [byId("front").dataset.front, byId("front").querySelector("svg").getAttribute("aria-label")];
found.stairs = [stairs()];
choose("front-y", "latency"); found.stairs.push(stairs());
found.options = all("#front-x option").map((node) => node.value);
// The contrast of all text with its background, in both themes.
const channels = (colour) => { const parts = colour.match(/[\d.e-]+/g).map(Number); return colour.startsWith("color(") ? [...parts.slice(0, 3).map((v) => v * 255), parts[3] ?? 1] : [...parts.slice(0, 3), parts[3] ?? 1]; };
const over = ([r, g, b, a], under) => [r, g, b].map((v, i) => v * a + under[i] * (1 - a));
const under = (node) => {
  const layers = [];
  for (let it = node; it; it = it.parentElement) { const c = channels(getComputedStyle(it).backgroundColor); if (c[3] > 0) { layers.push(c); if (c[3] === 1) break; } }
  return layers.reverse().reduce((colour, layer) => over(layer, colour), [255, 255, 255]);
};
const light = (rgb) => { const [r, g, b] = rgb.map((v) => { v /= 255; return v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4; }); return 0.2126 * r + 0.7152 * g + 0.0722 * b; };
const ratio = (a, b) => { const [x, y] = [light(a), light(b)].sort((p, q) => q - p); return (x + 0.05) / (y + 0.05); };
const poor = () => {
  const bad = [];
  for (const node of all("body *")) {
    const text = [...node.childNodes].filter((child) => child.nodeType === 3).map((child) => child.data).join("").trim();
    const box = node.getBoundingClientRect();
    if (!text || box.width === 0 || ["SCRIPT", "NOSCRIPT", "OPTION", "STYLE"].includes(node.tagName)) continue;
    const style = getComputedStyle(node), ground = under(node.closest("svg")?.parentElement ?? node);
    let solid = 1;
    for (let it = node; it; it = it.parentElement) solid *= +getComputedStyle(it).opacity;
    const ink = channels(node.namespaceURI === SVG ? style.fill : style.color);
    const contrast = ratio(over([...ink.slice(0, 3), ink[3] * solid], ground), ground);
    if (contrast < 4.5) bad.push(`${node.tagName}.${node.getAttribute("class")} ${text.slice(0, 20)}: ${contrast.toFixed(2)}`);
    found.texts = (found.texts ?? 0) + 1;
  }
  return bad;
};
all("details").forEach((node) => { node.open = true; });
found.ground = []; found.poor = [];
for (const turn of [0, 1]) {
  found.ground.push(getComputedStyle(document.body).backgroundColor);
  found.poor.push(...poor());
  byId("theme").click();
}
"##;

fn text<'a>(found: &'a Value, key: &str) -> &'a str {
    found[key].as_str().unwrap_or_else(|| panic!("{key}: {found}"))
}

#[test]
fn report_summary_matches_terminal_output() {
    let dir = temp_dir("plan-page-answers");
    let plan = "[nodes]\na = { zone = 'x' }\nb = { zone = 'y' }\n\
        [[candidate]]\nname = 'rowa'\nprotocol = 'write-all'\n[[candidate]]\nname = 'both'\nr = 2\nw = 2\n";
    std::fs::write(dir.join("p.toml"), plan).expect("a file");
    let output = concord(&dir, &["plan", "p.toml", "--report", "page.html"]);
    assert_eq!(output.code, 0, "{output:?}");
    let page = std::fs::read_to_string(dir.join("page.html")).expect("an HTML report");

    let several = concord(&dir, &["plan", "--n", "3,4,5", "--report", "sizes.html"]);
    let sizes = std::fs::read_to_string(dir.join("sizes.html")).expect("an HTML report");
    assert!(several.code == 0 && sizes.contains("<h1>3, 4 and 5 nodes</h1>"), "{several:?}");

    let Some(browser) = browser() else {
        println!("browser absent: the report of concord plan was not tested");
        return;
    };
    let cards = "found.cards = all('#answers .card').map((card) => all('li', card).map((line) => line.textContent));";
    let found = run_script(browser, &dir, &page, &format!("{SCRIPT_HELPERS}{cards}"), &[]);
    let cards: Vec<Vec<String>> = serde_json::from_value(found["cards"].clone()).expect("lines");
    let terminal = output.out.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(cards.iter().flatten().all(|line| terminal.contains(line.as_str())), "{cards:?}");
    // One card per candidate, and one with the sentences that both share.
    assert!(cards.len() == 3 && cards.iter().all(|lines| !lines.is_empty()), "{cards:?}");
    assert!(cards[0].iter().all(|line| !cards[1].contains(line)), "{cards:?}");
}

#[test]
fn report_controls_work_in_browser() {
    let dir = temp_dir("plan-page-works");
    let page = with_data(&page(&dir, "cluster.toml", &["one"]), &synthetic(4));
    let Some(browser) = browser() else {
        println!("browser absent: the report of concord plan was not tested");
        return;
    };
    println!("browser tested: {browser}");

    let found =
        run_script(browser, &dir, &page, &format!("{SCRIPT_HELPERS}{INTERACTION_SCRIPT}"), &[]);
    assert_eq!(found["fetched"], 0);
    assert_eq!(found["series"], json!([4, 3, 3, 3]));
    assert_eq!(
        (&found["points"], &found["hollow"], &found["bands"]),
        (&json!(3), &json!(1), &json!(3))
    );
    assert_eq!(found["missing"][0], "Not known, so not drawn: majority 2.");

    // The second row: reads at d and e in the first shape.
    let witness = "witness of 0 in 0: read at d";
    for field in ["tip", "kept"] {
        let tip = text(&found, field);
        assert!(
            tip.contains(witness)
                && tip.contains("none: no request completes")
                && tip.contains("the quorum a b is left"),
            "{tip}"
        );
    }
    assert_eq!(found["escaped"], Value::Null);
    assert_eq!(
        (&found["right"], &found["down"], &found["tabStops"]),
        (&json!(true), &json!(true), &json!(1))
    );
    assert!(text(&found, "keptByKey").contains("witness of 1 in 0: write at a"), "{found}");

    assert_eq!(found["rows"], json!([104, 32, 16, 8, "8 of 104 rows", 104]));
    assert_eq!(found["stays"], true);
    assert_eq!(found["without"], json!(["false", 3, 2, 312, 3]));
    assert_eq!(found["again"], json!(["true", 4]));
    assert_eq!(found["nobody"], json!([0, "No candidate is chosen above."]));
    assert_eq!(found["order"], json!(["0123", "3210", "descending", "0132", "3102"]));
    assert_eq!(found["dominated"], json!(["dominated by majority 0"]));
    let claim = text(&found, "claim");
    assert!(
        claim.contains("PC/ECgives up availability") && claim.contains("a read missed a write"),
        "{claim}"
    );

    // With 0 % reads, the synthetic load is 1.2 times `size`.
    assert!(text(&found, "load").starts_with("50 % reads"), "{found}");
    assert!(text(&found, "loadAtNone").starts_with("0 % readsmajority 34.8"), "{found}");
    assert_eq!(found["loadAfter"], Value::Null);
    assert!(
        text(&found, "staleness").contains("0 ms after the write")
            && text(&found, "staleness").contains("50 % (49 % to 51 %)"),
        "{found}"
    );
    assert_eq!(found["isLinear"], true);
    assert!(
        text(&found, "front").contains("majority")
            && text(&found, "front").contains("capacity, op/s"),
        "{found}"
    );

    // Among the candidates with a read latency, the first has the lowest latency and the last the
    // lowest load, so all are on the Pareto front.
    assert_eq!(found["stairs"][0], json!(["3", "3 candidates by load and read latency p99, ms"]));
    assert_eq!(found["stairs"][1], json!(["1", "4 candidates by load and strategy's latency, ms"]));
    let options = found["options"].as_array().expect("axes").len();
    assert!(options >= 12, "{found}");

    assert_eq!(found["ground"], json!(["rgb(252, 252, 250)", "rgb(21, 24, 28)"]));
    assert_eq!(found["poor"], json!([]), "all text needs a contrast of at least 4.5:1");
    assert!(found["texts"].as_u64() > Some(1000), "{found}");
}

const NARROW_SCRIPT: &str = r##"
found.compact = all("#grid table.compact").length;
found.looks = new Set(candidates.map((it) => it.colour + it.dash)).size;
found.wide = all("body *").filter((node) => node.getBoundingClientRect().right > innerWidth + 1 && !node.closest(".box, #legend, svg")).map((node) => node.tagName + "." + node.className);
const cell = cells()[2];
point(cell);
found.tip = said();
const box = tip.getBoundingClientRect();
found.inside = box.left >= 0 && box.right <= innerWidth && box.bottom <= innerHeight;
found.dark = getComputedStyle(document.body).backgroundColor;
"##;

#[test]
fn twelve_candidates_fit_phone_screen() {
    let dir = temp_dir("plan-page-narrow");
    let Some(browser) = browser() else { return };
    let page = with_data(&page(&dir, "cluster.toml", &["one"]), &synthetic(12));
    let flags = ["--blink-settings=preferredColorScheme=0"];
    let script = format!("{SCRIPT_HELPERS}{NARROW_SCRIPT}");
    let found = run_script_narrow(browser, &dir, &page, &script, 390, &flags);
    assert_eq!(found["width"], json!([390, 390]), "the page scrolls horizontally");
    assert_eq!(found["wide"], json!([]));
    assert_eq!(
        (&found["compact"], &found["looks"], &found["inside"]),
        (&json!(1), &json!(12), &json!(true))
    );
    assert!(text(&found, "tip").contains("witness of 2 in 0: read at a"), "{found}");
    assert_eq!(found["dark"], "rgb(21, 24, 28)");
}

const TEXT_SCRIPT: &str = r##"
found.title = document.title;
found.names = all("#summary tbody b").map((node) => node.textContent);
found.sections = all("section").filter(visible).map((section) => section.querySelector("h2").textContent);
found.images = all("img").length;
"##;

// A name that contains `</script>` must not end the script.
#[test]
fn names_are_escaped_and_empty_sections_omitted() {
    let dir = temp_dir("plan-page-names");
    let names = [
        "</script><script>document.title='taken'</script>",
        "<img src=x onerror=alert(1)>",
        "\"quoted\" & 'so' \\u003c",
    ];
    let file = "a<b>&.toml";
    let page = page(&dir, file, &names);
    assert!(!page.contains(names[0]) && !page.contains(names[1]) && !page.contains(file));
    assert_eq!(page.matches("<title>plan: a&lt;b&gt;&amp;.toml</title>").count(), 1);
    assert_eq!(page.matches("</script>").count(), 2, "the data and the script");

    let Some(browser) = browser() else { return };
    let found = run_script(browser, &dir, &page, &format!("{SCRIPT_HELPERS}{TEXT_SCRIPT}"), &[]);
    assert_eq!(found["title"], format!("plan: {file}"));
    assert_eq!(found["names"], json!(names));
    assert_eq!(found["images"], 0);

    let bare = json!([{"name": "bare", "protocol": "local", "load": null, "consistency_curve": [[null, [null, null, null]]], "read_cdf": [[0.0, null]]}]);
    let cases = [(bare, json!(["Candidates", "Details"])), (json!([]), json!(["Candidates"]))];
    for (candidates, sections) in cases {
        let found = run_script(
            browser,
            &dir,
            &with_data(&page, &candidates),
            &format!("{SCRIPT_HELPERS}{TEXT_SCRIPT}"),
            &[],
        );
        assert_eq!(found["sections"], sections);
    }
}

const LAYOUT_SCRIPT: &str = r##"
found.cut = all(".plot svg").flatMap((picture) => {
  const room = picture.getBoundingClientRect();
  const isCut = (box) => box.left < room.left - 0.5 || box.right > room.right + 0.5;
  return all("text", picture).filter((node) => isCut(node.getBoundingClientRect())).map((node) => node.textContent);
});
found.ticks = all("#load text").map((node) => node.textContent);
found.columns = all("#summary th button").map((node) => node.dataset.key);
found.stale = all("#staleness").length;
// In how many lines each part of a name stands.
const linesOf = (text) => { const range = document.createRange(); range.selectNode(text); return range.getClientRects().length; };
found.broken = all("#summary tbody b").flatMap((node) => [...node.childNodes]).filter((node) => node.nodeType === 3 && linesOf(node) > 1).map((node) => node.data);
"##;

// The data has very small loads, no node latencies, and no stale reads.
#[test]
fn labels_are_unclipped_and_absent_metrics_hidden() {
    let dir = temp_dir("plan-page-edges");
    let Some(browser) = browser() else { return };
    let mut data = synthetic(2);
    for candidate in data.as_array_mut().expect("candidates") {
        let size = if candidate["name"] == "majority 0" { 1.0 } else { 0.7 };
        candidate["name"] = json!(format!("QUORUM/QUORUM_{size}"));
        candidate["load_by_read_fraction"] = json!([[0.0, 1.9e-4 * size], [1.0, 1.1e-4]]);
        candidate["latency"] = json!(0.0);
        candidate["t_visibility_999_ms"] = json!(0.0);
        candidate["consistency_curve"] = json!([]);
    }

    let page = with_data(&page(&dir, "cluster.toml", &["one"]), &data);
    let script = format!("{SCRIPT_HELPERS}{LAYOUT_SCRIPT}");
    for found in [
        run_script(browser, &dir, &page, &script, &[]),
        run_script_narrow(browser, &dir, &page, &script, 390, &[]),
    ] {
        assert_eq!(found["cut"], json!([]));
        assert!(found["ticks"].to_string().contains("1.5 × 10⁻⁴"), "{found}");
        assert_eq!(found["broken"], json!([]));
        let columns = found["columns"].as_array().expect("columns");
        assert!(columns.contains(&json!("load")) && !columns.contains(&json!("latency")));
        assert_eq!(found["stale"], json!(0), "no staleness chart without stale reads");
    }
}

#[test]
fn report_loads_no_external_resources() {
    let dir = temp_dir("plan-page-network");
    let page = page(&dir, "cluster.toml", &["one", "two"]);
    assert!(
        !page.contains("http:")
            && !page.contains("https:")
            && !page.contains("src=")
            && !page.contains("url(\"")
    );
    assert!(page.contains("default-src 'none'"));
    assert!(!page.contains("innerHTML"), "user input must never become markup");
}

#[test]
fn unwritable_report_fails_before_planning() {
    let dir = temp_dir("plan-page-refused");
    std::fs::write(dir.join("cluster.toml"), plan(&["one"])).expect("a file");
    let output = concord(&dir, &["plan", "cluster.toml", "--report", "absent/page.html"]);
    assert_eq!((output.code, output.out.as_str()), (2, ""));
    assert!(output.err.contains("absent/page.html"), "{output:?}");
}
