//! Upgrades from earlier releases and back, on a real node under steady creates, with Helm and with kubectl.

use super::Node;
use super::installation::{
    BOUNDED_MAXMEMORY, MAXMEMORY, Redis, assert_helm_test_proves, assert_other_pods_get_404, await_replicas,
    create_during, ctr, exclusive, uninstall,
};
use crate::support::chart::{
    CHART, CHART_0_11, CHART_0_12, CONFIGURATIONS, ChartRelease, SYSTEM, await_nothing_installed, await_token,
    delete_definitions, helms, paths, run_documented, run_printed,
};
use crate::support::command::plimsoll;
use crate::support::control_plane::{ControlPlane, run};
use crate::support::left_out::left_out;

const BASELINE: &str = "--set=mode=enforce,profile=baseline";

/// Returns the tag of a release's image, or of the one that stands in for it.
pub(super) fn find_released_tag(node: &Node, version: &'static str) -> &'static str {
    if ctr(node, &["images", "list", "--quiet"]).contains(&format!("/plimsoll:{version}\n")) {
        return version;
    }
    left_out("the upgrade", "PLIMSOLL_RELEASED_IMAGE names no image, so this version stands in for the released one");
    env!("CARGO_PKG_VERSION")
}

/// Gives an image a name that does not tell its version, as a user's own build has. Returns the chart's value for it.
pub(super) fn pin_image(node: &Node, tag: &str, is_by_digest: bool) -> String {
    let image = format!("docker.io/library/plimsoll:{tag}");
    let listed = ctr(node, &["images", "list", &format!("name=={image}")]);
    let digest = listed.split_whitespace().find(|word| word.starts_with("sha256:")).unwrap();
    let (suffix, value) = if is_by_digest {
        (format!("@{digest}"), format!("image.digest={digest}"))
    } else {
        (":build-417".to_owned(), "image.tag=build-417".to_owned())
    };
    ctr(node, &["images", "tag", "--force", &image, &format!("docker.io/library/plimsoll{suffix}")]);
    value
}

#[track_caller]
fn await_enforcement(release: &ChartRelease) {
    await_replicas(release);
    let mut self_test = release.cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
    self_test.args(["self-test", "--mode=enforce", "--wait=60", "--kubeconfig"]).arg(release.cluster.kubeconfig());
    run(&mut self_test, "").done();
}

#[track_caller]
fn assert_lossless(cluster: &ControlPlane, namespace: &str, change: impl FnOnce() + Send) {
    let losses = create_during(cluster, namespace, "96mb", change);
    assert!(losses.refused.is_empty() && losses.unpatched == 0, "{namespace}: {losses:?}");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn no_create_fails_through_an_upgrade_a_rollback_a_change_of_mode_and_an_uninstall() {
    const TEST: &str = "no_create_fails_through_an_upgrade_a_rollback_a_change_of_mode_and_an_uninstall";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let cluster = &node.cluster;
    for helm in helms(TEST) {
        let release = ChartRelease::usual(cluster, helm);
        let mut values = "--set=mode=enforce".to_owned();
        if find_released_tag(node, "0.12.0") != "0.12.0" {
            values.push_str(concat!(",image.tag=", env!("CARGO_PKG_VERSION")));
        }
        release.run("install", &[CHART_0_12, "--create-namespace", &values]).done();
        await_enforcement(&release);
        let redis = Redis::start(node, &format!("{helm}-redis"), BOUNDED_MAXMEMORY);
        let under_creates = |name: &str, change: &(dyn Fn() + Sync)| {
            let losses = create_during(cluster, &format!("{helm}-{name}"), "55mb", change);
            assert!(losses.refused.is_empty(), "{helm}, {name}: {losses:?}");
            losses.unpatched
        };
        let upgrade = || {
            run_documented(cluster, helm, "docs/install.md", "--reset-then-reuse-values --wait", &[]);
            await_replicas(&release);
        };
        assert_eq!(under_creates("upgrade", &upgrade), 0);
        await_token(cluster, SYSTEM, "plimsoll");
        redis.sync();
        let roll_back = || {
            release.run("rollback", &[]).done();
            await_replicas(&release);
        };
        assert_eq!(under_creates("rollback", &roll_back), 0);
        redis.sync();
        for mode in ["observe", "enforce"] {
            under_creates(mode, &|| {
                release.set(&format!("mode={mode}"));
                await_replicas(&release);
            });
        }
        await_enforcement(&release);
        under_creates("uninstall", &|| uninstall(&release));
        redis.assert_undisturbed();
        delete_definitions(cluster);
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_pinned_image_of_0_11_never_meets_a_token() {
    const TEST: &str = "a_pinned_image_of_0_11_never_meets_a_token";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let cluster = &node.cluster;
    for helm in helms(TEST) {
        let (release, tag) = (ChartRelease::usual(cluster, helm), find_released_tag(node, "0.11.0"));
        let pinned = format!("--set={}", pin_image(node, tag, helm == "helm4"));
        release.run("install", &[CHART_0_11, "--create-namespace", BASELINE, &pinned]).done();
        await_enforcement(&release);
        let redis = Redis::start(node, &format!("{helm}-pinned-redis"), MAXMEMORY);
        let upgrade =
            |more: &[&str]| release.run("upgrade", &[&[CHART, "--reset-then-reuse-values", "--wait"], more].concat());
        assert_lossless(cluster, &format!("{helm}-pinned"), || {
            let is_old = tag == "0.11.0";
            assert_eq!(upgrade(&[if is_old { "--timeout=20s" } else { "--timeout=3m" }]).ok, !is_old);
        });
        assert_lossless(cluster, &format!("{helm}-unpinned"), || {
            let notes = upgrade(&["--set=image.tag=,image.digest="]).done();
            if notes.contains("stay plain") {
                run_printed(cluster, &notes, "--for=delete");
                upgrade(&[]).done();
            }
        });
        assert_helm_test_proves(&release, "mode enforce: a cache");
        assert_other_pods_get_404(node, &release);
        redis.sync();

        // One step brings the plain paths back, and the next the old image.
        assert_lossless(cluster, &format!("{helm}-back"), || {
            for revision in [if tag == "0.11.0" { "3" } else { "2" }, "1"] {
                release.run("rollback", &[revision]).done();
                await_replicas(&release);
            }
        });
        assert_eq!(paths(cluster, "plimsoll"), ["/mutate", "/validate"]);
        redis.sync();
        redis.assert_undisturbed();
        uninstall(&release);
        delete_definitions(cluster);
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn plain_manifests_get_the_token_and_a_second_apply_changes_nothing() {
    const TEST: &str = "plain_manifests_get_the_token_and_a_second_apply_changes_nothing";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).pop() else { return };
    let (cluster, release) = (&node.cluster, ChartRelease::usual(&node.cluster, helm));
    let apply = |manifests: &str| cluster.kubectl(&["apply", "-f", "-"], manifests).done();
    drop(cluster.kubectl(&["create", "namespace", SYSTEM], ""));
    // That chart renders what `generate manifests` of its release printed, and the definitions.
    let image =
        format!("--set=image.repository=docker.io/library/plimsoll,image.tag={}", find_released_tag(node, "0.11.0"));
    let released =
        release.run("template", &[CHART_0_11, "--no-hooks", "--kube-version=1.30.0", BASELINE, &image]).done();
    apply(&released);
    await_enforcement(&release);
    let redis = Redis::start(node, "applied-redis", MAXMEMORY);

    let image = concat!("plimsoll=plimsoll:", env!("CARGO_PKG_VERSION"));
    cluster.kubectl(&["-n", SYSTEM, "set", "image", "deployment/plimsoll", image], "").done();
    await_replicas(&release);
    let manifests = plimsoll(&["generate", "manifests", "--mode=enforce", "--profile=baseline"]).out;
    assert_lossless(cluster, "applied", || drop(apply(&manifests)));
    assert_other_pods_get_404(node, &release);

    let token = await_token(cluster, SYSTEM, "plimsoll");
    let stored = || {
        let configurations = CONFIGURATIONS.map(|kind| cluster.get(kind, SYSTEM, "plimsoll"));
        let generation = cluster.get("deployment", SYSTEM, "plimsoll")["metadata"]["generation"].take();
        (configurations, cluster.get("secret", SYSTEM, "plimsoll-tls"), generation)
    };
    let before = stored();
    apply(&manifests);
    assert!(stored() == before, "the second apply changed an object");
    let logs =
        cluster.kubectl(&["logs", "-n", SYSTEM, "-l", "app.kubernetes.io/name=plimsoll", "--tail=-1"], "").done();
    assert!(!logs.contains(&token), "{logs}");

    assert_lossless(cluster, "applied-back", || {
        apply(&released);
        await_replicas(&release);
    });
    redis.sync();
    redis.assert_undisturbed();
    cluster.kubectl(&["delete", "-f", "-"], &released).done();
    await_nothing_installed(cluster);
}
