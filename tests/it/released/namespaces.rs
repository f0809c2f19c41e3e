//! A baseline or a report from before 0.11 lacks the namespace that an Argo CD Application gives a workload.

use serde_json::{Value, json};

use super::{file_of, items, read};
use crate::support::repository::Repository;

const SERVER: &str = "apps/cart/redis.yaml";

fn recorded(name: &str) -> String {
    read(file_of("e23409b2", &format!("argo/{name}")))
}

/// The saved files are beside the repository, which is checked as a whole.
fn repository() -> Repository {
    let repository = Repository::new(&[("app.yaml", &recorded("app.yaml")), (SERVER, &recorded(SERVER))]);
    for name in ["baseline.json", "report.json"] {
        repository.write(&format!("../{name}"), &recorded(name));
    }
    repository
}

/// Returns the exit code under the baseline, and the namespace and file of each finding that it does not accept.
fn check_with_baseline(repository: &Repository) -> (i32, Vec<(String, String)>) {
    let answer = repository.check(". --profile baseline --baseline ../baseline.json -o json");
    let report = answer.json();
    assert!(!items(&report["findings"]).is_empty(), "{report}");
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let mut counted = Vec::new();
    for finding in items(&report["findings"]).iter().filter(|finding| finding["suppressedBy"] != "baseline") {
        counted.push((text(&finding["workload"]["namespace"]), text(&finding["workloadFile"])));
    }
    (answer.code, counted)
}

fn count_recorded_findings(name: &str) -> usize {
    let report: Value = serde_json::from_str(&recorded(name)).unwrap();
    assert!(items(&report["findings"]).iter().all(|finding| finding["workload"]["namespace"] == ""), "{report}");
    items(&report["findings"]).len()
}

#[test]
fn a_baseline_without_namespaces_accepts_the_same_findings() {
    assert_eq!(check_with_baseline(&repository()), (0, Vec::new()));
}

#[test]
fn a_baseline_without_namespaces_hides_no_finding_of_another_file() {
    let repository = repository();
    repository.write("test.yaml", &recorded("app.yaml").replace("cart", "test").replace("shop}", "test}"));
    repository.write("apps/test/redis.yaml", &recorded(SERVER));
    let other = ("test".to_owned(), "./apps/test/redis.yaml".to_owned());
    assert_eq!(check_with_baseline(&repository), (14, vec![other; count_recorded_findings("baseline.json")]));
}

#[test]
fn a_baseline_with_another_namespace_hides_no_finding() {
    let repository = repository();
    repository.write("app.yaml", &recorded("app.yaml").replace("shop}", "test}"));
    repository.write("../baseline.json", &repository.check(". --profile baseline -o json").out);
    repository.write("app.yaml", &recorded("app.yaml"));
    let moved = ("shop".to_owned(), format!("./{SERVER}"));
    assert_eq!(check_with_baseline(&repository), (14, vec![moved; count_recorded_findings("baseline.json")]));
}

#[test]
fn a_report_without_namespaces_has_the_same_findings() {
    let repository = repository();
    let now = repository.check(". --profile production -o json");
    assert_eq!(now.json()["workloads"][0]["object"]["namespace"], "shop");
    repository.write("../now.json", &now.out);
    let unchanged = count_recorded_findings("report.json");
    let expected =
        json!({"new": 0, "worse": 0, "fixed": 0, "suppressed": 0, "gone": 0, "unseen": 0, "unchanged": unchanged});
    for selection in ["", "--namespace shop"] {
        let answer = repository.plimsoll(&format!("report diff ../report.json ../now.json -o json {selection}"));
        assert_eq!((answer.code, &answer.json()["summary"]), (0, &expected), "{selection}: {}", answer.err);
    }
}
