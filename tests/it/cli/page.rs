//! The page of `-o html` in a real browser: what is typed finds, nothing is asked of any network, no name runs a script.

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use std::{fs, thread};

use serde_json::json;

use super::report_teams::company;
use crate::support::command::piped;
use crate::support::left_out::left_out;
use crate::support::policy::file_with_only;
use crate::support::statefulset::statefulset;

/// What a name would do if it were markup.
const HOSTILE: &str = "</style></script><script>document.title='taken'</script><img src=http://far.example/a onerror=\"document.title='taken'\">";

/// What a browser asks for by itself, whatever it shows.
const OWN: [&str; 2] = ["google.com", "googleapis.com"];

/// A headless browser whose every request goes to a proxy of ours.
struct Browser {
    proxy: String,
    requests: Receiver<String>,
}

impl Browser {
    /// Nothing, said loudly, where Chromium is not installed.
    fn find(test: &str) -> Option<Self> {
        if Command::new("chromium").arg("--version").output().is_err() {
            left_out(test, "chromium is not installed");
            return None;
        }
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = listener.local_addr().unwrap().to_string();
        let (asked, requests) = channel();
        thread::spawn(move || {
            for connection in listener.incoming() {
                let mut line = String::new();
                let connection = connection.unwrap();
                connection.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
                // The browser waits for an answer until the request is counted.
                let mut reader = BufReader::new(connection);
                let _ = reader.read_line(&mut line);
                if asked.send(line).is_err() {
                    return;
                }
            }
        });
        Some(Self { proxy, requests })
    }

    /// The document as it stands once its scripts have run.
    fn open(&self, folder: &Path, page: &str, fragment: &str) -> String {
        let output = self.run(folder, page, fragment, "--dump-dom");
        let dom = String::from_utf8(output.stdout).unwrap();
        assert!(dom.contains("</html>"), "{}", String::from_utf8_lossy(&output.stderr));
        dom
    }

    fn count_sheets(&self, folder: &Path, page: &str, fragment: &str) -> usize {
        let file = folder.join("page.pdf");
        self.run(folder, page, fragment, &format!("--print-to-pdf={}", file.display()));
        String::from_utf8_lossy(&fs::read(file).unwrap()).matches("/Type /Page\n").count()
    }

    fn run(&self, folder: &Path, page: &str, fragment: &str, task: &str) -> Output {
        let file = folder.join("page.html");
        fs::write(&file, page).unwrap();
        let mut chromium = Command::new("chromium");
        chromium.args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run"]);
        chromium.args(["--disable-background-networking", "--disable-component-update", "--disable-sync", task]);
        chromium.arg(format!("--user-data-dir={}", folder.join("profile").display()));
        chromium.arg(format!("--proxy-server={}", self.proxy)).arg("--virtual-time-budget=5000");
        chromium.arg(format!("file://{}{fragment}", file.display())).output().unwrap()
    }

    /// What pages have asked for since the last call.
    fn requests(&self) -> Vec<String> {
        let is_own = |line: &String| OWN.iter().any(|host| line.contains(host));
        self.requests.try_iter().filter(|line| !line.is_empty() && !is_own(line)).collect()
    }
}

/// The workloads that are shown.
fn shown(dom: &str) -> usize {
    let all = dom.split("<details class=\"workload").skip(1);
    let tags = all.map(|workload| workload.split('>').next().unwrap());
    tags.filter(|tag| !tag.contains("hidden") && !tag.contains("folded")).count()
}

#[test]
fn html_page_searches_escapes_names_and_makes_no_requests() {
    let Some(browser) = Browser::find("html_page_searches_escapes_names_and_makes_no_requests") else { return };
    let mut hostile = statefulset(HOSTILE).args(&[]).build();
    hostile["metadata"]["labels"] = json!({ HOSTILE: HOSTILE });
    hostile["spec"]["template"]["spec"]["containers"][0]["name"] = json!(HOSTILE);
    let ledger = statefulset("ledger").namespace("shop").args(&["--maxmemory", "1gb"]).build();
    let page = piped(&["check", "-", "-o", "html"], format!("---\n{hostile}\n---\n{ledger}\n")).out;
    let folder = tempfile::tempdir().unwrap();

    let dom = browser.open(folder.path(), &page, "");
    assert!(dom.contains("<title>Redis on Kubernetes"), "a name has run a script");
    assert!(!dom.contains("<img"), "a name has become markup");
    assert_eq!(shown(&dom), 2);
    let found = browser.open(folder.path(), &page, "#search=SHOP%20maxmemory-above");
    assert_eq!(shown(&found), 1);
    assert!(found.contains("1 of 2 shown"), "{found}");
    assert_eq!(browser.requests(), Vec::<String>::new(), "the page has asked for something");

    // The proxy would have seen it.
    browser.open(folder.path(), "<img src='http://far.example/a'>", "");
    assert!(browser.requests().iter().any(|line| line.contains("far.example")));
}

