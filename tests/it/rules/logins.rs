//! The results of a new password that `check` must see, and a NetworkPolicy beside a values file.

use crate::support::repository::Repository;

const SERVER: &str = "
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: jobs, namespace: shop}, spec: {serviceName: jobs,
  selector: {matchLabels: {app: jobs}}, template: {metadata: {labels: {app: jobs}}, spec: {containers: [
    {name: redis, image: 'redis:7.4.11', args: [--requirepass, $(PASSWORD)],
     env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: jobs, key: password}}}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: jobs, namespace: shop}, spec: {clusterIP: None, selector: {app: jobs}, ports: [{port: 6379}]}}
";

fn client(host: &str, fields: &str) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}}, spec: {{template: {{spec: {{containers: \
         [{{name: web, image: 'example.com/web:1', env: [{{name: REDIS_URL, value: 'redis://{host}:6379'}}, {fields}]}}]}}}}}}}}"
    )
}

fn list_messages(repository: &Repository, rule: &str) -> Vec<String> {
    let report = repository.check(". -o json").json();
    let findings = report["findings"].as_array().unwrap().iter().filter(|finding| finding["rule"] == rule);
    findings.map(|finding| finding["message"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_client_without_the_password_fails_a_run() {
    let repository = Repository::new(&[("redis.yaml", &format!("---{SERVER}")), ("web.yaml", &client("jobs", ""))]);
    assert_eq!(
        list_messages(&repository, "client-misses-server"),
        ["Deployment shop/web has no password, so the server answers it with NOAUTH"]
    );
    let others = repository.check(". -o json").json();
    let others = others["findings"].as_array().unwrap().iter().map(|finding| &finding["rule"]);
    let ignores = others.filter(|rule| *rule != "client-misses-server");
    let ignores: Vec<String> =
        ignores.map(|rule| format!("[[ignore]]\nrule = {rule}\nreason = \"another test\"\n")).collect();
    repository.write("plimsoll.toml", &ignores.concat());
    assert_eq!(repository.check(".").code, 13);
}

#[test]
fn a_client_that_may_have_the_password_passes() {
    let secret = "valueFrom: {secretKeyRef: {name: a, key: b}}";
    for (host, fields, findings) in [
        ("jobs", format!("{{name: REDIS_PASSWORD, {secret}}}"), 0),
        (":$(PW)@jobs", String::new(), 0),
        ("other", String::new(), 0),
        ("jobs", format!("{{name: POSTGRES_PASSWORD, {secret}}}"), 1),
    ] {
        let repository =
            Repository::new(&[("redis.yaml", &format!("---{SERVER}")), ("web.yaml", &client(host, &fields))]);
        assert_eq!(list_messages(&repository, "client-misses-server").len(), findings, "{host} {fields}");
    }
}

#[test]
fn missing_auth_pass_is_reported_despite_a_computed_sentinel_id() {
    let sentinels = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: jobs-sentinel, namespace: shop}
spec:
  replicas: 3
  template:
    spec:
      containers:
        - name: sentinel
          image: redis:7.4.11
          command: [sh, -c]
          args:
            - |
              echo 'sentinel resolve-hostnames yes' > /tmp/s.conf
              echo 'sentinel monitor main jobs-0.jobs 6379 2' >> /tmp/s.conf
              echo \"sentinel myid $(hostname | sha1sum | cut -c 1-40)\" >> /tmp/s.conf
              exec redis-sentinel /tmp/s.conf
";
    let repository = Repository::new(&[("redis.yaml", &format!("---{SERVER}---{sentinels}"))]);
    let messages = list_messages(&repository, "replication-cannot-authenticate");
    assert!(messages.iter().any(|message| message.contains("no auth-pass")), "{messages:?}");
}

/// Makes a repository whose folder `prod` has the values of a chart with this server.
fn release(test: &str) -> Option<Repository> {
    let settings = "profile = \"production\"\n[[chart]]\npath = \"chart\"\nvalues = [\"prod/values.yaml\"]\n";
    let template =
        format!("---{SERVER}").replacen("metadata: {", "metadata: {labels: {helm.sh/chart: jobs-1.0.0}, ", 1);
    let files = [
        ("plimsoll.toml", settings),
        ("chart/Chart.yaml", "{apiVersion: v2, name: jobs, version: 1.0.0}"),
        ("chart/templates/all.yaml", template.as_str()),
        ("prod/values.yaml", "stage: prod"),
    ];
    Repository::with_tools(test, &files)
}

#[test]
fn a_client_beside_a_release_needs_the_password() {
    let Some(repository) = release("a_client_beside_a_release_needs_the_password") else { return };
    repository.write("prod/web.yaml", &client("jobs", ""));
    assert_eq!(list_messages(&repository, "client-misses-server").len(), 1);
}

#[test]
fn network_policy_in_the_same_directory_covers_a_release() {
    let Some(repository) = release("network_policy_in_the_same_directory_covers_a_release") else { return };
    let count_with = |file: &str, namespace: &str, app: &str, rule: &str| {
        let spec = format!("{{podSelector: {{matchLabels: {{app: {app}}}}}, ingress: [{rule}]}}");
        let metadata = format!("{{name: jobs, namespace: {namespace}}}");
        repository.write(
            file,
            &format!("apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {metadata}\nspec: {spec}"),
        );
        list_messages(&repository, "network-policy-missing").len()
    };
    let own_namespace = "{from: [{podSelector: {}}]}";
    assert_eq!(count_with("staging/policy.yaml", "shop", "jobs", own_namespace), 1);
    assert_eq!(count_with("prod/policy.yaml", "other", "jobs", own_namespace), 1);
    assert_eq!(count_with("prod/policy.yaml", "shop", "web", own_namespace), 1);
    assert_eq!(count_with("prod/policy.yaml", "shop", "jobs", "{ports: [{port: 6379}]}"), 1);
    assert_eq!(count_with("prod/policy.yaml", "shop", "jobs", own_namespace), 0);
}
