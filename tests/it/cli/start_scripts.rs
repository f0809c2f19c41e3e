//! Start scripts in the forms that common charts and guides give them: facts stay known, and only proof denies.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::support::command::{fix_stream, piped, root};
use crate::support::left_out::left_out;
use crate::support::repository::{Repository, answer};

const CONF: &str = "maxmemory 4gb\n";
const START: &str = "exec redis-server /data/redis.conf";
const KEPT: &str = "the volume holds no older configuration";

/// Scripts that leave the given file at /data/redis.conf if the volume is empty.
const COPY_ONCE: [&str; 11] = [
    "test -f /data/redis.conf || cp /given/redis.conf /data/",
    "if [ ! -e /data/redis.conf ]; then cp /given/redis.conf /data/redis.conf; fi",
    "[ ! -f /data/redis.conf ] && cp /given/redis.conf /data/redis.conf",
    "[ -s /data/redis.conf ] || cat /given/redis.conf >/data/redis.conf",
    "if [ -f /data/redis.conf ]; then echo kept; else sed s/x/x/ /given/redis.conf >/data/redis.conf; fi",
    "if [ -f /data/redis.conf ]; then sed -i /^bind/d /data/redis.conf; else cp /given/redis.conf /data; fi",
    "[ -f /data/done ] || { cp /given/redis.conf /data/redis.conf; touch /data/done; }",
    "[ -d /data/state ] || { mkdir /data/state; cp /given/redis.conf /data/redis.conf; }",
    "cp -n /given/redis.conf /data/redis.conf",
    "cp -pn /given/* /data/",
    "cp -u /given/redis.conf /data/redis.conf",
];

fn container(name: &str, script: &str) -> Value {
    json!({
        "name": name, "image": "redis:7.4.9", "command": ["sh", "-c", script],
        "resources": {"limits": {"memory": "512Mi"}},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}, {"name": "given", "mountPath": "/given"}],
    })
}

/// A StatefulSet with a claim at /data, and a ConfigMap that gives `conf` as /given/redis.conf.
struct Release {
    conf: &'static str,
    init: Vec<Value>,
    containers: Vec<Value>,
    has_claim: bool,
}

impl Release {
    fn starting(script: &str) -> Self {
        Self { conf: CONF, init: Vec::new(), containers: vec![container("redis", script)], has_claim: true }
    }

    fn prepared_by(script: &str) -> Self {
        Self { init: vec![container("prepare", script)], ..Self::starting(START) }
    }

    fn text(&self) -> String {
        let mut volumes = vec![json!({"name": "given", "configMap": {"name": "cache"}})];
        let mut claims = Vec::new();
        if self.has_claim {
            let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Gi"}}});
            claims.push(json!({"metadata": {"name": "data"}, "spec": spec}));
        } else {
            volumes.push(json!({"name": "data", "emptyDir": {}}));
        }
        let metadata = json!({"name": "cache", "namespace": "shop"});
        let pod = json!({"initContainers": self.init, "containers": self.containers, "volumes": volumes});
        let spec = json!({
            "selector": {"matchLabels": {"app": "cache"}}, "volumeClaimTemplates": claims,
            "template": {"metadata": {"labels": {"app": "cache"}}, "spec": pod},
        });
        let items = json!([
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"redis.conf": self.conf}},
            {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec},
        ]);
        json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
    }

    fn model(&self) -> Value {
        piped(&["inspect", "-o", "json", "-"], self.text()).json()["workloads"][0].take()
    }

    fn finding(&self, rule: &str) -> Value {
        let report = piped(&["check", "-o", "json", "-"], self.text()).json();
        let mut findings = report["findings"].as_array().unwrap().iter();
        findings.find(|finding| finding["rule"] == rule).unwrap_or_else(|| panic!("no {rule}: {report}")).clone()
    }

    /// Fails unless maxmemory is that of [`CONF`], by proof or by this assumption.
    #[track_caller]
    fn has_maxmemory(&self, assumption: Option<&str>) {
        let model = self.model();
        assert_eq!(model["maxmemory_bytes"], 4_u64 << 30, "{}\n{}", model["unknown"], self.text());
        assert_eq!(model["assumed"][0]["assumption"].as_str(), assumption, "{}", self.text());
    }

    #[track_caller]
    fn hides_maxmemory(&self) {
        assert_eq!(self.model()["unknown"][0]["fact"], "maxmemory_bytes", "{}", self.text());
    }
}

