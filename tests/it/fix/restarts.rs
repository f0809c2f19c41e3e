//! A restart by `fix --suggested` has to gain something, and a maxmemory takes two runs at most.

use std::fs;

use super::commands_law::{list_commands, run_printed};
use super::deployed::{input, read};
use super::suggested::release;
use crate::support::command::root;
use crate::support::repository::{REDIS, Repository};

/// Findings of low severity count, so that more advice asks for a restart.
const SETTINGS: &str = "threshold = \"low\"\n";
const AS_CACHE: &str = "namespace: shop, annotations: {plimsoll.dev/purpose: cache}}";

/// A repository after the first run.
struct Fixed {
    repository: Repository,
    said: String,
}

impl Fixed {
    fn new(manifest: &str, options: &str) -> Self {
        let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("redis.yaml", manifest)]);
        let said = repository.plimsoll(&format!("fix . --suggested {options}")).out;
        Self { repository, said }
    }

    fn text(&self) -> String {
        read(&self.repository, "redis.yaml")
    }

    /// Runs the first command that was printed for a workload, and returns its output.
    #[track_caller]
    fn run_next(&self) -> String {
        let commands = list_commands(&self.said);
        let command =
            commands.iter().find(|command| command.contains("--workload")).unwrap_or_else(|| panic!("{}", self.said));
        run_printed(&self.repository, command).out
    }

    #[track_caller]
    fn says(&self, words: &str) {
        assert!(self.said.contains(words), "{words}: {}", self.said);
    }
}

#[test]
fn eviction_policy_alone_does_not_let_fix_lower_maxmemory() {
    let manifest = input("evicting-store");
    let fixed = Fixed::new(&manifest, "");
    assert!(fixed.text().contains("128mb"), "{}", fixed.said);
    fixed.says("used_memory is below the new maxmemory 85mb");
    fixed.says("`kubectl -n shop exec statefulset/sessions -c redis -- redis-cli info memory`");
    fixed.says("If a server holds more, add --memory to its command, with more than 2.3 times used_memory");
    fixed.run_next();
    assert!(fixed.text().contains("85mb"));
    assert!(Fixed::new(&manifest.replace("namespace: shop}", AS_CACHE), "").text().contains("85mb"));
}

#[test]
fn data_losing_restart_is_written_only_for_a_declared_cache_with_maxmemory() {
    let manifest = input("emptied-for-cpu");
    let fixed = Fixed::new(&manifest, "");
    assert_eq!(fixed.text(), manifest, "{}", fixed.said);
    fixed.says("a server that is not declared a cache");

    let cache = manifest.replace("namespace: shop}", AS_CACHE);
    assert!(Fixed::new(&cache, "").text().contains("--maxmemory,"));

    let unlimited = cache.replace(", memory: 1Gi", "").replace(", memory: 2Gi", "").replace("Seconds: 5", "Seconds: 1");
    let fixed = Fixed::new(&unlimited, "--default-memory none");
    assert_eq!(fixed.text(), unlimited, "{}", fixed.said);
    fixed.run_next();
    assert!(fixed.text().contains("--maxmemory,") && fixed.text().contains("timeoutSeconds: 5"), "{}", fixed.text());
}

#[test]
fn a_deployed_server_is_not_declared_a_cache_for_its_eviction_policy() {
    let manifest = input("emptied-for-cpu").replace("--save, \"\", ", "").replace("volatile-lru", "allkeys-lru");
    let fixed = Fixed::new(&manifest, "");
    assert_eq!(fixed.text(), manifest, "{}", fixed.said);
    fixed.says("make sure that it is a cache");
    assert!(Fixed::new(&manifest, "--new").text().contains("plimsoll.dev/purpose: cache"));
}

#[test]
fn memory_option_writes_limit_and_maxmemory_in_one_run() {
    let manifest = input("no-limit");
    let fixed = Fixed::new(&manifest, "--default-memory none");
    assert_eq!(fixed.text(), manifest, "{}", fixed.said);
    fixed.says("add --memory to its command, with more than 2.3 times used_memory");
    fixed.says("--workload shop/jobs --suggested --memory 256Mi --rule ");
    for options in ["--memory 512Mi", "--memory 512Mi --new --rule memory-limit-missing"] {
        let fixed = Fixed::new(&manifest, options);
        assert!(fixed.text().contains("--maxmemory, 238mb") && fixed.text().contains("512Mi"), "{}", fixed.said);
        fixed.says("before you apply this, check that used_memory is below the new maxmemory 238mb");
    }
}

