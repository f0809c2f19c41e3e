//! Tests that each delivery path can add, recognise, rewrite, remove and restore several owned directives.

use std::sync::Arc;

use proptest::prelude::*;
use proptest::sample::subsequence;
use serde_json::{Value, json};

use super::directive::Directive;
use crate::kubernetes::{Pointer, Snapshot};
use crate::patch::apply_fixes_until_converged;
use crate::patch::ownership::mark::{Key, Mark};
use crate::patch::ownership::owned::{directives_with_same_delivery, entry_as_directive, has_marked_value};
use crate::patch::ownership::{Update, roll_out, still_owned, update};
use crate::rules::{Context, Derivation, Door, Finding, Fix, Identity, Lifecycle, Severity};
use crate::workload::{Fact, OVERLAY_ANNOTATION, Workload};

type WantedDirectives = [(&'static str, &'static str)];

const TWO_DIRECTIVES: &WantedDirectives = &[("maxmemory", "768mb"), ("maxmemory-policy", "allkeys-lru")];
const CONTAINER: &str = "/spec/template/spec/containers/0";

/// A StatefulSet that runs Redis, with the name of the delivery path that it tests.
#[derive(Debug, Clone)]
struct Server {
    name: &'static str,
    object: Value,
}

fn stateful_set(container: &Value) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cache", "namespace": "shop"},
        "spec": {"replicas": 1, "template": {"spec": {
            "containers": [container],
            "volumes": [{"name": "conf", "configMap": {"name": "conf"}}],
        }}},
    })
}

fn server_with_args(args: &[&str]) -> Server {
    let container = json!({"name": "redis", "image": "redis:7.4", "args": args});
    Server { name: "args", object: stateful_set(&container) }
}

fn server_with_env(value: Option<&str>) -> Server {
    let mut container = json!({"name": "redis", "image": "bitnami/redis:7.4", "env": [{"name": "A", "value": "b"}]});
    if let Some(value) = value {
        container["env"].as_array_mut().unwrap().push(json!({"name": "REDIS_EXTRA_FLAGS", "value": value}));
    }
    Server { name: "env", object: stateful_set(&container) }
}

fn server_with_script() -> Server {
    let container = json!({
        "name": "redis", "image": "redis:7.4", "command": ["sh", "-c", "exec redis-server /conf/redis.conf"],
        "volumeMounts": [{"name": "conf", "mountPath": "/conf"}],
    });
    Server { name: "overlay", object: stateful_set(&container) }
}

fn example_servers() -> [Server; 5] {
    [
        server_with_args(&["--appendonly", "no"]),
        server_with_env(Some("--io-threads 2")),
        server_with_env(Some("--io-threads 2\n")),
        server_with_env(None),
        server_with_script(),
    ]
}

fn snapshot_with_config_map() -> Snapshot {
    let conf = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "conf", "namespace": "shop"},
        "data": {"redis.conf": "appendonly no\n"},
    });
    let mut surroundings = Snapshot::new();
    surroundings.insert_object(Arc::new(conf));
    surroundings
}

/// Returns a finding for each `wanted` directive that is unset, in order. With `one_by_one`, returns only the first of
/// these findings.
fn list_findings_for_unset_directives(
    workload: &Workload,
    wanted: &WantedDirectives,
    one_by_one: bool,
) -> Vec<Finding> {
    let context = Context::new(Door::Admission, Lifecycle::Creating, Derivation::default());
    let server = workload.servers().next().unwrap();
    let config = server.config.as_ref().unwrap();
    let is_unset = |name: &str| matches!(config.directive(name), Fact::Unset);
    let unset = wanted.iter().filter(|(name, _)| is_unset(name));
    let findings = unset.map(|(name, value)| {
        let identity = Identity {
            rule: "maxmemory-missing".into(),
            workload: workload.object.clone(),
            subject: (*name).to_owned(),
        };
        Finding::new(identity, Severity::High, workload.place(Pointer::root()), String::new())
            .with_fix(Fix::for_setting_directive(&context, server, name, (*value).into(), Vec::new()))
    });
    findings.take(if one_by_one { 1 } else { wanted.len() }).collect()
}

