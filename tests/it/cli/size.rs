//! `plimsoll size`, and that it, the rules and the HTML page count memory alike.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::servers::live::installed;
use crate::support::command::{Answer, piped, plimsoll, root};
use crate::support::left_out::left_out;
use crate::support::policy::{only, policy_file};
use crate::support::redis::Redis;
use crate::support::releases::documents;
use crate::support::repository::{Repository, answer};
use crate::support::statefulset::{config_map, statefulset};

const MIB: u64 = 1 << 20;

fn size(options: &str) -> Answer {
    plimsoll(&["size"].into_iter().chain(options.split(' ')).collect::<Vec<_>>())
}

#[test]
fn size_reports_the_memory_breakdown_and_a_limit_that_covers_it() {
    let sizes = size("--data 800Mi --writes 2000 --topology sentinel --profile production -o json").json();
    // 2,000 writes/s of 10 KiB for 20.97 s touch 0.4096 of the data, and copy 0.4096 / 1.4096 of it.
    let fork = 1000 * MIB * 4096 / 14096;
    let sum = json!({
        "maxmemoryBytes": 1000 * MIB, "overheadBytes": 112 * MIB, "forkBytes": fork,
        "replicaBufferBytes": 256 * MIB, "subscriberBufferBytes": 0, "peakBytes": 1368 * MIB + fork,
    });
    assert_eq!(sizes["sum"], sum);
    assert_eq!(sizes["resources"]["limits"]["memory"], "1664Mi");
    assert_eq!((&sizes["pods"], &sizes["claim"]), (&json!(3), &json!("4Gi")));
    let default = size("--data 800Mi --writes 2000 --topology sentinel -o json").json();
    assert_eq!(default["sum"]["forkBytes"], default["sum"]["maxmemoryBytes"], "a fork may copy every page");
    assert_eq!(default["limitBytes"], 2176 * MIB);
    let cache = size("--data 768Mi --growth 0 --persistence none --profile cache -o json").json();
    assert_eq!((&cache["limitBytes"], &cache["claim"]), (&json!(1024 * MIB), &Value::Null));
}

#[test]
fn replicas_without_persistence_are_sized_only_for_a_cache() {
    for (options, code) in
        [("", 0), ("--purpose cache", 0), ("--maxmemory-policy noeviction", 2), ("--profile resilient", 2)]
    {
        let answer = size(format!("--data 1Gi --persistence none --topology replication {options}").trim_end());
        assert_eq!(answer.code, code, "{options}: {}", answer.err);
    }
}

/// Returns a well-run release with the sizes of a fragment in place of its own.
fn resized(release: &str, fragment: &Value) -> String {
    let pod = &fragment["spec"]["template"]["spec"];
    let args = &pod["containers"][0]["args"];
    let text = fs::read_to_string(root().join(format!("tests/fixtures/well-run/{release}.yaml"))).unwrap();
    let old = text.split("--maxmemory").nth(1).unwrap().split([' ', ',']).find(|word| !word.is_empty()).unwrap();
    let mut objects = documents(&text.replace(old, args[1].as_str().unwrap()));
    let set = objects.iter_mut().find(|object| object["spec"]["template"].is_object()).unwrap();
    let own = &mut set["spec"]["template"]["spec"];
    own["terminationGracePeriodSeconds"] = pod["terminationGracePeriodSeconds"].clone();
    for (index, container) in pod["containers"].as_array().unwrap().iter().enumerate() {
        own["containers"][index]["resources"] = container["resources"].clone();
    }
    if let Some(claims) = fragment["spec"].get("volumeClaimTemplates") {
        set["spec"]["volumeClaimTemplates"] = claims.clone();
    }
    objects.iter().map(|object| format!("---\n{object}\n")).collect::<Vec<_>>().concat()
}

#[test]
fn recommended_sizes_pass_check_without_sizing_findings() {
    for (release, profile, shape) in [
        ("queue", "production", "--persistence both"),
        ("sentinel", "production", "--persistence both --topology sentinel"),
        ("cluster", "production", "--persistence both --topology cluster"),
        ("cache", "cache", "--persistence none"),
    ] {
        for load in ["--data 1Mi --writes 0", "--data 300Mi --writes 90000", "--data 4Gi", "--data 90Gi --writes 3000"]
        {
            let fragment = documents(&size(&format!("{load} {shape} --profile {profile} -o manifest")).out).remove(0);
            let options = ["check", "-", "--profile", profile, "-o", "json"];
            let answer = piped(&options, resized(release, &fragment));
            let report = answer.json();
            assert_eq!(
                report["workloads"][0]["servers"][0]["limitBytes"],
                size(&format!("{load} {shape} --profile {profile} -o json")).json()["limitBytes"]
            );
            for finding in report["findings"].as_array().unwrap() {
                let is_about_sizes =
                    ["memory", "headroom", "cpu"].iter().any(|word| finding["rule"].as_str().unwrap().contains(word));
                assert!(finding["severity"] == "info" && !is_about_sizes, "{release} {load}: {finding}");
            }
            assert_eq!(answer.code, 0, "{release} {load}");
        }
    }
}