#[test]
fn too_small_memory_option_writes_nothing_and_suggests_no_partial_fix() {
    let replicated = input("no-limit").replace("\"yes\"]", "\"yes\", --replicaof, other, \"6379\"]");
    let options = "--profile production --memory 128Mi --rule memory-limit-missing,maxmemory-policy-missing";
    let fixed = Fixed::new(&replicated, options);
    assert_eq!(fixed.text(), replicated, "{}", fixed.said);
    fixed.says("its first memory limit 128Mi is small");
    assert!(!fixed.said.contains("--rule maxmemory-policy-missing`"), "{}", fixed.said);
}

#[test]
fn cpu_and_default_value_fixes_are_held_until_another_fix_restarts_the_pod() {
    let manifest = input("no-limit")
        .replace("\"yes\"]", "\"yes\", --maxmemory, 200mb]\n          resources: {limits: {memory: 1Gi, cpu: 200m}}");
    let fixed = Fixed::new(&manifest, "--profile baseline");
    assert_eq!(fixed.text(), manifest, "{}", fixed.said);
    fixed.says("is not worth a restart");
    let unequal = manifest.replace("{limits:", "{requests: {memory: 768Mi}, limits:");
    let text = Fixed::new(&unequal, "--profile baseline").text();
    assert!(text.contains(", noeviction") && !text.contains("200m}"), "{text}");
}

#[test]
fn cpu_fix_in_helm_values_is_written_only_with_other_fixes() {
    let values = "resources: {limits: {memory: 1Gi, cpu: 200m}}\npodAnnotations: {plimsoll.dev/purpose: cache}\n";
    for (options, is_written) in [("--rule cpu-limit-below-one-core", false), ("", true)] {
        let Some(repository) = release("fix::values_restart_a_server", "deployment", values) else { return };
        let said = repository.plimsoll(&format!("fix . --suggested {options}")).out;
        assert_eq!(!read(&repository, "values.yaml").contains("200m}"), is_written, "{said}");
        assert_eq!(said.contains("is not worth a restart"), !is_written, "{said}");
    }
}

#[test]
fn a_release_gets_its_limit_and_maxmemory_in_the_second_run() {
    let values = "dataStorage: {enabled: true, requestedSize: 8Gi}\ndeploymentStrategy: Recreate\n";
    let Some(repository) = release("fix::a_release_gets_its_limit", "deployment", values) else { return };
    let fixed = Fixed { said: repository.plimsoll("fix . --suggested").out, repository };
    let said = fixed.run_next();
    let values = read(&fixed.repository, "values.yaml");
    assert!(values.contains("maxmemory 238mb") && values.contains("512Mi"), "{}{said}{values}", fixed.said);
}

#[test]
fn fixes_that_restart_a_cluster_without_a_claim_are_held_back() {
    let manifest = input("cluster-without-claim");
    let fixed = Fixed::new(&manifest, "");
    assert!(!fixed.text().contains("maxmemory") && !fixed.text().contains("Probe"), "{}", fixed.said);
    fixed.says("the restart leaves no Cluster");
    assert!(fixed.run_next().contains("the Cluster has to be created again"));

    let before = Repository::new(&[("redis.yaml", &manifest)]);
    let after = Repository::new(&[("redis.yaml", &manifest.replace("7.4.6", "7.4.11"))]);
    let answer = after.check(&format!(". --before {}", before.root().display()));
    assert!(answer.code >= 11, "{}", answer.out);
}

#[test]
fn sentinels_restart_in_another_run_than_their_servers() {
    let unknown = input("sentinels-apart");
    let held = Fixed::new(&unknown, "--memory 512Mi");
    assert!(!held.said.contains("restarts it") && held.said.contains("planned stop"), "{}", held.said);

    let fixed = Fixed::new(&unknown.replace("main $LEADER", "main store-0.store"), "--memory 512Mi");
    let (written, _) = fixed.said.split_once("Held back").unwrap();
    assert!(written.contains("shop/store in ./redis.yaml: applying this restarts it"), "{}", fixed.said);
    assert_eq!(written.matches("restarts it").count(), 1, "{}", fixed.said);
    assert!(written.contains("fits the first memory limit") && !written.contains("comes back"), "{}", fixed.said);
    fixed.says("deploy the changes of StatefulSet shop/store");

    let commands = list_commands(&fixed.said);
    let command = commands.iter().find(|command| command.contains("shop/watchers")).expect(&fixed.said);
    let said = run_printed(&fixed.repository, command).out;
    assert!(said.starts_with("StatefulSet shop/watchers in ./redis.yaml: applying this restarts it"), "{said}");
}

fn read_fixture(path: &str) -> String {
    fs::read_to_string(root().join("tests/fixtures").join(path)).unwrap()
}

