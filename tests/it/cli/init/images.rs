//! Copies of public images: `init` asks, and the answer reaches the files and the webhook.

use serde_json::Value;

use super::other_files::render;
use super::{init, read, settings};
use crate::support::chart::helms;
use crate::support::command::piped;
use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::terminal::at_terminal;

const COPY: &str = "images.example.com/docker-remote/redis";
const PAGES: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: pages, namespace: shop, annotations: {plimsoll.dev/purpose: cache}}
spec:
  selector: {matchLabels: {app: pages}}
  template:
    metadata: {labels: {app: pages}}
    spec:
      containers:
      - name: redis
        image: images.example.com/docker-remote/redis:7.4.11
        resources: {limits: {memory: 1Gi}}
";

fn pages() -> Repository {
    Repository::new(&[("redis.yaml", PAGES)])
}

fn gets_maxmemory(repository: &Repository) -> bool {
    repository.plimsoll("fix redis.yaml --diff").out.contains("--maxmemory")
}

#[test]
fn guessed_image_alias_is_not_applied_until_confirmed() {
    let repository = pages();
    assert!(init(&repository, "-y --webhook --profile baseline").out.contains(&format!("{COPY}: like redis")));
    assert!(!settings(&repository).contains_key("image") && !gets_maxmemory(&repository));
    assert!(!read(&repository, super::VALUES).contains(COPY));
    let tried = repository.plimsoll("try redis.yaml").out.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(tried.contains("like: redis}` to `images`"), "{tried}");

    let text = read(&repository, "plimsoll.toml");
    let confirmed = text.replace("# [[image]]\n# match", "[[image]]\nmatch").replace("# like =", "like =");
    repository.write("plimsoll.toml", &confirmed);
    assert!(gets_maxmemory(&repository));
    let tried = repository.plimsoll("try redis.yaml").out;
    assert!(tried.contains("--maxmemory") && !tried.contains("`images`"), "{tried}");
}

#[test]
fn only_yes_or_a_public_image_confirms_a_guess() {
    for (keys, like) in [
        ("\n\n\n", None),
        ("no\n\n\n", None),
        ("Y\n\n\n", Some("redis")),
        ("nginx\nredis:7.2\n\n\n", Some("redis:7.2")),
    ] {
        let repository = pages();
        let screen = at_terminal(&repository, "init", keys.as_bytes());
        assert!(screen.code == 0 && screen.text.contains(&format!("Is {COPY} a copy of redis?")), "{}", screen.text);
        let written = settings(&repository);
        assert_eq!(written.get("image").and_then(|images| images[0]["like"].as_str()), like, "{keys:?}");
        assert_eq!(gets_maxmemory(&repository), like.is_some(), "{keys:?}");
    }
}

#[test]
fn image_alias_reaches_the_webhook_through_helm_values() {
    let repository = pages();
    init(&repository, &format!("--webhook --image-like {COPY}=redis"));
    repository.write(
        "policy.yaml",
        "{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {name: all}, spec: {}}",
    );
    for helm in helms("image_alias_reaches_the_webhook_through_helm_values") {
        let rendered = render(helm, &repository);
        let deployment = documents(&rendered).into_iter().find(|object| object["kind"] == "Deployment").unwrap();
        let args = deployment["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
        let option = args.iter().filter_map(Value::as_str).find(|word| word.starts_with("--image-like")).unwrap();
        let tried = repository.plimsoll(&format!("try redis.yaml --no-config --policy policy.yaml {option}")).out;
        assert!(tried.contains("632mb"), "{tried}");
        let audited = piped(&["audit", "--from-dump", "-"], format!("{rendered}\n---\n{PAGES}"));
        assert!(audited.out.contains("maxmemory-missing") && audited.err.is_empty(), "{}{}", audited.out, audited.err);
    }
}

#[test]
fn invalid_image_alias_is_rejected() {
    for (entry, mistake) in
        [("r.example/*=redis", "any name"), ("r.example/a=nginx", "not a Redis"), ("a", "IMAGE=PUBLIC")]
    {
        let refused = pages().plimsoll(&format!("init --image-like {entry}"));
        assert!(refused.code == 2 && refused.err.contains(mistake), "{}", refused.err);
    }
    let repository = pages();
    repository.write("plimsoll.toml", "[[image]]\nmatch = 'r.example/a'\nlike = 'nginx'\n");
    let refused = repository.check(".");
    assert!(refused.code == 2 && refused.err.contains("plimsoll.toml:1:1: `nginx` is not"), "{}", refused.err);
}
