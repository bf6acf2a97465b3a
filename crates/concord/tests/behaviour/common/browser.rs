//! Test helpers that open an HTML report in a headless browser.
//!
//! A test script is appended to the page. It simulates user input (wheel, drag, pointer, keys,
//! buttons), and stores its results in an attribute that `--dump-dom` prints. If no browser is
//! installed, a test reports that and checks only the HTML text.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

const BROWSERS: [&str; 4] = ["chromium", "chromium-browser", "google-chrome", "chrome"];

const SCRIPT_PROLOGUE: &str = r#"<script>
const found = { errors: [] };
window.addEventListener("error", (event) => found.errors.push(event.message));
try {
"#;
const SCRIPT_EPILOGUE: &str = r#"} catch (error) { found.errors.push(String(error.stack)); }
top.document.documentElement.setAttribute("data-found", encodeURIComponent(JSON.stringify(found)));
</script>
"#;

/// The first installed browser that identifies itself as Chromium or Chrome.
pub(crate) fn browser() -> Option<&'static str> {
    let works = |name: &&&str| {
        let version = Command::new(name).arg("--version").stdin(Stdio::null()).output();
        version.is_ok_and(|it| String::from_utf8_lossy(&it.stdout).contains("Chrom"))
    };
    BROWSERS.iter().find(works).copied()
}

/// Runs `script` on the page, and returns the object `found` that the script fills in. Any
/// exception fails the test. The window is 1400 by 900 pixels unless `flags` override that.
pub(crate) fn run_script(
    browser: &str,
    dir: &Path,
    page: &str,
    script: &str,
    flags: &[&str],
) -> Value {
    open(browser, dir, &with_script(page, script), flags)
}

/// Like [`run_script`], but in a frame of this width, because a window cannot be as narrow as a
/// phone.
pub(crate) fn run_script_narrow(
    browser: &str,
    dir: &Path,
    page: &str,
    script: &str,
    width: u32,
    flags: &[&str],
) -> Value {
    let inner = with_script(page, script).replace('&', "&amp;").replace('"', "&quot;");
    let outer = format!(
        "<!doctype html><iframe width=\"{width}\" height=\"844\" style=\"border:0\" srcdoc=\"{inner}\"></iframe>"
    );
    let flags = [&["--hide-scrollbars"], flags].concat();
    open(browser, dir, &outer, &flags)
}

fn with_script(page: &str, script: &str) -> String {
    page.replace("</body>", &format!("{SCRIPT_PROLOGUE}{script}{SCRIPT_EPILOGUE}</body>"))
}

fn open(browser: &str, dir: &Path, page: &str, flags: &[&str]) -> Value {
    let file = dir.join("test.html");
    std::fs::write(&file, page).expect("an HTML report");
    let out = dir.join("dom.html");
    let log = dir.join("log.txt");
    let create = |path: &Path| std::fs::File::create(path).expect("a file");
    let profile = format!("--user-data-dir={}", dir.join("profile").display());

    let mut child = Command::new(browser)
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--no-first-run"])
        .args(["--disable-background-networking", "--disable-component-update", "--disable-sync"])
        .args(["--disable-dev-shm-usage", "--enable-logging=stderr", "--window-size=1400,900"])
        .args(flags)
        .args([profile.as_str(), "--dump-dom"])
        .arg(format!("file://{}", file.display()))
        .stdout(create(&out))
        .stderr(create(&log))
        .spawn()
        .expect("the browser starts");

    let start = Instant::now();
    while child.try_wait().expect("a child").is_none() {
        if start.elapsed() > Duration::from_secs(50) {
            child.kill().expect("a child");
            panic!("the browser did not exit");
        }
        std::thread::sleep(Duration::from_millis(20));
    }

    let log = std::fs::read_to_string(&log).unwrap_or_default();
    let console_lines: Vec<&str> = log.lines().filter(|line| line.contains("CONSOLE")).collect();
    assert_eq!(console_lines, [""; 0], "the page wrote to the console");

    let dom = std::fs::read_to_string(&out).expect("the DOM dump");
    let (_, rest) = dom.split_once("data-found=\"").expect("the results of the script");
    let (found, _) = rest.split_once('"').expect("a closing quote");
    let found: Value = serde_json::from_str(&percent_decode(found)).expect("JSON");
    assert_eq!(found["errors"], serde_json::json!([]));
    found
}

fn percent_decode(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        if byte == b'%' {
            let digits = [rest.next(), rest.next()].map(|digit| digit.unwrap_or(b'0'));
            let digits = String::from_utf8_lossy(&digits).into_owned();
            bytes.push(u8::from_str_radix(&digits, 16).expect("two digits"));
        } else {
            bytes.push(byte);
        }
    }
    String::from_utf8(bytes).expect("text")
}
