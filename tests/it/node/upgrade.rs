//! From the plain paths of 0.11.0 to paths with a token and back, on a real node, with Helm and with kubectl.

use super::installation::{
    MAXMEMORY, Redis, assert_helm_test_proves, assert_other_pods_get_404, await_replicas, create_during, exclusive,
    uninstall,
};
use crate::support::chart::{
    CHART, CHART_0_11, CONFIGURATIONS, ChartRelease, SYSTEM, await_nothing_installed, await_token, delete_definitions,
    helms, paths, run_printed,
};
use crate::support::command::plimsoll;
use crate::support::control_plane::{ControlPlane, run};
use crate::support::left_out::left_out;

/// Returns the values of the earlier installation.
fn released_values() -> String {
    let values = "--set=mode=enforce,profile=baseline";
    if std::env::var_os("PLIMSOLL_RELEASED_IMAGE").is_some() {
        return values.to_owned();
    }
    left_out("the upgrade", "PLIMSOLL_RELEASED_IMAGE names no image, so this version stands in for the released one");
    format!("{values},image.repository=docker.io/library/plimsoll,image.tag={}", env!("CARGO_PKG_VERSION"))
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
fn the_printed_upgrade_steps_and_a_rollback_restart_no_redis() {
    const TEST: &str = "the_printed_upgrade_steps_and_a_rollback_restart_no_redis";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let cluster = &node.cluster;
    for helm in helms(TEST) {
        let release = ChartRelease::usual(cluster, helm);
        release.run("install", &[CHART_0_11, "--create-namespace", &released_values()]).done();
        await_enforcement(&release);
        let redis = Redis::start(node, &format!("{helm}-redis"), MAXMEMORY);

        let upgrade = [CHART, "--reset-then-reuse-values", "--set=image.repository=plimsoll,image.tag=", "--wait"];
        let refused = release.run("upgrade", &upgrade).stderr;
        assert_lossless(cluster, &format!("{helm}-image"), || {
            cluster.kubectl(&["rollout", "pause", "deployment/plimsoll", "-n", SYSTEM], "").done();
            run_printed(cluster, &refused, "set image");
            assert!(release.run("upgrade", &upgrade).stderr.contains("rollout status"), "old replicas still run");
            cluster.kubectl(&["rollout", "resume", "deployment/plimsoll", "-n", SYSTEM], "").done();
            run_printed(cluster, &refused, "rollout status");
        });
        assert_lossless(cluster, &format!("{helm}-upgrade"), || {
            release.run("upgrade", &upgrade).done();
        });
        assert_helm_test_proves(&release, "mode enforce: a cache");
        assert_other_pods_get_404(node, &release);
        redis.sync();

        assert_lossless(cluster, &format!("{helm}-rollback"), || {
            release.run("rollback", &[]).done();
            await_replicas(&release);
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
    let released =
        release.run("template", &[CHART_0_11, "--no-hooks", "--kube-version=1.30.0", &released_values()]).done();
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