#[test]
fn long_table_is_collapsed_and_search_covers_all_rows() {
    let Some(browser) = Browser::find("long_table_is_collapsed_and_search_covers_all_rows") else { return };
    let sets: Vec<_> = (0..60).map(|number| statefulset(&format!("cache-{number}x")).build()).collect();
    let page = piped(&["check", "-", "-o", "html"], json!(sets).to_string()).out;
    let folder = tempfile::tempdir().unwrap();
    let shown_at = |fragment| shown(&browser.open(folder.path(), &page, fragment));
    assert_eq!(["", "#search=cache-59x", "#w59"].map(shown_at), [25, 1, 60]);
    assert_eq!(browser.count_sheets(folder.path(), &page, "#w0"), 2);
}

/// Lists the headings and the workloads that the table shows, in their order.
fn outline(dom: &str) -> Vec<&str> {
    let table = dom.split_once("<div id=\"rows\"").unwrap().1.split_once("<button").unwrap().0;
    let mut lines = Vec::new();
    for (before, row) in table.split("</details>").filter_map(|part| part.split_once("<details")) {
        lines.extend(before.split_once("<h3>").map(|(_, heading)| heading.split_once(" <").unwrap().0));
        if !row.split_once('>').unwrap().0.contains("hidden") {
            lines.push(row.split_once("<bdi>").unwrap().1.split_once('<').unwrap().0);
        }
    }
    lines
}

#[test]
fn combined_page_groups_and_filters_by_cluster() {
    let Some(browser) = Browser::find("combined_page_groups_and_filters_by_cluster") else { return };
    let repository = super::report_clusters::save_audits(&json!("eu"));
    let page = repository.plimsoll("report --combine prod.json staging.json -o html").out;
    let folder = tempfile::tempdir().unwrap();
    let grouped = browser.open(folder.path(), &page, "#group=cluster");
    assert_eq!(outline(&grouped), ["eu", "cart", "pages", "staging", "cart"]);
    assert_eq!(outline(&browser.open(folder.path(), &page, "#cluster=staging")), ["cart"]);
}

#[test]
fn the_page_groups_and_filters_by_team_and_namespace() {
    let Some(browser) = Browser::find("the_page_groups_and_filters_by_team_and_namespace") else { return };
    let page = piped(&["check", "-", "-o", "html", "--team-label", "team"], json!(company()).to_string()).out;
    let folder = tempfile::tempdir().unwrap();
    let open = |fragment| browser.open(folder.path(), &page, fragment);
    let dom = open("");
    assert_eq!(outline(&dom), ["payments", "cart", "ledger", "search", "zebra", "(none)", "wombat"]);
    assert!(
        dom.contains("payments <small>2 Redis, 1 will run out of memory, 2 can lose data, 2 without a password<"),
        "{dom}"
    );
    assert_eq!(outline(&open("#team=payments&group=namespace")), ["shop", "cart", "billing", "ledger"]);
    assert_eq!(outline(&open("#namespace=shop&group=")), ["cart", "zebra"]);
    assert_eq!(outline(&open("#team=payments&show=memory")), ["payments", "cart"]);
    assert_eq!(shown(&open("#team=nobody")), 0);
}

/// Returns what the rows show before they are opened.
fn rows(page: &str) -> Vec<&str> {
    page.split("<summary>").skip(1).map(|row| row.split_once("</summary>").unwrap().0).collect()
}

#[test]
fn rows_have_memory_bars_and_are_sorted_worst_first() {
    let with = |name, maxmemory| statefulset(name).args(&["--maxmemory", maxmemory]).build();
    let sets = json!([with("fits", "256mb"), with("above", "2gb"), with("far-above", "70gb"), with("unbounded", "0")]);
    let page = piped(&["check", "-", "-o", "html"], sets.to_string()).out;
    let rows = rows(&page);
    assert_eq!(rows.len(), 4);
    for (row, name) in rows.iter().zip(["unbounded", "far-above", "above", "fits"]) {
        assert!(row.contains(&format!("<bdi>{name}</bdi>")) && row.contains("<svg class=\"bar\""), "{row}");
    }
    assert!(page.contains("3 of 4 workloads have no memory cap") && page.contains(">Memory when full<"));
    assert!(page.contains("<li class=\"zero\"><a href=\"#show=open\"><strong>0<"));
}

#[test]
fn a_server_at_risk_is_never_shown_with_nothing_found() {
    let policy = file_with_only("baseline", &["maxmemory-missing"]);
    let mut ignored = statefulset("ignored").build();
    ignored["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "maxmemory-missing"});
    let sets = json!([ignored, statefulset("above").args(&["--maxmemory", "2gb"]).build()]);
    let page = piped(&["check", "-", "-o", "html", "--policy", &policy], sets.to_string()).out;
    assert!(page.contains("2 of 2 workloads have no memory cap") && !page.contains("nothing found"), "{page}");
    assert!(rows(&page)[0].contains("1 suppressed") && rows(&page)[1].contains("not reported by this policy"));
}
