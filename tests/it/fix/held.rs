//! What `fix` holds back under the defaults: what `check` and `fix` say of it, and where the printed steps lead.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::commands_law::{list_commands, run_printed};
use super::deployed::read;
use crate::support::command::root;
use crate::support::control_plane::programs::pinned;
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::left_out::left_out;
use crate::support::redis::Redis;
use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::statefulset::{config_map, read_memory, statefulset};

fn input(name: &str) -> String {
    fs::read_to_string(root().join(format!("tests/data/held/{name}.yaml"))).unwrap()
}

fn read_template(repository: &Repository) -> Value {
    documents(&read(repository, "redis.yaml"))[0]["spec"]["template"].clone()
}

#[track_caller]
fn find_server_command(said: &str) -> &str {
    list_commands(said).into_iter().find(|command| command.contains("--workload")).unwrap_or_else(|| panic!("{said}"))
}

/// Starts a server with the manifest's arguments. It loads the snapshot in `volume`, if there is one.
fn deploy(program: &Path, repository: &Repository, volume: &Path) -> Redis {
    let template = read_template(repository);
    let args = template["spec"]["containers"][0]["args"].as_array().into_iter().flatten();
    let args: Vec<&str> = args.map(|word| word.as_str().unwrap()).collect();
    let server = Redis::start_as(program, &args, &format!("dir {}", volume.display()));
    wait_until("the end of loading", PATIENCE, || {
        if server.info("loading") == "0" { Ok(()) } else { Err("loading".to_owned()) }
    });
    server
}

fn find_redis(test: &str) -> Option<PathBuf> {
    let folder = pinned(&["redis-"]).into_iter().rev().find_map(|(_, folder)| folder);
    if folder.is_none() {
        left_out(test, "Redis is absent; run `make programs`");
    }
    Some(folder?.join("redis-server"))
}

#[test]
fn an_evicting_server_keeps_its_keys_and_ends_bounded() {
    let Some(program) = find_redis("fix::held::an_evicting_server") else { return };
    let (manifest, volume) = (input("fix-evicts"), tempfile::tempdir().unwrap());
    let repository = Repository::new(&[("redis.yaml", &manifest)]);
    let old = deploy(&program, &repository, volume.path());
    old.cli(&["EVAL", "for i = 1, 17000 do redis.call('SET', i, string.rep('x', 10000)) end", "0"]);

    let said = repository.plimsoll("fix .").out;
    assert_eq!(read(&repository, "redis.yaml"), manifest, "{said}");
    assert!(said.contains("below the new maxmemory 116mb") && said.contains("more than 2.3 times"), "{said}");
    let used: u64 = old.info("used_memory").parse().unwrap();
    assert!(used > 116 << 20);
    run_printed(&repository, &format!("{} --memory {}Mi", find_server_command(&said), ((used * 23 / 10) >> 20) + 1));

    old.cli(&["SAVE"]);
    let new = deploy(&program, &repository, volume.path());
    assert_eq!(new.cli(&["SET", "next", "1"]).trim(), "OK");
    assert_eq!((new.cli(&["DBSIZE"]).trim(), new.info("evicted_keys").as_str()), ("17001", "0"));
    assert!(new.info("maxmemory").parse::<u64>().unwrap() > used);
    assert_eq!(repository.plimsoll("fix . --diff").out, "");
}

