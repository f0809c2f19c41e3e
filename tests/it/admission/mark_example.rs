//! The example in docs/development/architecture.md: the mark of one StatefulSet after a create, the same apply, and a raised limit.

use plimsoll::patch::MARK_ANNOTATION;
use serde_json::{Value, json};

use crate::docs::blocks_of;
use crate::support::command::root;
use crate::support::namespace::Namespace;

#[test]
fn the_architecture_page_shows_the_mark_after_each_step() {
    let blocks = blocks_of(&root().join("docs/development/architecture.md"));
    let manifest = blocks.iter().find(|block| block.language == "yaml").unwrap();
    let manifest: Value = serde_saphyr::from_str(&manifest.text).unwrap();
    let mut raised = manifest.clone();
    raised["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!("2Gi");

    let mut namespace = Namespace::with_only("production", &["memory-request-below-limit", "maxmemory-missing"]);
    let (created, _) = namespace.apply(&manifest, None);
    let (applied_again, _) = namespace.apply(&manifest, Some(&created));
    let (updated, _) = namespace.apply(&raised, Some(&applied_again));
    assert_eq!(applied_again["spec"], created["spec"]);

    let written = [created, applied_again, updated].map(|stored| {
        serde_json::from_str::<Value>(stored["metadata"]["annotations"][MARK_ANNOTATION].as_str().unwrap()).unwrap()
    });
    let marks = blocks.iter().filter(|block| block.language == "json");
    let shown: Vec<Value> = marks.map(|block| serde_json::from_str(&block.text).unwrap()).collect();
    assert_eq!(shown, written, "the marks are {}", json!(written));
}
