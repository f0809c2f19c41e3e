//! Findings with one cause are one for people, and a severity says how much a fault will hurt.

use crate::support::command::{Answer, piped};

const LIMITED: &str = "resources: {requests: {memory: 64Mi}, limits: {memory: 1Gi}}";
const SENTINEL: &str =
    "command: [sh, -c, 'echo sentinel monitor m 10.0.0.7 6379 2 > /tmp/s.conf; exec redis-sentinel /tmp/s.conf']";

/// Returns a StatefulSet whose container has these fields.
fn set(name: &str, replicas: u8, fields: &str) -> String {
    format!(
        "---\napiVersion: apps/v1\nkind: StatefulSet\nmetadata: {{name: {name}, namespace: shop}}\nspec:\n  \
         replicas: {replicas}\n  serviceName: {name}\n  selector: {{matchLabels: {{app: {name}}}}}\n  template:\n    \
         metadata: {{labels: {{app: {name}}}}}\n    spec:\n      containers:\n        \
         - {{name: redis, image: 'redis:8.8.0', {fields}}}\n"
    )
}

fn service(name: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: shop}}, \
         spec: {{selector: {{app: {name}}}, ports: [{{port: 26379}}]}}}}\n"
    )
}

fn check(input: &str, options: &[&str]) -> Answer {
    piped(&[&["check", "-"], options].concat(), input)
}

/// Counts the findings of a rule that have a heading in the text.
fn count_shown(answer: &Answer, rule: &str) -> usize {
    answer.out.matches(&format!("  {rule}  ")).count()
}

/// Returns one field of each finding of a rule in JSON.
fn read(input: &str, options: &[&str], rule: &str, field: &str) -> Vec<String> {
    let report = check(input, &[options, &["-o", "json"]].concat()).json();
    let found = report["findings"].as_array().unwrap().iter().filter(|found| found["rule"] == rule);
    found.map(|found| found[field].as_str().unwrap().to_owned()).collect()
}

fn severities(input: &str, rule: &str) -> Vec<String> {
    read(input, &[], rule, "severity")
}

#[test]
fn findings_caused_by_a_missing_limit_are_grouped_except_in_json() {
    let input = set("cart", 1, "args: []");
    let (text, all) = (check(&input, &[]), check(&input, &["--all"]));
    assert_eq!(count_shown(&text, "memory-limit-missing"), 1, "{}", text.out);
    assert_eq!(count_shown(&text, "maxmemory-policy-missing"), 1, "it needs a fix of its own: {}", text.out);
    for rule in ["memory-request-missing", "maxmemory-missing"] {
        let counts = (count_shown(&text, rule), count_shown(&all, rule), severities(&input, rule).len());
        assert_eq!(counts, (0, 1, 1), "{rule}: {}", text.out);
    }
    for out in [text.out, check(&input, &["-o", "markdown"]).out.replace('\\', "")] {
        assert!(out.contains("same cause: maxmemory-missing, memory-request-missing"), "{out}");
        assert!(out.contains("maxmemory-policy-missing") && out.contains("allkeys-lru"), "{out}");
    }
}

#[test]
fn ignoring_the_root_cause_shows_its_dependent_findings() {
    let annotated = "namespace: shop, annotations: {plimsoll.dev/ignore: memory-limit-missing}";
    let text = check(&set("cart", 1, "args: []").replace("namespace: shop", annotated), &[]);
    assert_eq!(
        count_shown(&text, "maxmemory-missing") + count_shown(&text, "memory-request-missing"),
        2,
        "{}",
        text.out
    );
}

#[test]
fn a_master_and_its_replicas_share_a_finding_and_other_servers_do_not() {
    let replica = format!("args: [--replicaof, cart-master, '6379'], {}", LIMITED.replace("64Mi", "32Mi"));
    let input = set("cart-master", 1, LIMITED) + &set("cart-replicas", 2, &replica) + &set("cart-queue", 1, LIMITED);
    let text = check(&input, &[]);
    assert_eq!(count_shown(&text, "memory-request-below-limit"), 2, "{}", text.out);
    let other = text.out.lines().find(|line| line.contains("request 32Mi")).unwrap();
    assert!(other.contains("also in StatefulSet shop/cart-replicas at <stdin>:"), "{other}");
    assert_eq!(severities(&input, "memory-request-below-limit"), ["high"; 3]);
}

#[test]
fn the_leaders_and_followers_of_a_resource_share_a_finding() {
    let cluster = "{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: RedisCluster, metadata: {name: cart}, \
                   spec: {clusterSize: 3, kubernetesConfig: {image: 'quay.io/opstree/redis:v7.0.15'}}}";
    let text = check(cluster, &[]);
    assert_eq!((count_shown(&text, "auth-missing"), severities(cluster, "auth-missing").len()), (1, 2), "{}", text.out);
    assert!(text.out.contains("also in RedisCluster cart (cart-follower)"), "{}", text.out);
}

#[test]
fn quorum_finding_is_grouped_under_too_few_sentinels() {
    let text = check(&set("watch", 2, SENTINEL), &[]);
    assert_eq!((count_shown(&text, "too-few-sentinels"), count_shown(&text, "quorum-not-majority")), (1, 0));
    assert!(text.out.contains("same cause: quorum-not-majority"), "{}", text.out);
}