/// Returns the object that is stored after the webhook has mutated a create request.
fn mutate_on_create(received: &Value, wanted: &WantedDirectives, one_by_one: bool) -> Value {
    let mut rollout = roll_out(received, still_owned(received));
    let converged = apply_fixes_until_converged(
        &mut rollout.object,
        &mut rollout.mark,
        &rollout.carried,
        &mut Vec::new(),
        &mut |object, _| {
            let workload = Workload::read(object, &snapshot_with_config_map()).unwrap();
            let findings = list_findings_for_unset_directives(&workload, wanted, one_by_one);
            (Some(Arc::new(workload)), findings)
        },
    );
    assert!(converged);
    rollout.mark.write(&mut rollout.object);
    rollout.object
}

fn redis_container(object: &Value) -> &Value {
    object.pointer(CONTAINER).unwrap()
}

/// Returns the text that contains the owned directives: the overlay annotation, the environment variable or `args`.
fn read_delivered_text(object: &Value) -> String {
    let annotation = object["spec"]["template"]["metadata"]["annotations"][OVERLAY_ANNOTATION].as_str();
    let env = object.pointer(&format!("{CONTAINER}/env/1/value")).unwrap_or(&Value::Null);
    let args = redis_container(object)["args"].as_array().into_iter().flatten().filter_map(Value::as_str);
    annotation.or(env.as_str()).map_or_else(|| args.collect::<Vec<_>>().join(" "), str::to_owned)
}

/// Removes the owned directive `name` from the Redis container.
fn remove_owned_directive(object: &mut Value, mark: &Mark, name: &str) {
    let key = Key::directive("redis", name);
    let entry = &mark.entries[&key];
    let (delivered, directive) =
        (directives_with_same_delivery(mark, &key).unwrap(), entry_as_directive(&key, entry).unwrap());
    delivered.remove_directive(object, directive, entry.was.as_ref());
}

/// Returns `object` without the mark, and without the parent maps that were created for annotations.
fn without_annotations(object: &Value) -> Value {
    let mut object = object.clone();
    Mark::default().write(&mut object);
    object["metadata"].as_object_mut().unwrap().shift_remove("annotations");
    object["spec"]["template"].as_object_mut().unwrap().shift_remove("metadata");
    object
}

#[test]
fn two_directives_are_written_in_sequence() {
    let written = |server: &Server| read_delivered_text(&mutate_on_create(&server.object, TWO_DIRECTIVES, false));
    let words = "--maxmemory 768mb --maxmemory-policy allkeys-lru";
    let [args, env, _, new_env, script] = example_servers();
    assert_eq!(written(&args), format!("--appendonly no {words}"));
    assert_eq!(written(&env), format!("--io-threads 2 {words}"));
    assert_eq!(written(&new_env), words);
    assert_eq!(written(&script), "include /conf/plimsoll/redis.conf\nmaxmemory 768mb\nmaxmemory-policy allkeys-lru\n");
}

#[test]
fn each_directive_has_its_own_entry_in_the_mark() {
    let stored = mutate_on_create(&example_servers()[1].object, TWO_DIRECTIVES, false);
    let mark = &stored["metadata"]["annotations"]["plimsoll.dev/applied"];
    assert_eq!(
        *mark,
        r#"{"v":1,"redis/maxmemory":{"via":"env:REDIS_EXTRA_FLAGS","set":"768mb","was":"--io-threads 2"},"redis/maxmemory-policy":{"via":"env:REDIS_EXTRA_FLAGS","set":"allkeys-lru","was":"--io-threads 2"}}"#
    );
}

#[test]
fn adding_directives_separately_or_together_gives_the_same_object() {
    for server in example_servers() {
        let together = mutate_on_create(&server.object, TWO_DIRECTIVES, false);
        assert_eq!(mutate_on_create(&server.object, TWO_DIRECTIVES, true), together, "{}", server.name);
        assert_eq!(mutate_on_create(&together, TWO_DIRECTIVES, false), together, "{}: patched twice", server.name);
    }
}

