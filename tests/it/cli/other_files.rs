//! A server in a file that Plimsoll does not render is named, and fails a run.

use crate::support::repository::{REDIS, Repository, answer};

const NAMESPACE: (&str, &str) = ("namespace.yaml", "apiVersion: v1\nkind: Namespace\nmetadata: {name: queue}\n");
const RESOURCE: &str = "{\n  apiVersion: 'redis.redis.opstreelabs.in/v1beta2',\n  kind: 'Redis',\n}\n";

#[test]
fn unrendered_file_types_get_a_render_command_and_fail_the_run() {
    let template = REDIS.replace("redis:7.4.6", "{{ redis_image }}");
    let script = format!("#!/bin/sh\nkubectl apply -f - <<END\n{REDIS}END\n");
    let task = format!("- kubernetes.core.k8s:\n    definition:\n      {}", REDIS.replace('\n', "\n      "));
    for (file, text, line, command) in [
        ("cache.jsonnet", RESOURCE, 3, "jsonnet cache.jsonnet"),
        ("cache.libsonnet", "{ c: container.new('valkey', $.image) }", 1, "jsonnet MAIN.jsonnet"),
        ("cache.cue", "deployment: cache: image: \"redis:8\"", 1, "cue export --out yaml cache.cue"),
        ("cache.yaml.j2", &template, 11, "jinja2 cache.yaml.j2"),
        ("my cache.in", &REDIS.replace("7.4.6", "${TAG}"), 11, "envsubst < 'my cache.in'"),
        ("apply.sh", &script, 13, "-o yaml"),
        ("tasks.yml", &task, 13, "-o yaml"),
        ("Makefile", "up:\n\thelm upgrade --install cache \\\n\t  bitnami/redis\n", 2, "-o yaml"),
        ("index.ts", "new k8s.helm.v3.Release('cache', {\n  chart: 'redis',\n});", 2, "-o yaml"),
    ] {
        let repository = Repository::new(&[NAMESPACE, (file, text)]);
        let text = repository.check(".");
        assert!(text.code == 1 && text.err.contains(&format!("{command} | plimsoll check -`")), "{file}: {}", text.err);
        assert_eq!(repository.check(". -o json").json()["notJudged"][0]["line"], line, "{file}");
    }
}

#[test]
fn clients_docs_and_non_kubernetes_files_are_not_reported() {
    let waiting =
        "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - image: redis:8\n    command: [redis-cli, -h, cache]\n";
    let repository = Repository::new(&[
        NAMESPACE,
        ("guide.md", REDIS),
        ("cache.yaml.bak", REDIS),
        ("cache_test.go", REDIS),
        ("vendor/cache.libsonnet", RESOURCE),
        ("waiting.tmpl", waiting),
        ("compose.yaml.j2", "services:\n  cache:\n    image: redis:8\n"),
        ("web.jsonnet", "// image: 'redis:8'\n{ image: 'web:1', env: { URL: 'redis:6379' } }"),
        ("metrics.jsonnet", "{ image: 'oliver006/redis_exporter:v1.62.0' }"),
        ("operator.sh", "helm install operator ot-helm/redis-operator"),
    ]);
    let answer = repository.check(".");
    assert_eq!((answer.code, answer.err.as_str()), (0, ""));
}

#[test]
fn template_is_judged_through_the_suggested_pipe_or_as_a_path() {
    let mut repository = Repository::new(&[NAMESPACE, ("production.tmpl", REDIS)]);
    repository.path = "/usr/bin:/bin".to_owned();
    let named = repository.check(".").err;
    let command = named.split('`').nth(1).unwrap().replace("plimsoll", env!("CARGO_BIN_EXE_plimsoll"));
    for judged in [answer(repository.command("/bin/sh").args(["-c", &command])), repository.check(". production.tmpl")]
    {
        assert!(judged.out.contains("1 Redis workload") && judged.err.is_empty(), "{}{}", judged.out, judged.err);
    }
}

#[test]
fn jsonnet_file_given_as_a_path_gets_a_render_command() {
    let text = RESOURCE.replace("'Redis',", "'Redis', metadata: { name: 'a' + 'b' },");
    let err = Repository::new(&[("cache.jsonnet", &text)]).check("cache.jsonnet").err;
    assert!(err.contains("`jsonnet FILE | plimsoll check -`"), "{err}");
}

#[test]
fn jsonnet_library_gets_the_tanka_command_of_its_environment() {
    let repository = Repository::new(&[
        ("lib/redis/main.libsonnet", RESOURCE),
        ("environments/prod/main.jsonnet", "import 'redis/main.libsonnet'"),
        ("environments/prod/spec.json", "{}"),
    ]);
    let err = repository.check(".").err;
    assert!(err.contains("`tk show --dangerous-allow-redirect environments/prod | plimsoll check -`"), "{err}");
}