#[test]
fn probe_timeout_severity_depends_on_probe_type_and_timeout() {
    let ping = "exec: {command: [redis-cli, ping]}";
    for (probe, severity) in [
        (format!("livenessProbe: {{{ping}, timeoutSeconds: 3}}"), "medium"),
        (format!("readinessProbe: {{{ping}}}"), "medium"),
        (format!("readinessProbe: {{{ping}, timeoutSeconds: 3}}"), "low"),
        (format!("startupProbe: {{{ping}}}"), "low"),
        ("livenessProbe: {tcpSocket: {port: 6379}}".to_owned(), "info"),
    ] {
        let input = set("cart", 1, &probe);
        assert_eq!(severities(&input, "probe-timeout-short"), [severity], "{probe}");
        assert_eq!(read(&input, &[], "probe-timeout-short", "action"), ["mutate"], "{probe}");
    }
    let both = check(&set("cart", 1, &format!("livenessProbe: {{{ping}}}, readinessProbe: {{{ping}}}")), &[]);
    assert!(
        count_shown(&both, "probe-timeout-short") == 1 && both.out.contains("readinessProbe times"),
        "{}",
        both.out
    );
}

#[test]
fn sentinel_memory_and_cpu_request_findings_have_low_severity() {
    assert_eq!(severities(&set("watch", 3, SENTINEL), "memory-request-missing"), ["low"]);
    assert_eq!(severities(&set("watch", 3, &format!("{SENTINEL}, {LIMITED}")), "memory-request-below-limit"), ["low"]);
    for (cpu, severity) in [("10m", "low"), ("50m", "info")] {
        let input = set("cart", 1, &format!("resources: {{requests: {{cpu: {cpu}}}}}"));
        assert_eq!(severities(&input, "cpu-request-low"), [severity]);
    }
}

#[test]
fn mild_cpu_limit_and_probe_delay_findings_have_low_severity() {
    for (rule, fields, severity) in [
        ("cpu-limit-below-one-core", "resources: {limits: {cpu: 499m}}", "medium"),
        ("cpu-limit-below-one-core", "resources: {limits: {cpu: 500m}}", "low"),
        ("probe-delay-short", "livenessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2}", "medium"),
        ("probe-delay-short", "livenessProbe: {tcpSocket: {port: 6379}}", "low"),
    ] {
        assert_eq!(severities(&set("cart", 1, fields), rule), [severity], "{fields}");
    }
}

#[test]
fn data_loss_findings_are_low_for_caches_under_baseline_but_production_still_denies() {
    let severities = |input: &str, rule| read(input, &["--profile", "baseline"], rule, "severity");
    let kept = set("cart", 1, "args: [--appendonly, 'yes']");
    let cache = kept.replace("args: [", "args: [--maxmemory-policy, allkeys-lru, ");
    assert_eq!(severities(&kept, "storage-ephemeral"), ["high"]);
    assert_eq!(severities(&cache, "storage-ephemeral"), ["low"]);
    assert_eq!(severities(&kept.replace("shop", "shop-dev"), "storage-ephemeral"), ["low"]);
    assert_eq!(read(&cache, &["--profile", "production"], "storage-ephemeral", "action"), ["deny"]);

    let pair = set("cart", 1, "args: [--save, '']") + &set("copy", 2, "args: [--replicaof, cart-0.cart, '6379']");
    let cache = pair.replace("args: [", "args: [--maxmemory-policy, allkeys-lfu, ");
    assert_eq!(severities(&pair, "empty-master-wipes-replicas"), ["high"]);
    assert_eq!(severities(&cache, "empty-master-wipes-replicas"), ["low"]);
    assert_eq!(severities(&pair.replace("cart", "argocd-redis-ha"), "empty-master-wipes-replicas"), ["low"]);
}

#[test]
fn non_headless_service_is_high_only_if_pod_dns_names_are_used() {
    let rule = "governing-service-not-headless";
    let sentinels = set("watch", 3, SENTINEL) + &service("watch");
    let client = "---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop}, spec: {template: {spec: \
                  {containers: [{name: web, image: web, env: [{name: REDIS_SENTINELS, value: 'watch-0.watch:26379'}]}]}}}}\n";
    let announcing = sentinels.replace("; exec", "; echo sentinel announce-ip $HOSTNAME.watch >> /tmp/s.conf; exec");
    assert_eq!(severities(&sentinels, rule), ["low"]);
    assert_eq!(severities(&(sentinels + client), rule), ["high"]);
    assert_eq!(severities(&announcing, rule), ["high"]);
    assert_eq!(severities(&(set("cart", 1, "args: []") + &service("cart")), rule), ["info"]);
}

#[test]
fn a_low_finding_is_shown_when_it_decides_the_exit_code() {
    let input = set("watch", 3, SENTINEL);
    let others =
        "namespace: shop, annotations: {plimsoll.dev/ignore: 'pdb-missing, spread-missing, sentinel-identity-lost'}";
    let low = ["--threshold", "low"];
    let (worse, alone) = (check(&input, &low), check(&input.replace("namespace: shop", others), &low));
    assert_eq!((worse.code, count_shown(&worse, "memory-request-missing")), (13, 0), "{}", worse.out);
    assert_eq!((alone.code, count_shown(&alone, "memory-request-missing")), (12, 1), "{}", alone.out);
    assert_eq!(count_shown(&check(&input, &["--fail-on", "warn"]), "memory-request-missing"), 1);
}