#[test]
fn servers_of_an_operators_resource_restart_before_its_sentinels() {
    let fixed = Fixed::new(&read_fixture("outages/opstree-tls-and-own-sentinels.yaml"), "");
    assert!(fixed.text().contains("livenessProbe") && !fixed.text().contains("128Mi"), "{}", fixed.said);
    fixed.says("deploy the changes of StatefulSet shop/jobs");
    let said = fixed.run_next();
    assert!(fixed.text().contains("128Mi") && said.contains("applying this restarts it"), "{said}");
}

#[test]
fn workload_whose_text_cannot_be_edited_gets_the_reason_instead_of_a_command() {
    let other = input("emptied-for-cpu").replace("shop", "web");
    let fixed = Fixed::new(&format!("{}---\n{other}", read_fixture("reading/merge-key-last.yaml")), "");
    fixed.says("`requests` is shared through a YAML anchor");
    assert!(!fixed.said.contains("--workload shop/cart"), "{}", fixed.said);
    let said = fixed.run_next();
    assert!(fixed.text().contains("--maxmemory,"), "{said}");
}

#[test]
fn printed_command_omits_a_rule_that_it_could_not_write() {
    let queue = "namespace: shop, annotations: {plimsoll.dev/purpose: queue}}";
    let manifest = read_fixture("starts/server-gets-args.yaml").replace("namespace: shop}", queue);
    let fixed = Fixed::new(&manifest, "--profile production");
    fixed.says("follow the advice of queue-not-durable by hand");
    let said = fixed.run_next();
    assert!(said.contains("Fixed ") && !said.contains("Not written"), "{said}");
}

#[test]
fn readiness_probe_of_dragonfly_is_written() {
    let fixed = Fixed::new(&read_fixture("advice/dragonfly.yaml"), "--new --profile production");
    assert!(fixed.text().contains("readinessProbe"), "{}", fixed.said);
}

#[test]
fn printed_fix_command_keeps_its_paths_and_changes_only_its_workload() {
    let manifest = input("rolling-update-on-claim");
    let (workload, claim) = manifest.split_once("---\n").unwrap();
    let other = input("emptied-for-cpu").replace("shop", "web");
    let repository =
        Repository::new(&[("my app/a.yaml", workload), ("my app/b.yaml", claim), ("my app/c.yaml", &other)]);
    let said = run_printed(&repository, "plimsoll fix 'my app' --suggested --profile resilient").out;
    let commands = list_commands(&said);
    let command = commands.iter().find(|command| command.contains("deployment-shares-claim")).expect(&said);
    assert!(command.starts_with("plimsoll fix 'my app' --profile resilient --workload "), "{command}");
    run_printed(&repository, command);
    let both = read(&repository, "my app/a.yaml") + &read(&repository, "my app/b.yaml");
    assert!(both.contains("type: Recreate") && both.contains("--maxmemory"), "{both}");
    assert_eq!(read(&repository, "my app/c.yaml"), other);
}

#[test]
fn unknown_workload_option_is_a_usage_error() {
    let answer = Repository::new(&[("redis.yaml", REDIS)]).plimsoll("fix . --workload shop/pages");
    assert!(answer.code == 2 && answer.err.contains("there is no `shop/pages`; the input has cache"), "{}", answer.err);
    let answer = Repository::new(&[("values.yaml", "mode: enforce\n")]).plimsoll("fix . --workload shop/cache");
    assert!(answer.code == 2 && answer.err.contains("docs/adopt.md#a-limit-that-is-too-small"), "{}", answer.err);
}

#[test]
fn suggested_settings_entry_makes_a_chart_with_a_required_password_fixable() {
    let secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: cache}\nstringData:\n  \
                  password: {{ required \"give a password\" .Values.auth.password }}\n";
    let template = format!("{}{secret}", REDIS.replace(", --maxmemory, 192mb", ""));
    let settings = "[[purpose]]\nvalue = \"cache\"\n";
    let files = [
        ("plimsoll.toml", settings),
        ("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
        ("shop/values.yaml", "auth: {}\n"),
        ("shop/templates/redis.yaml", &template),
    ];
    let Some(repository) = Repository::with_tools("fix::a_chart_that_lacks_its_password", &files) else { return };
    let said = repository.plimsoll("fix . --suggested").out;
    let (_, advice) = said.split_once("write the lines ").expect(&said);
    let (lines, _) = advice.split_once(" in plimsoll.toml").unwrap();
    repository.write("plimsoll.toml", &format!("{settings}{}\n", lines.replace("`, `", "\n").replace('`', "")));
    let said = repository.plimsoll("fix . --suggested").out;
    assert!(read(&repository, "shop/templates/redis.yaml").contains("--maxmemory,"), "{said}");
}
