//! Lives of a Redis on the real node: each sequence of operations is walked twice with the same manifests, with Plimsoll
//! and without. Held after each step: nothing started again that would not have without Plimsoll, and the server has the
//! maxmemory that is right, or the answer says why not.
//!
//! The sequences are data, in `tests/fixtures/lives`. `cargo test --test it walked::recreated -- --ignored` walks one.

mod judge;
mod life;
mod observed;
mod page;
mod walk;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Once, OnceLock, PoisonError};
use std::thread;

use serde_json::{Value, json};

use self::judge::Right;
use self::life::{Life, folder};
use self::page::{Walked, assert_page_shows};
use self::walk::{walk_with, walk_without};
use super::{BUSY, Node, shared};

/// How many lives are walked side by side. Two processors are busy with them; with more kubectl gives up at times.
const AT_ONCE: usize = 6;
/// How many volumes there are for the claims of all lives.
const VOLUMES: usize = 100;

macro_rules! lives {
    ($($name:ident),* $(,)?) => {
        /// In the order of the table.
        const LIVES: &[(&str, &OnceLock<Result<Walked, String>>)] = &[$((stringify!($name), {
            static WALKED: OnceLock<Result<Walked, String>> = OnceLock::new();
            &WALKED
        })),*];

        mod walked {
            $(#[test]
            #[ignore = "long: `make test-all` runs it"]
            fn $name() {
                super::assert_right(stringify!($name));
            })*
        }
    };
}

lives!(
    everyday,
    server_side,
    two_managers,
    released,
    released_by_helm_4,
    half_upgraded,
    undone,
    recreated,
    recreated_deployment,
    deleted,
    deleted_long_after,
    replaced_long_after,
    deleted_without_claim,
    own_value_in_args,
    own_value_in_configmap,
    own_value_rolled_back,
    grown_and_rolled_back,
    raised_above_the_limit,
    raised_in_configmap,
    set_before_configmap,
    under_quota,
    made_by_operator,
    debugged,
    bare_pod,
    glass_broken,
    restored,
    older,
    adopted_and_undone,
    full_node,
    limit_above_free,
    autoscaled,
    resized,
    retained_volume,
    existing_cache,
    claimed_beforehand,
    created_past_mutate,
    synced_past_mutate,
    plimsoll_away,
    trial,
    back_to_warn,
    uninstalled,
);

/// Walks a life unless somebody did.
fn walked(node: &'static Node, name: &str) -> &'static Result<Walked, String> {
    let (_, walked) = LIVES.iter().find(|(known, _)| *known == name).unwrap();
    walked.get_or_init(|| {
        let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
        add_volumes(node);
        let life = Life::read(name);
        let name = name.replace('_', "-");
        let walks = thread::scope(|scope| {
            let with = scope.spawn(|| walk_with(node, &name, &life));
            let without = catch_unwind(AssertUnwindSafe(|| walk_without(node, &name, &life)));
            (with.join(), without)
        });
        match walks {
            (Ok(with), Ok(without)) => Ok(Walked { life, with, without }),
            (Err(why), _) | (_, Err(why)) => Err(message(why.as_ref())),
        }
    })
}

fn message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|&text| text.to_owned())).unwrap_or_default()
}

/// Holds each step of a life against what is right.
#[track_caller]
fn assert_right(name: &str) {
    let Some(node) = shared(name) else { return };
    let walked = walked(node, name).as_ref().unwrap_or_else(|why| panic!("{name}: {why}"));
    let mut right = Right::default();
    let mut wrong = Vec::new();
    for (step, (with, without)) in walked.life.steps.iter().zip(walked.with.iter().zip(&walked.without)) {
        right = right.after(step);
        let found = right.judge(step, with, without);
        match (&step.shortfall, found.is_empty()) {
            (None, false) => wrong.push(format!("{}\n- {}", step.run.trim(), found.join("\n- "))),
            (Some(_), true) => wrong.push(format!("{}\n- it is right now: take its `shortfall` off", step.run.trim())),
            _ => {}
        }
    }
    assert!(wrong.is_empty(), "{name}:\n{}", wrong.join("\n"));
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn lifecycle_results_match_the_documented_table() {
    let Some(node) = shared("lifecycle_results_match_the_documented_table") else { return };
    let next = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..AT_ONCE {
            scope.spawn(|| {
                while let Some((name, _)) = LIVES.get(next.fetch_add(1, Ordering::Relaxed)) {
                    walked(node, name);
                }
            });
        }
    });
    let walked: Result<Vec<&Walked>, &String> = LIVES.iter().map(|(name, _)| walked(node, name).as_ref()).collect();
    assert_page_shows(&walked.unwrap());
}

#[test]
fn every_lifecycle_fixture_is_registered_and_parses() {
    let files = std::fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<String> = files
        .filter(|file| file.extension().is_some_and(|ending| ending == "yaml"))
        .map(|file| file.file_stem().unwrap().to_str().unwrap().replace('-', "_"))
        .collect();
    files.sort();
    let mut lives: Vec<&str> = LIVES.iter().map(|(name, _)| *name).collect();
    lives.sort_unstable();
    assert_eq!(files, lives);
    for life in lives {
        Life::read(life);
    }
}

/// What the claims are bound to: folders of this run.
fn add_volumes(node: &Node) {
    static ADDED: Once = Once::new();
    ADDED.call_once(|| {
        let volume = |number: usize| -> Value {
            let path = node.cluster.folder().join(format!("volumes/{number}"));
            json!({
                "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": format!("volume-{number}")},
                "spec": {
                    "capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"],
                    "hostPath": {"path": path, "type": "DirectoryOrCreate"},
                },
            })
        };
        let items: Vec<Value> = (0..VOLUMES).map(volume).collect();
        let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
        node.cluster.kubectl(&["create", "-f", "-"], &list.to_string()).done();
    });
}
