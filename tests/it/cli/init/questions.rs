//! The questions, on a real pseudo-terminal.

use super::{SERVERS, purposes, three_servers};
use crate::support::repository::{REDIS, Repository};
use crate::support::terminal::at_terminal;

const CLIENT: &str = "\
{apiVersion: v1, kind: Service, metadata: {name: cart, namespace: shop}, spec: {selector: {app: cart}, ports: [{port: 6379}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: worker, namespace: shop}, spec: {containers:
  [{name: worker, image: shop, env: [{name: CELERY_BROKER_URL, value: 'redis://cart:6379'}]}]}}
";

#[track_caller]
fn answer(repository: &Repository, options: &str, keys: &[u8]) -> String {
    let screen = at_terminal(repository, &format!("init {options}"), keys);
    assert_eq!(screen.code, 0, "{}", screen.text);
    screen.text
}

#[test]
fn invalid_answer_repeats_the_prompt() {
    let repository = three_servers();
    let screen = answer(&repository, "", b" Store \nq\n\xff\ncache\n");
    assert_eq!(screen.matches("What is web/pages?").count(), 3, "{screen}");
    assert_eq!(purposes(&repository, "."), ["queue by labels", "store by settings", "cache by settings"]);
}

#[test]
fn the_end_of_input_keeps_the_answers() {
    for keys in ["store\n\x04", "store\x04\x04"] {
        let repository = three_servers();
        answer(&repository, "", keys.as_bytes());
        assert_eq!(purposes(&repository, "."), ["queue by labels", "store by settings", ""]);
    }
}

#[test]
fn empty_answer_does_not_declare_the_guessed_purpose() {
    for (keys, purpose) in [("\n\n\n\n", "queue by client"), ("queue\n\n\n\n", "queue by settings")] {
        let repository = Repository::new(&[("redis.yaml", SERVERS), ("worker.yaml", CLIENT)]);
        let screen = answer(&repository, "", keys.as_bytes());
        assert!(screen.contains("What is shop/cart? It looks like a queue."), "{screen}");
        assert_eq!(purposes(&repository, "."), ["queue by labels", purpose, ""]);
    }
}

#[test]
fn flags_replace_the_questions() {
    for options in ["--yes", "--purpose store"] {
        let screen = answer(&three_servers(), options, b"\x04");
        assert!(!screen.contains("What is"), "{screen}");
    }
}

#[test]
fn purpose_answer_does_not_apply_to_same_named_servers() {
    let overlay = "namespace: shop\nresources: [../base]\n";
    let mixed = format!("{REDIS}---\n{}", REDIS.replace("{name: cache}", "{name: cache, namespace: web}"));
    let files = [
        ("base/redis.yaml", REDIS),
        ("base/kustomization.yaml", "resources: [redis.yaml]"),
        ("dev/kustomization.yaml", overlay),
        ("prod/kustomization.yaml", overlay),
        ("odd/a \"b\"\\\n.yaml", &mixed),
    ];
    let Some(repository) = Repository::with_tools("purpose_answer_does_not_apply_to_same_named_servers", &files) else {
        return;
    };
    answer(&repository, "", b"store\ncache\n\x04");
    assert_eq!(purposes(&repository, "odd"), ["store by settings", ""]);
    assert_eq!(purposes(&repository, "dev"), ["cache by settings"]);
    assert_eq!(purposes(&repository, "prod"), [""]);
}
