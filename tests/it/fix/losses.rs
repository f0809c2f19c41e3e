//! Plain `fix` orders no restart that loses keys or gains little, and writes only where a running server reads.

use std::fs;

use crate::support::repository::Repository;

/// A store on a claim whose only finding that `fix` mends is a request below its limit.
const STORE: &str = "\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: carts, namespace: shop, annotations: {plimsoll.dev/purpose: store}}
spec:
  serviceName: carts
  selector: {matchLabels: {app: carts}}
  template:
    metadata: {labels: {app: carts}}
    spec:
      containers:
        - name: redis
          image: redis:7.4
          args: [--maxmemory, 200mb]
          resources: {requests: {memory: 256Mi}, limits: {memory: 512Mi}}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}
";
const ARGS: &str = "args: [--maxmemory, 200mb]";
const POD: &str = "      containers:";

/// Returns the file after `fix`, and what `fix` said.
fn fix(manifests: &str, options: &str) -> (String, String) {
    let repository = Repository::new(&[("redis.yaml", manifests)]);
    let answer = repository.plimsoll(&format!("fix . {options}"));
    (fs::read_to_string(repository.root().join("redis.yaml")).unwrap(), answer.out + &answer.err)
}

fn as_deployment(store: &str) -> String {
    let (head, _) = store.split_once("  volumeClaimTemplates:").unwrap();
    let head = head.replace("StatefulSet", "Deployment").replace("serviceName: carts", "strategy: {type: Recreate}");
    head + "      volumes: [{name: data, persistentVolumeClaim: {claimName: carts}}]\n"
}

#[test]
fn a_server_that_would_lose_writes_is_not_restarted() {
    for harmless in [STORE.to_owned(), as_deployment(STORE)] {
        let (fixed, said) = fix(&harmless, "");
        assert!(fixed != harmless && said.contains("its data comes back"), "{said}");
    }
    let pod_name = "env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]";
    let seed = "      initContainers:
        - {name: seed, image: busybox, command: [cp, /seed/dump.rdb, /data/dump.rdb], volumeMounts: [{name: data, mountPath: /data}]}
      containers:";
    for manifest in [
        STORE.replace(ARGS, "command: [sh, -c, 'redis-server --maxmemory 200mb & wait']"),
        STORE.replace("200mb]", "200mb, --shutdown-on-sigterm, nosave]"),
        STORE.replace(
            ARGS,
            &format!("{ARGS}\n          lifecycle: {{preStop: {{exec: {{command: [redis-cli, shutdown, nosave]}}}}}}"),
        ),
        STORE.replace(POD, &format!("      terminationGracePeriodSeconds: 0\n{POD}")),
        STORE.replace("redis:7.4", "redis:6.0.9"),
        STORE.replace("redis:7.4", "redis:buster"),
        STORE.replace(POD, seed),
        as_deployment(STORE)
            .replace(ARGS, &format!("{ARGS}\n          {pod_name}"))
            .replace("/data}", "/data, subPathExpr: $(POD)}"),
        as_deployment(STORE)
            .replace(ARGS, &format!("args: [--maxmemory, 200mb, --dbfilename, $(POD).rdb]\n          {pod_name}")),
        as_deployment(STORE)
            .replace(ARGS, "command: [sh, -c, 'exec redis-server --maxmemory 200mb --dbfilename $HOSTNAME.rdb']"),
    ] {
        let (fixed, said) = fix(&manifest, "");
        assert_eq!(fixed, manifest, "{said}");
        let (fixed, said) = fix(&manifest, "--new");
        assert!(fixed != manifest && !said.contains("its data comes back"), "{manifest}{said}");
    }
}

#[test]
fn findings_of_severity_info_alone_restart_nothing() {
    let manifest = STORE.replace("256Mi", "512Mi");
    assert_eq!(fix(&manifest, "").0, manifest);
    for options in ["--new", "--rule replica-buffer-not-sized"] {
        assert!(fix(&manifest, options).0.contains("client-output-buffer-limit"), "{options}");
    }
}