#[test]
fn a_whole_manifest_has_every_value_that_follows_its_limit() {
    let manifest = size("--data 40mb --purpose cache -o deploy").out;
    let args = documents(&manifest)[0]["spec"]["template"]["spec"]["containers"][0]["args"].to_string();
    assert!(args.contains(r#""--maxmemory","#) && !args.contains("maxmemory-clients"), "{args}");
    let findings = piped(&["check", "-", "-o", "json"], manifest).json()["findings"].to_string();
    assert!(!findings.contains("buffer-not-sized"), "{findings}");
}

#[test]
fn invalid_options_exit_2_with_a_hint() {
    for (options, says) in [
        ("--writes 5", "--data"),
        ("--data 4", "with its unit"),
        ("--data 99999Ti", "check its unit"),
        ("--data 4Gi --shards 3", "--topology cluster"),
        ("--data 4Gi --topology cluster --shards 0", "at least 3 masters"),
        ("--data 4Gi --topology sentinel --replicas 1", "at least 2"),
        ("--data 4Gi -o values", "--chart"),
        ("--data 4Gi --chart redis", "bitnami-redis, "),
        ("--data 4Gi --chart redis-ha", "--topology sentinel"),
        ("--info Cargo.toml", "redis-cli info"),
        ("--live-address redis://:hunter2@localhost:1", "HOST:PORT"),
    ] {
        let answer = size(options);
        assert!(
            answer.code == 2 && answer.err.contains(says) && !answer.err.contains("hunter2"),
            "{options}: {}",
            answer.err
        );
    }
    assert_eq!(size("--data 64Ti --growth 1000 --writes 4294967295 --snapshot-seconds 4294967295").code, 0);
}

#[test]
fn values_have_the_keys_that_the_chart_reads_in_that_topology() {
    let values = |options: &str| documents(&size(&format!("--data 1Gi {options}")).out).remove(0);
    let lines = "maxmemory 1335mb\nmaxmemory-policy noeviction\nappendonly yes\nsave \"\"\n\
                 client-output-buffer-limit replica 704mb 0 0\n";
    let sentinel = values("--chart bitnami/redis --topology sentinel --replicas 4");
    assert_eq!((&sentinel["replica"]["configuration"], sentinel.get("master")), (&json!(lines), None));
    assert_eq!((&sentinel["replica"]["replicaCount"], &sentinel["sentinel"]["quorum"]), (&json!(5), &json!(3)));
    let pair = values("--chart bitnami-valkey --topology replication");
    assert_eq!([&pair["primary"]["configuration"], &pair["replica"]["configuration"]], [lines, lines]);
    assert_eq!(values("--chart redis-ha --topology sentinel")["redis"]["config"]["maxmemory"], "1335mb");
    assert_eq!(values("--chart cloudpirates-valkey")["config"]["maxMemoryPolicy"], "noeviction");
}

#[test]
fn a_running_server_is_measured() {
    let Some((_, program)) = installed() else {
        left_out("a_running_server_is_measured", "no redis-server is installed");
        return;
    };
    let master = Redis::start(&program, "save \"\"\nappendonly yes\nmaxmemory-policy volatile-ttl");
    let benchmark =
        ["-p", &master.port.to_string(), "-t", "set", "-n", "1000", "-r", "100000000", "-d", "100000", "-q"];
    assert!(Command::new("redis-benchmark").args(benchmark).output().unwrap().status.success());
    let asked = size(&format!("--live-address {} -o json", master.address())).json();
    let saved = piped(&["size", "--info", "-", "-o", "json"], master.cli(&["info"])).json();
    for sizes in [&asked, &saved] {
        assert!((95 * MIB..140 * MIB).contains(&sizes["load"]["dataBytes"].as_u64().unwrap()), "{sizes}");
        assert_eq!([&sizes["load"]["persistence"], &sizes["maxmemoryPolicy"]], ["aof", "volatile-ttl"]);
    }
    master.cli(&["config", "set", "requirepass", "hunter2"]);
    let refused = size(&format!("--live-address {}", master.address()));
    assert!(refused.code == 1 && refused.err.contains("--live-password-file"), "{}", refused.err);
    let file = master.folder.join("password");
    fs::write(&file, "hunter2\n").unwrap();
    let options = format!(
        "--live-address {} --live-password-file {} --topology sentinel -o json",
        master.address(),
        file.display()
    );
    assert_eq!(size(&options).json()["pods"], 3);
}

/// Runs `check` with `fork-headroom-thin` alone on the guide's 768mb in 1Gi.
fn check_guides_share(args: &[&str], spec: &str, format: &str) -> Answer {
    let set = statefulset("cart").args(&[&["--maxmemory", "768mb"], args].concat()).limit("1Gi").request("1Gi").build();
    let name: String = spec.chars().filter(char::is_ascii_alphanumeric).collect();
    let policy = policy_file(&format!("headroom-{name}"), &only("production", &["fork-headroom-thin"], spec));
    piped(&["check", "-", "--policy", &policy, "-o", format], set.to_string())
}

#[test]
fn html_and_fork_headroom_rule_agree_on_768mb_in_1gi() {
    let replica = ["--replicaof", "master", "6379"];
    let page = check_guides_share(&replica, "", "html").out;
    assert!(!page.contains("is killed") && !page.contains("nothing found"), "{page}");
    assert!(page.contains("holds its data and a snapshot") && page.contains("its peak may reach 1148Mi"), "{page}");
    assert!(page.contains("Every server fits its memory limit, unless a replica falls far behind"), "{page}");
    let page = check_guides_share(&[], "", "html").out;
    assert!(page.contains("holds even its peak") && page.contains("nothing found"), "{page}");
}

#[test]
fn policy_write_rate_applies_to_html_and_the_fork_headroom_rule() {
    let busy = "maxmemory: {writesPerSecond: 5000}";
    let report = check_guides_share(&[], busy, "json").json();
    assert_eq!(report["findings"][0]["severity"], "high");
    assert!(
        report["findings"][0]["message"].as_str().unwrap().contains("OOM kill above about 4000 writes/s, so 5000"),
        "{report}"
    );
    assert!(check_guides_share(&[], busy, "html").out.contains("counted with 5000 writes a second"));
    let report = check_guides_share(&[], "maxmemory: {derive: headroom, writesPerSecond: 3000}", "json").json();
    assert_eq!(report["findings"][0]["fix"]["applicability"], "safe", "{report}");
}

#[test]
fn advised_claim_holds_the_snapshots_that_a_chart_turns_on() {
    let script = "CONFIG_FILE=/etc/redis/redis.conf; exec redis-server \"$CONFIG_FILE\"";
    let mut set = statefulset("cart")
        .args(&["sh", "-c", script])
        .limit("5Gi")
        .volume("config", "/etc/redis", json!({"configMap": {"name": "cart-config"}}))
        .build();
    set["metadata"]["labels"]["helm.sh/chart"] = "redis-0.34.18".into();
    let objects = format!("{set}\n---\n{}", config_map("cart-config", "save \"\"\nmaxmemory 2gb\n"));
    let out = piped(&["check", "-", "--all", "--profile", "resilient"], objects).out;
    assert!(out.contains("persistence.size to 8Gi or more"), "{out}");
}

/// Returns the folder of each chart's newest version, by the chart's name. `size` writes the keys of that version.
fn find_newest_charts(folder: &Path) -> BTreeMap<String, PathBuf> {
    let mut charts = Vec::new();
    for chart in fs::read_dir(folder).unwrap().flatten() {
        let file_name = chart.file_name().into_string().unwrap();
        for (dash, _) in file_name.match_indices('-') {
            if let Ok(version) = semver::Version::parse(&file_name[dash + 1..]) {
                charts.push((version, file_name[..dash].to_owned(), chart.path()));
            }
        }
    }
    charts.sort();
    charts.into_iter().map(|(_, name, path)| (name, path)).collect()
}

#[test]
#[ignore = "long: renders each public chart in each topology"]
fn the_values_for_a_public_chart_pass_unless_they_warn() {
    const TEST: &str = "cli::the_values_for_a_public_chart_pass_unless_they_warn";
    let Some(charts) = std::env::var_os("PLIMSOLL_CHARTS") else {
        return left_out(TEST, "PLIMSOLL_CHARTS names no folder of unpacked charts");
    };
    let Some(repository) = Repository::with_tools(TEST, &[]) else { return };
    let mut passed = 0;
    for (name, chart) in find_newest_charts(Path::new(&charts)) {
        for (topology, purpose) in [
            ("standalone", "cache"),
            ("standalone", "queue"),
            ("replication", "store"),
            ("sentinel", "queue"),
            ("cluster", "store"),
        ] {
            let values = size(&format!(
                "--data 1gb --profile resilient --purpose {purpose} --topology {topology} --chart {name}"
            ));
            // The chart lacks this topology.
            if values.code == 2 {
                continue;
            }
            repository.write("values.yaml", &values.out);
            let mut helm = repository.command("helm");
            helm.args(["template", "-f", "values.yaml"]).arg(&chart);
            // This chart's Redis belongs to its web UI, which is off by default.
            if name == "falcosidekick" {
                helm.args(["--set", "webui.enabled=true"]);
            }
            let rendered = answer(&mut helm);
            repository.write("all.yaml", &rendered.out);
            let checked = repository.check("all.yaml --profile resilient --require-workloads");
            assert!(checked.code == 0 || checked.code >= 10, "{name} is not judged: {}{}", rendered.err, checked.err);
            assert_eq!(
                checked.code != 0,
                values.out.contains("WARNING"),
                "{name} {topology}: {}{}",
                rendered.err,
                checked.out
            );
            passed += usize::from(checked.code == 0);
        }
    }
    assert!(passed > 0);
}