#[test]
fn a_queue_without_a_volume_keeps_its_jobs_and_ends_bounded() {
    let Some(program) = find_redis("fix::held::a_queue") else { return };
    let (manifest, folders) = (input("fix-restarts-queue"), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let repository = Repository::new(&[("redis.yaml", &manifest)]);
    let old = deploy(&program, &repository, folders[0].path());
    old.cli(&["EVAL", "for i = 1, 2000 do redis.call('RPUSH', 'jobs', i) end", "0"]);

    let said = repository.plimsoll("fix .").out;
    assert_eq!(read(&repository, "redis.yaml"), manifest, "an edit would replace the Pod: {said}");
    assert!(said.contains("its data is lost): drain the queue"), "{said}");
    assert_eq!(old.cli(&["LPOP", "jobs", "5000"]).lines().count(), 2000);
    run_printed(&repository, find_server_command(&said));
    assert_eq!(deploy(&program, &repository, folders[1].path()).info("maxmemory"), (116 << 20).to_string());
}

#[test]
fn a_default_limit_over_a_claim_needs_new_or_memory_even_for_a_cache() {
    let store = input("first-limit");
    let cache = store.replace("namespace: web}", "namespace: web, annotations: {plimsoll.dev/purpose: cache}}");
    for manifest in [store, cache] {
        for (options, limit) in
            [("", "-"), ("--suggested", "-"), ("--new", "512Mi"), ("--workload web/ledger --memory 1Gi", "1Gi")]
        {
            let repository = Repository::new(&[("redis.yaml", &manifest)]);
            let said = repository.plimsoll(&format!("fix . {options}")).out;
            assert_eq!(read_memory(&read_template(&repository))[0], limit, "{options}: {said}");
        }
    }
}

#[test]
fn check_names_the_first_step_in_each_format_until_it_is_taken() {
    let repository = Repository::new(&[("redis.yaml", &input("shared-claim"))]);
    for format in ["", "--details", "--no-render", "-o sarif", "-o github", "-o junit"] {
        let said = repository.check(&format!(". {format}")).out;
        assert!(said.contains("first set the strategy to Recreate; then add"), "{format}: {said}");
        assert!(!said.contains("fix (safe)"), "{format}: {said}");
    }
    repository
        .write("redis.yaml", &input("shared-claim").replacen("spec:\n", "spec:\n  strategy: {type: Recreate}\n", 1));
    let report = repository.check(". -o json").json();
    let finding = report["findings"].as_array().unwrap().iter().find(|it| it["rule"] == "maxmemory-missing").unwrap();
    assert_eq!(finding["fix"]["firstStep"], "check that its used_memory fits the new size");
}

#[test]
fn check_calls_a_fix_safe_only_if_it_has_seen_that_fix_writes_it() {
    let cache = input("fix-restarts-queue").replace("purpose: queue", "purpose: cache");
    for (count, is_safe) in [(1, true), (41, true), (201, false)] {
        let caches: Vec<String> = (0..count).map(|number| cache.replace("web", &format!("web{number}"))).collect();
        let said = Repository::new(&[("redis.yaml", &caches.join("---\n"))]).check(".").out;
        assert_eq!(said.contains("fix (safe)"), is_safe, "{count}: {said}");
    }
}

#[test]
fn a_run_that_holds_everything_back_says_each_reason_once_and_each_server_once() {
    let repository = Repository::new(&[]);
    for number in 0..4 {
        for name in ["fix-evicts", "fix-restarts-queue", "first-limit"] {
            repository.write(&format!("{name}{number}.yaml"), &input(name).replace("web", &format!("web{number}")));
        }
    }
    for options in ["", "--suggested"] {
        let said = repository.plimsoll(&format!("fix . {options}")).out;
        assert!(said.starts_with("Nothing was fixed.") && said.lines().count() <= 12 * 3 + 11, "{said}");
        for once in ["drops keys", "can lose the data", " --new`.", "StatefulSet web2/ledger", "Deployment web3/jobs"] {
            assert_eq!(said.matches(once).count(), 1, "{once}: {said}");
        }
    }
}

#[test]
fn an_edit_of_a_base_names_and_measures_each_overlay() {
    let base = input("fix-evicts");
    let files = [
        ("base/redis.yaml", base.as_str()),
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\n"),
        ("staging/kustomization.yaml", "namespace: staging\nresources: [../base]\n"),
    ];
    for options in ["", "--new", "--new --suggested"] {
        let Some(repository) = Repository::with_tools("fix::held::an_edit_of_a_base", &files) else { return };
        let said = repository.plimsoll(&format!("fix . {options}")).out;
        for namespace in ["prod", "staging"] {
            assert!(said.contains(&format!("StatefulSet {namespace}/logins")), "{said}");
            assert_eq!(said.matches(&format!("`kubectl -n {namespace} exec ")).count(), 1, "{said}");
        }
        assert!(!said.contains("web/logins"), "{said}");
    }
}

#[test]
fn a_limit_for_one_overlay_leaves_the_others_as_they_are() {
    let base = serde_saphyr::to_string(&statefulset("cart").container("resources", json!({})).build()).unwrap();
    let store = "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: cart}\n\
                 spec: {template: {spec: {containers: [{name: redis, resources: {limits: {memory: 2Gi}}}]}}}\n";
    let files = [
        ("base/redis.yaml", base.as_str()),
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        (
            "dev/kustomization.yaml",
            "namespace: dev\nresources: [../base]\ncommonAnnotations: {plimsoll.dev/purpose: cache}\n",
        ),
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\npatches: [{path: store.yaml}]\n"),
        ("prod/store.yaml", store),
    ];
    for options in ["", "--workload dev/cart --memory 1Gi"] {
        let Some(repository) = Repository::with_tools("fix::held::a_limit_for_one_overlay", &files) else { return };
        let repository = repository.committed();
        let before = repository.shell("kustomize build prod");
        let said = repository.plimsoll(&format!("fix . {options}")).out;
        assert_eq!(repository.shell("kustomize build prod"), before, "{said}");
        assert!(repository.shell("kustomize build dev").contains("--maxmemory"), "{said}");
    }
}

#[test]
fn a_printed_command_raises_no_limit_to_the_size_for_unlimited_servers() {
    let repository = Repository::new(&[("redis.yaml", &input("fix-evicts"))]);
    let said = repository.plimsoll("fix . --memory 1Gi").out;
    run_printed(&repository, find_server_command(&said));
    assert_eq!(read_memory(&read_template(&repository)), ["256Mi", "256Mi", "116mb"], "{said}");
}

#[test]
fn a_finding_that_the_printed_command_brings_about_is_among_its_steps() {
    let said = Repository::new(&[("redis.yaml", &input("first-limit").replace("8Gi", "100Mi"))]).plimsoll("fix .").out;
    assert!(said.contains("`plimsoll explain volume-too-small`"), "{said}");
}

#[test]
fn an_edit_of_a_shared_config_map_names_each_server_that_reads_it() {
    let mut objects = vec![config_map("conf", "maxmemory 1000mb\n")];
    for name in ["cart", "wiki"] {
        let set = statefulset(name).args(&["/conf/redis.conf"]).claim("data", "/data", "20Gi");
        objects.push(set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}})).build());
    }
    let texts: Vec<String> = objects.iter().map(|object| serde_saphyr::to_string(object).unwrap()).collect();
    let repository = Repository::new(&[("redis.yaml", &texts.join("---\n"))]);
    let said = repository.plimsoll("fix . --new --unsafe --workload cart --rule maxmemory-above-ratio").out;
    let is_shared = !read(&repository, "redis.yaml").contains("1000mb");
    assert!(said.contains("exec statefulset/cart"), "{said}");
    assert_eq!(said.contains("exec statefulset/wiki"), is_shared, "{said}");
}

#[test]
fn a_larger_limit_is_no_advice_for_a_small_volume() {
    let repository = Repository::new(&[("redis.yaml", &input("small-claim"))]);
    let said = repository.plimsoll("fix . --memory 512Mi").out;
    assert!(said.contains("would then fail for volume-too-small") && !said.contains("a larger size"), "{said}");
}