#[test]
fn rewriting_or_removing_a_directive_keeps_the_other() {
    for server in example_servers() {
        let stored = mutate_on_create(&server.object, TWO_DIRECTIVES, false);
        let mark = still_owned(&stored);
        assert_eq!(mark.entries.len(), 2, "{}", server.name);
        for [(first, _), (second, _)] in
            [[TWO_DIRECTIVES[0], TWO_DIRECTIVES[1]], [TWO_DIRECTIVES[1], TWO_DIRECTIVES[0]]]
        {
            let (key, other) = (Key::directive("redis", first), Key::directive("redis", second));
            let entry = &mark.entries[&key];
            let mut object = stored.clone();
            directives_with_same_delivery(&mark, &key).unwrap().set_directive_value(
                &mut object,
                entry_as_directive(&key, entry).unwrap(),
                "other",
            );
            assert_eq!(
                read_delivered_text(&object),
                read_delivered_text(&stored).replace(entry.set.as_str().unwrap(), "other"),
                "{}",
                server.name
            );
            assert!(
                !has_marked_value(&object, &mark, &key) && has_marked_value(&object, &mark, &other),
                "{}",
                server.name
            );

            let mut object = stored.clone();
            remove_owned_directive(&mut object, &mark, first);
            assert!(
                !has_marked_value(&object, &mark, &key) && has_marked_value(&object, &mark, &other),
                "{}",
                server.name
            );
            remove_owned_directive(&mut object, &mark, second);
            assert_eq!(without_annotations(&object), without_annotations(&server.object), "{}", server.name);
        }
    }
}

#[test]
fn reapplying_the_manifest_restores_both_directives() {
    for server in example_servers() {
        let stored = mutate_on_create(&server.object, TWO_DIRECTIVES, false);
        match update(&stored, &server.object) {
            Update::Unchanged(copy) => assert_eq!(copy, stored, "{}", server.name),
            Update::Rollout(rollout) => panic!("{} rolls out: {rollout:#?}", server.name),
        }
    }
}

#[test]
fn a_directive_that_an_edit_removes_is_restored() {
    for server in example_servers() {
        let stored = mutate_on_create(&server.object, TWO_DIRECTIVES, false);
        for (name, _) in TWO_DIRECTIVES {
            let mut edited = stored.clone();
            remove_owned_directive(&mut edited, &still_owned(&stored), name);
            let Update::Unchanged(copy) = update(&stored, &edited) else { panic!("{} {name} rolls out", server.name) };
            assert_eq!(copy, stored, "{} {name}", server.name);
        }
    }
}

#[test]
fn a_directive_stays_owned_if_the_user_sets_the_other() {
    let with_users_policy = |server: &Server, policy: &str| {
        let mut object = server.object.clone();
        let container = object.pointer_mut(CONTAINER).unwrap();
        if server.name == "args" {
            container["args"] = json!(["--appendonly", "no", "--maxmemory-policy", policy]);
        } else {
            let variable = json!({"name": "REDIS_EXTRA_FLAGS", "value": format!("--maxmemory-policy {policy}")});
            container["env"] = json!([{"name": "A", "value": "b"}, variable]);
        }
        object
    };
    let [args, env, _, new_env, _] = example_servers();
    for server in [args, env, new_env] {
        let stored = mutate_on_create(&server.object, TWO_DIRECTIVES, false);
        let new = with_users_policy(&server, "noeviction");
        let Update::Rollout(rollout) = update(&stored, &new) else { panic!("{} is left alone", server.name) };
        assert_eq!(rollout.object, new, "{}", server.name);
        let stored = mutate_on_create(&new, TWO_DIRECTIVES, false);
        let owned: Vec<Key> = still_owned(&stored).entries.into_keys().collect();
        assert_eq!(owned, [Key::directive("redis", "maxmemory")], "{}", server.name);
    }
}

