//! Turning the append-only file on: the printed steps pass `check --before`, and name what the webhook needs.

use super::{Compared, QUEUE, annotated, compare, edited};
use crate::support::repository::Repository;

const RULE: &str = "aof-enabled-over-rdb";
const SNAPSHOTS_ONLY: &str = include_str!("../../fixtures/deployed/step-undone-by-restart.yaml");

#[test]
fn the_advised_annotation_or_a_new_confirmation_passes() {
    let off = edited(QUEUE, &[("--appendonly, \"yes\"", "--appendonly, 'no'")]);
    let ignore = format!("plimsoll.dev/ignore: {RULE}");
    let confirm = "kubectl -n shop annotate --overwrite statefulset/queue \
                   plimsoll.dev/aof-written=$(kubectl -n shop get statefulset/queue -o jsonpath={.metadata.generation})";
    let Compared { advised, .. } = compare(&off, QUEUE);
    assert!(advised.contains(&ignore) && advised.iter().any(|words| words == confirm), "{advised:?}");
    compare(&off, &annotated(QUEUE, &ignore)).passes_as(&["restarted"]);

    let confirmed = "plimsoll.dev/aof-written: '3'";
    compare(&off, &annotated(QUEUE, confirmed)).passes_as(&["restarted"]);
    compare(&annotated(&off, confirmed), &annotated(QUEUE, confirmed)).fails_for("high", "comes up empty");
}

#[test]
fn fix_prints_the_confirmation_and_its_edit_passes() {
    let repository = Repository::new(&[("old/redis.yaml", SNAPSHOTS_ONLY), ("new/redis.yaml", SNAPSHOTS_ONLY)]);
    let held = repository.plimsoll("fix new --suggested").out;
    assert!(held.contains("kubectl -n shop annotate --overwrite statefulset/jobs plimsoll.dev/aof-written="), "{held}");
    let command = held.split('`').find(|words| words.starts_with("plimsoll fix new --workload")).unwrap();
    repository.plimsoll(command.strip_prefix("plimsoll ").unwrap());
    let fixed = std::fs::read_to_string(repository.root().join("new/redis.yaml")).unwrap();
    assert!(fixed.contains("--appendonly"), "{fixed}");
    Compared::of(&repository.check("new --before old -o json")).passes_as(&["restarted"]);
}
