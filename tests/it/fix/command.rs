//! Options, streams and what is printed.

use std::fs;

use serde_json::json;

use super::{CACHE, EDIT_ONLY, edit_stream, fixed};
use crate::support::command::{plimsoll, root};
use crate::support::policy::policy_file;
use crate::support::releases::documents;

#[test]
fn a_stream_passes_unrelated_documents_byte_for_byte() {
    let others = "# Source: a\n---\r\nkind:   Other\t# x\n...\n---\n- [broken\n---\n\n";
    let stream = format!("{others}{CACHE}---\n{others}no final newline");
    let answer = edit_stream(&[], stream.as_str());
    assert_eq!((answer.code, answer.out), (0, fixed(&stream)), "{}", answer.err);
    assert!(answer.err.contains("Fixed 2 findings in 1 file."), "{}", answer.err);
    for unchanged in ["", others] {
        let answer = edit_stream(&[], unchanged);
        assert_eq!((answer.code, answer.out.as_str()), (0, unchanged));
    }
}

#[test]
fn unparsable_redis_manifest_exits_1_and_passes_through_unchanged() {
    let broken = CACHE.replace("1Gi}", "1Gi");
    let answer = edit_stream(&[], broken.as_str());
    assert!(answer.err.contains("Nothing was fixed."), "{}", answer.err);
    assert_eq!((answer.code, answer.out), (1, broken));
}

#[test]
fn rule_flag_selects_fixes_and_rejects_unknown_or_unfixable_rules() {
    let answer = edit_stream(&["--rule", "memory-request-below-limit"], CACHE);
    assert_eq!(answer.out, CACHE.replace("512Mi", "1Gi"));
    for (rule, problem) in [("maxmemory-mising", "is not a rule"), ("pdb-missing", "has no automatic fix")] {
        let answer = edit_stream(&["--rule", rule], CACHE);
        assert_eq!((answer.code, answer.out.as_str()), (2, ""));
        assert!(answer.err.contains(problem) && answer.err.contains("maxmemory-missing"), "{}", answer.err);
    }
}

#[test]
fn an_unsafe_fix_needs_its_flag() {
    let text = fixed(CACHE).replace("768mb", "2gb");
    let answer = edit_stream(&["--rule", "maxmemory-above-ratio"], text.as_str());
    assert_eq!(answer.out, text);
    assert!(answer.err.contains("--unsafe would fix 1 more"), "{}", answer.err);
    assert_eq!(edit_stream(&["--rule", "maxmemory-above-ratio", "--unsafe"], text).out, fixed(CACHE));
}

#[test]
fn ignores_and_exceptions_are_heeded() {
    let ignoring = CACHE.replace("shop}", "shop, annotations: {plimsoll.dev/ignore: maxmemory-missing}}");
    assert_eq!(edit_stream(&[], ignoring.as_str()).out, ignoring.replace("512Mi", "1Gi"));
    let policy = policy_file(
        "fix-exception",
        "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: all}\n\
         spec: {extends: baseline, exceptions: {namespaces: [platform]}}\n---\n\
         apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicyException\nmetadata: {name: a, namespace: platform}\n\
         spec:\n  workload: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: cache}\n  \
         rules: [maxmemory-missing]\n  reason: it is sized by hand\n  expires: 2199-01-01\n",
    );
    assert_eq!(edit_stream(&["--policy", &policy], CACHE).out, CACHE.replace("512Mi", "1Gi"));
    let without_namespace = CACHE.replace(", namespace: shop", "");
    let answer = edit_stream(&["--policy", &policy, "-n", "shop"], without_namespace.as_str());
    assert_eq!(answer.out, without_namespace.replace("512Mi", "1Gi"));
}

#[test]
fn policy_with_configmap_delivery_writes_maxmemory_to_the_config_map() {
    let policy = policy_file(
        "fix-delivery",
        "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: all}\n\
         spec: {extends: baseline, delivery: configmap}\n",
    );
    let text = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c}\ndata:\n  redis.conf: |\n    hz 10\n---\n\
                apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec:\n  volumes: [{name: c, configMap: {name: c}}]\n  \
                containers:\n  - {name: redis, image: 'redis:7.4.6', args: [/c/redis.conf], \
                volumeMounts: [{name: c, mountPath: /c}], resources: {limits: {memory: 1Gi}}}\n";
    let answer = edit_stream(&["--policy", &policy, "--rule", "maxmemory-missing"], text);
    assert_eq!(answer.out, text.replace("hz 10\n", "hz 10\n    maxmemory 768mb\n"), "{}", answer.err);
}