#[test]
fn a_file_that_is_appended_after_a_branch_is_read() {
    for branch in [
        "echo 'port 6379' >$F; if [ \"$I\" != 0 ]; then { echo ''; echo 'replicaof cache-0 6379'; } >>$F; fi",
        "echo 'port 6379' >$F; [ \"$I\" = 0 ] || printf '\\n\\nreplicaof cache-0 6379\\n\\n' >>$F",
        "rm -f $F; [ \"$I\" = 0 ] || echo 'replicaof cache-0 6379' >>$F",
    ] {
        Release::prepared_by(&format!("F=/data/redis.conf; {branch}; cat /given/redis.conf >>$F")).has_maxmemory(None);
    }
}

#[test]
fn a_quorum_is_known_if_branches_differ_only_in_the_masters_address() {
    let script =
        "F=/data/sentinel.conf; echo 'sentinel resolve-hostnames yes' >$F; M=$(redis-cli -h s get master | head -n 1)
        if [ -z \"$M\" ]; then echo \"sentinel monitor m $HOSTNAME.cache 6379 2\" >>$F
        else echo \"sentinel monitor m $M 6379 2\" >>$F; fi
        for N in 1 2 3 4; do [ -f /data/$N ] && echo \"sentinel known-replica m $M $N\" >>$F; done";
    let containers = vec![container("sentinel", "exec redis-sentinel /data/sentinel.conf")];
    let model = Release { containers, ..Release::prepared_by(script) }.model();
    assert_eq!(model["quorum"], 2, "{}", model["unknown"]);
}

/// Returns a release that asks Sentinel for its master several times, and picks the address with a long pattern.
fn asking_for_master(conf: &'static str, options: &[&str]) -> Release {
    let address: Vec<String> = (1..=20).map(|groups| format!("^([0-9a-f]{{1,4}}[.:]){{{groups}}}$")).collect();
    let script = format!(
        "ask() {{ redis-cli -h cache -p 26379 sentinel get-master-addr-by-name main | grep -E '{}'; }}
        cp /given/redis.conf /data/
        for TRY in 1 2 3 4 5 6 7; do LEADER=$(ask); [ -z \"$LEADER\" ] || break; done
        [ -z \"$LEADER\" ] || echo \"replicaof $LEADER 6379\" >>/data/redis.conf",
        address.join("|")
    );
    let mut release = Release { conf, ..Release::prepared_by(&script) };
    release.containers[0]["command"] = json!(["redis-server"]);
    release.containers[0]["args"] = json!([&["/data/redis.conf"], options].concat());
    release
}

#[test]
fn long_regexes_on_sentinel_replies_fit_the_analysis_budget() {
    let release = asking_for_master(CONF, &[]);
    release.has_maxmemory(Some("an address is one word"));
    assert_eq!(release.model()["persistence"], "rdb");
}

#[test]
fn a_long_regex_on_sentinel_replies_weakens_no_proof() {
    let refused = asking_for_master("", &["--maxmemory", "512Mi"]).finding("config-not-accepted");
    assert_eq!(refused["action"], "deny", "{refused}");
    let above = asking_for_master("", &["--maxmemory", "4gb"]).finding("maxmemory-above-ratio");
    assert!(!above["message"].as_str().unwrap().contains("assuming"), "{above}");
    let fixed = fix_stream(&[], asking_for_master("maxmemory 0\n", &[]).text());
    let has_option = fixed.out.contains("--maxmemory");
    assert!(fixed.out.contains("maxmemory 238mb") && !has_option, "{}{}", fixed.out, fixed.err);
}

#[test]
fn a_file_that_is_copied_once_is_proved_on_an_empty_dir_and_assumed_on_a_claim() {
    for copy in COPY_ONCE {
        Release::starting(&format!("{copy}\n{START}")).has_maxmemory(Some(KEPT));
        let release = Release::prepared_by(&format!("{copy}\ntrue"));
        release.has_maxmemory(Some(KEPT));
        Release { has_claim: false, ..release }.has_maxmemory(None);
    }
}

#[test]
fn a_real_shell_copies_the_file_into_an_empty_volume() {
    for copy in COPY_ONCE {
        let folder = tempfile::tempdir().unwrap();
        for name in ["data", "given"] {
            fs::create_dir(folder.path().join(name)).unwrap();
        }
        fs::write(folder.path().join("given/redis.conf"), CONF).unwrap();
        let script = copy.replace("/data", "data").replace("/given", "given");
        assert!(Command::new("sh").args(["-c", &script]).current_dir(folder.path()).status().unwrap().success());
        assert_eq!(fs::read_to_string(folder.path().join("data/redis.conf")).unwrap(), CONF, "{copy}");
    }
}

#[test]
fn invalid_config_copied_once_is_denied_only_on_an_empty_dir() {
    for (conf, program) in
        [("maxmemory 512Mi\n", "redis-server"), ("sentinel monitor m a.b 6379 2\n", "redis-sentinel")]
    {
        let containers = vec![container("main", &format!("exec {program} /data/redis.conf"))];
        let release = Release { conf, containers, ..Release::prepared_by("cp -n /given/redis.conf /data/") };
        let kept = release.finding("config-not-accepted");
        assert!(kept["action"] == "warn" && kept["message"].as_str().unwrap().contains(KEPT), "{kept}");
        let fresh = Release { has_claim: false, ..release }.finding("config-not-accepted");
        assert_eq!(fresh["action"], "deny", "{fresh}");
    }
}

#[test]
fn config_from_an_unknown_writer_on_the_volume_stays_unknown() {
    Release::starting(START).hides_maxmemory();
    Release::starting(&format!("echo 'port 6379' >>/data/redis.conf; {START}")).hides_maxmemory();
    let extra = "[ -f /data/more.conf ] && cat /data/more.conf >>/data/redis.conf";
    Release::starting(&format!("cp -n /given/redis.conf /data/; {extra}; {START}")).hides_maxmemory();
    let release = Release::starting(&format!("cp -n /given/redis.conf /data/; {START}"));
    Release { init: vec![container("generate", "confd -onetime")], ..release }.hides_maxmemory();
}

#[test]
fn a_restore_leaves_the_configuration_known() {
    let mut release = Release::prepared_by("cp /given/redis.conf /data/");
    release
        .init
        .push(container("restore", "s3cmd get s3://b/dump.rdb /data/new.rdb && mv /data/new.rdb /data/dump.rdb"));
    release.has_maxmemory(Some("a restore changes no configuration"));
    for script in ["s3cmd sync s3://b /data", "s3cmd get s3://b/dump.rdb s3://b/redis.conf /data/"] {
        release.init[1] = container("restore", script);
        release.hides_maxmemory();
    }
    release.init[1]["volumeMounts"][0]["readOnly"] = json!(true);
    release.has_maxmemory(None);
}

#[test]
fn eval_of_redis_cli_with_hostname_leaves_maxmemory_known() {
    let start = "exec redis-server /given/redis.conf";
    Release::starting(&format!("C=\"redis-cli -h $(hostname) ping\"; eval $C; {start}")).has_maxmemory(None);
    let unknown = Release::starting(&format!("eval redis-cli -h \"$(cat /data/host)\" ping; {start}"));
    assert_ne!(unknown.model()["unknown"], json!([]));
}

#[test]
fn sidecar_script_does_not_use_up_the_server_analysis_budget() {
    let long = format!("f() {{ {} }}; {}", "true; ".repeat(60), "f; ".repeat(120));
    let start = "exec redis-server /given/redis.conf";
    for (script, assumption) in [
        (long.clone(), None),
        (format!("redis-cli ping; {long}"), Some("no script sets a directive without naming it")),
    ] {
        let mut sidecar = container("watch", &script);
        sidecar["image"] = json!("busybox:1.37");
        let mut release = Release::starting(start);
        release.containers.insert(0, sidecar);
        release.has_maxmemory(assumption);
    }
    let mut release = Release::starting(start);
    release.containers.push(container("tune", &format!("{long} redis-cli $SET maxmemory 0")));
    release.hides_maxmemory();
}

#[test]
fn an_unknown_configuration_names_the_rules_that_could_not_run() {
    let message = Release::starting(START).finding("unknown-fact")["message"].take();
    let (_, rules) = message.as_str().unwrap().split_once("; not checked, among others: ").unwrap();
    assert_eq!(rules, "auth-missing, config-not-accepted, maxmemory-above-ratio, maxmemory-missing, storage-ephemeral");
    let message = Release::starting(&format!("{START} --maxmemory 100mb")).finding("unknown-fact")["message"].take();
    assert!(message.as_str().unwrap().ends_with("auth-missing, config-not-accepted, storage-ephemeral"), "{message}");
}

#[test]
#[ignore = "long: renders the public charts a thousand times"]
fn no_boolean_value_of_a_known_chart_makes_a_fact_unknown() {
    const TEST: &str = "cli::no_boolean_value_of_a_known_chart_makes_a_fact_unknown";
    let Some(charts) = std::env::var_os("PLIMSOLL_CHARTS") else {
        return left_out(TEST, "PLIMSOLL_CHARTS names no folder of unpacked charts");
    };
    let Some(tools) = Repository::with_tools(TEST, &[]) else { return };
    let mut command = Command::new(root().join("tests/charts/sweep.py"));
    command.env("PATH", format!("{}:{}", tools.path, std::env::var("PATH").unwrap()));
    let sweep = answer(command.arg(env!("CARGO_BIN_EXE_plimsoll")).arg(charts));
    assert_eq!(sweep.code, 0, "{}{}", sweep.out, sweep.err);
}