#[test]
fn a_rollout_starts_without_the_owned_directives() {
    for server in example_servers() {
        let mut edited = mutate_on_create(&server.object, TWO_DIRECTIVES, false);
        edited["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = json!(60);
        let Update::Rollout(rollout) = update(&mutate_on_create(&server.object, TWO_DIRECTIVES, false), &edited) else {
            panic!("{} is left alone", server.name)
        };
        let mut users_manifest = server.object.clone();
        users_manifest["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = json!(60);
        assert_eq!(without_annotations(&rollout.object), without_annotations(&users_manifest), "{}", server.name);
        assert_eq!(rollout.carried.entries.len(), 2, "{}", server.name);
    }
}

#[test]
fn a_directive_that_the_start_script_sets_is_not_overlaid() {
    for (start, expected) in
        [("exec redis-server", "Script"), ("S=redis-server; exec $S", "the start script gives maxmemory-policy itself")]
    {
        let mut server = server_with_script();
        server.object.pointer_mut(CONTAINER).unwrap()["command"][2] =
            json!(format!("{start} /conf/redis.conf --maxmemory-policy noeviction"));
        let workload = Workload::read(&server.object, &snapshot_with_config_map()).unwrap();
        let delivery = |name: &str| format!("{:?}", workload.containers[0].delivery_of(name));
        assert!(delivery("maxmemory").starts_with("Overlay"), "{}", delivery("maxmemory"));
        assert!(delivery("maxmemory-policy").contains(expected), "{}", delivery("maxmemory-policy"));
    }
}

/// Generates a manifest, and a set of directives in random order.
fn arbitrary_server_and_directives() -> impl Strategy<Value = (Server, Vec<(&'static str, &'static str)>)> {
    let pairs = vec![["--hz", "10"], ["--save", ""], ["--save", "900 1"], ["--maxmemory-samples", "5"]];
    let words = prop::collection::vec(prop::sample::select(pairs), 0..4);
    let value = prop::option::of(prop::sample::select(vec!["", "--hz 10", "--hz 10 ", " --maxmemory-samples 5"]));
    let servers = prop_oneof![
        words.prop_map(|words| server_with_args(&[&["redis-server"][..], &words.concat()].concat())),
        value.prop_map(server_with_env),
        Just(server_with_script()),
    ];
    let wanted = vec![
        ("maxmemory", "768mb"),
        ("maxmemory-policy", "allkeys-lru"),
        ("appendfsync", "everysec"),
        ("client-output-buffer-limit replica", "64mb 0 0"),
        ("client-output-buffer-limit pubsub", "25mb 6400kb 60"),
    ];
    (servers, subsequence(wanted, 1..=5).prop_shuffle())
}

proptest! {
    #[test]
    fn an_update_with_the_same_manifest_leaves_the_object_unchanged((server, wanted) in arbitrary_server_and_directives(), one_by_one: bool) {
        let stored = mutate_on_create(&server.object, &wanted, one_by_one);
        let mut names: Vec<&str> = wanted.iter().map(|(name, _)| *name).collect();
        names.sort_unstable();
        let owned: Vec<String> = still_owned(&stored).entries.into_keys().map(|key| key.path).collect();
        prop_assert_eq!(owned, names);
        let Update::Unchanged(copy) = update(&stored, &server.object) else {
            return Err(TestCaseError::fail(format!("rolls out: {stored:#}")));
        };
        prop_assert_eq!(&copy, &stored);
        let mut scaled = server.object.clone();
        scaled["spec"]["replicas"] = json!(3);
        prop_assert!(matches!(update(&stored, &scaled), Update::Unchanged(_)));
    }

    #[test]
    fn removing_all_directives_restores_the_users_manifest((server, wanted) in arbitrary_server_and_directives()) {
        let stored = mutate_on_create(&server.object, &wanted, false);
        let rollout = roll_out(&stored, still_owned(&stored));
        let trimmed = |object: &Value| without_annotations(object).to_string().replace(" \"", "\"");
        prop_assert_eq!(trimmed(&rollout.object), trimmed(&server.object));
        for (name, value) in wanted {
            let key = Key::directive("redis", name);
            let delivered = directives_with_same_delivery(&rollout.carried, &key).unwrap();
            let is_present = delivered.contains_directive(&rollout.object, Directive { name, value });
            prop_assert!(!is_present);
        }
    }
}