#[test]
fn a_diff_changes_nothing_and_fails_if_anything_would_change() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cache.yaml");
    fs::write(&file, CACHE).unwrap();
    let name = file.to_str().unwrap();
    let answer = plimsoll(&[&["fix", "--diff", name][..], &EDIT_ONLY].concat());
    let expected = similar::TextDiff::from_lines(CACHE, &fixed(CACHE)).unified_diff().header(name, name).to_string();
    assert_eq!((answer.code, answer.out), (1, expected));
    assert_eq!(fs::read_to_string(&file).unwrap(), CACHE);
    assert_eq!(plimsoll(&[&["fix", name][..], &EDIT_ONLY].concat()).code, 0);
    let answer = plimsoll(&[&["fix", "--diff", name][..], &EDIT_ONLY].concat());
    assert_eq!((answer.code, answer.out.as_str()), (0, ""));
}

#[test]
fn no_password_is_printed() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec:\n  containers:\n  \
               - name: redis\n    image: redis:7.4.6\n    resources: {limits: {memory: 1Gi}}\n";
    let secret = "---\n{apiVersion: v1, kind: Secret, metadata: {name: a}, data: {a: hunter2}}\n";
    for rest in [
        "    args:\n    - --requirepass\n    - hunter2\n",
        "    args: [--requirepass, hunter2]\n",
        "    args: [--requirepass, hunter2]\n    args: [--hz, '5']\n",
        "    workingDir: &p hunter2\n    args: [--requirepass, *p]\n",
        "    args:\n    - --hz\n    - '5'\n    env:\n    - value: hunter2\n      name: REDIS_PASSWORD\n",
        "    args: [--hz, '5']\n    # args: [--requirepass, hunter2]\n",
        "    command: [sh, -c, exec redis-server --requirepass hunter2]\n",
        "    command:\n    - sh\n    - -c\n    - |\n\n      set -e\n      exec redis-server --requirepass hunter2\n",
        "    command:\n    - sh\n    - -c\n    - >\n      exec redis-server --requirepass\n      hunter2\n",
        &format!("    args: [--hz, '5']\n{secret}"),
        "    args: [--hz, '5']\n---\nvalue: [hunter2\n",
    ] {
        let text = format!("{pod}{rest}");
        let answer = edit_stream(&["--diff"], text.as_str());
        // A changed line hides its password, and an unchanged one is left out.
        assert!(
            answer.out.contains("\n@@ ") || answer.out.contains("(redacted)"),
            "{rest}{}{}",
            answer.out,
            answer.err
        );
        assert!(!answer.out.contains("hunter2") && !answer.err.contains("hunter2"), "{}{}", answer.out, answer.err);
        assert_eq!(edit_stream(&[], text.as_str()).out.matches("hunter2").count(), text.matches("hunter2").count());
    }
}

#[test]
fn a_change_of_cluster_ip_is_named_as_immutable() {
    let marked = fs::read_to_string(root().join("tests/fixtures/fix/headless.txt")).unwrap();
    let [before, _] = super::split_marks(marked.split_once('\n').unwrap().1);
    let answer = edit_stream(&[], before);
    assert!(answer.err.contains("clusterIP is immutable: if Service nodes exists"), "{}", answer.err);
}

#[test]
fn output_names_the_helm_values_of_a_known_chart() {
    let mut objects =
        documents(&fs::read_to_string(root().join("tests/fixtures/releases/bitnami-standalone.yaml")).unwrap());
    for object in &mut objects {
        object["metadata"]["labels"] =
            json!({"helm.sh/chart": "redis-23.1.1", "app.kubernetes.io/component": "master"});
    }
    let answer = edit_stream(&[], json!(objects).to_string());
    for key in ["master.resources.requests.memory", "`maxmemory 768mb` in master.configuration"] {
        assert!(answer.err.contains(key), "{}", answer.err);
    }
}

#[test]
fn a_request_that_exceeds_a_quota_is_not_written() {
    let text = format!(
        "{CACHE}---\napiVersion: v1\nkind: ResourceQuota\nmetadata: {{name: all, namespace: shop}}\n\
         spec: {{hard: {{requests.memory: 600Mi}}}}\n"
    );
    let answer = edit_stream(&[], text);
    assert!(answer.out.contains("512Mi"), "{}", answer.out);
    assert!(answer.err.contains("memory-request-below-limit is not fixed: "), "{}", answer.err);
}