#[test]
fn an_old_server_gets_its_save_points_with_its_first_argument() {
    let manifest = STORE.replace("redis:7.4", "redis:6.0.9").replace(&format!("          {ARGS}\n"), "");
    let (fixed, _) = fix(&manifest, "--new");
    assert_eq!(fixed.matches("--save").count(), 3, "{fixed}");
    assert_eq!(fix(&fixed, "--new").0, fixed);

    // Without its optional password, this server has no argument.
    let password = "env: [{name: PW, valueFrom: {secretKeyRef: {name: carts, key: password, optional: true}}}]";
    for script in [
        r#"if [ -n "$PW" ]; then exec redis-server --requirepass "$PW"; else exec redis-server; fi"#,
        r#"exec redis-server ${PW:+--requirepass "$PW"}"#,
    ] {
        let start = format!("6.0.9\n          command: [sh, -c, '{script}']\n          {password}");
        let (fixed, said) = fix(&manifest.replace("6.0.9", &start), "--new");
        assert!(fixed.contains("--save 3600 1") && fixed.contains("--maxmemory 238mb"), "{fixed}{said}");
    }

    let template =
        manifest.replace("{requests: {memory: 256Mi}, limits: {memory: 512Mi}}", "{{ toJson .Values.resources }}");
    let files = [
        ("Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}"),
        ("values.yaml", "resources:\n  limits:\n    memory: 512Mi\n"),
        ("templates/redis.yaml", &template),
    ];
    let Some(chart) = Repository::with_tools("an_old_server_gets_its_save_points", &files) else { return };
    let answer = chart.plimsoll("fix . --new");
    let model = chart.plimsoll("inspect . -o json").json()["workloads"][0].take();
    assert!(model["maxmemory_bytes"].is_u64() && model["persistence"] == "rdb", "{model}{}{}", answer.out, answer.err);
}

#[test]
fn a_file_that_the_volume_keeps_is_not_edited() {
    let script = "[ -f /data/redis.conf ] || cp /conf/redis.conf /data/redis.conf; exec redis-server /data/redis.conf";
    let file = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: carts, namespace: shop}\ndata:\n  redis.conf: |\n    maxmemory 500mb\n---\n";
    let manifests = file.to_owned()
        + &STORE.replace(ARGS, &format!("command: [sh, -c, '{script}']")).replace(
            "/data}]\n",
            "/data}, {name: conf, mountPath: /conf}]\n      volumes: [{name: conf, configMap: {name: carts}}]\n",
        );
    for (options, option) in [("--unsafe --new", "238mb"), ("--workload shop/carts --memory 4Gi", "1944mb")] {
        let (fixed, said) = fix(&manifests, options);
        assert!(fixed.starts_with(file) && fixed.contains(&format!("--maxmemory {option}")), "{fixed}{said}");
    }
    let repository = Repository::new(&[("old.yaml", &manifests), ("new.yaml", &manifests.replace("500mb", "200mb"))]);
    let said = repository.check("new.yaml --before old.yaml").out;
    assert!(said.contains("has no effect") && !said.contains("until the Pods restart"), "{said}");
}

#[test]
fn a_diff_shows_no_value_and_no_comment_as_context() {
    for line in [
        "# - example-first",
        "# value: example-first",
        "env: [{name: API_KEY, value: example-first}]",
        "env: [{name: URL, value: 'redis://cache?auth=example-first'}]",
        "env: [{name: HOSTS, value: 'cache:6379,example-first'}]",
        "workingDir: /data # example-first",
    ] {
        for place in ["          args:", "          resources:", "          volumeMounts:"] {
            let (_, said) = fix(&STORE.replace(place, &format!("          {line}\n{place}")), "--new --diff");
            assert!(said.contains("+          resources:") && !said.contains("example-first"), "{said}");
        }
    }
}

#[test]
fn a_password_on_a_line_of_its_own_is_not_quoted() {
    let server = STORE.replace("redis:7.4", "redis:7.4.0").replace(ARGS, "args: [/conf/redis.conf]").replace(
        "/data}]\n",
        "/data}, {name: conf, mountPath: /conf}]\n      volumes: [{name: conf, configMap: {name: carts}}]\n",
    );
    for lines in [
        "requirepass\n    example-first",
        "# requirepass\n    example-first and more",
        "masterauth\n    example-first and more",
        "user app on\n    >example-first ~* +@all",
    ] {
        let file = format!("metadata: {{name: carts, namespace: shop}}\ndata:\n  redis.conf: |\n    {lines}");
        let repository =
            Repository::new(&[("redis.yaml", &format!("apiVersion: v1\nkind: ConfigMap\n{file}\n---\n{server}"))]);
        for options in ["--details", "-o json", "-o sarif"] {
            let said = repository.check(&format!(". {options}")).out;
            assert!(said.contains("not a directive") && !said.contains("example-first"), "{said}");
        }
    }
}
