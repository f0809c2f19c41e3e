//! Each way back of docs/lifecycle.md, with the default settings and servers that hold keys.

use std::sync::PoisonError;

use super::shop::Shop;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node, PATIENCE};
use crate::support::control_plane::wait_until;
use crate::support::left_out::left_out;

fn read_maxmemory(shop: &Shop) -> String {
    shop.await_servers()["carts-0"]["maxmemory_human"].clone()
}

fn await_pending_pod(shop: &Shop, workload: &str) {
    wait_until("a Pending Pod", PATIENCE, || {
        let pods = shop.shell("kubectl get pods -n shop").stdout;
        let status = shop.shell(&format!("kubectl rollout status {workload} -n shop --watch=false")).stdout;
        let is_stuck = pods.contains("Pending") && status.starts_with("Waiting") && !status.contains("observed");
        if is_stuck { Ok(()) } else { Err(pods + &status) }
    });
}

/// Returns the command that ends the warning with these words.
fn find_command<'a>(warnings: &'a str, words: &str) -> &'a str {
    let line = warnings.lines().find(|line| line.contains(words)).unwrap_or_else(|| panic!("{warnings}"));
    line.split_once("run: ").unwrap().1
}

/// `pages` has no volume, so its keys last only as long as its first Pod.
fn undo_rollout_that_is_pending(shop: &Shop) {
    let run_of_pages =
        || shop.await_servers().into_iter().find(|(pod, _)| pod.starts_with("pages")).unwrap().1["run_id"].clone();
    let before = run_of_pages();
    let bound = r#"{"name":"redis","args":["--protected-mode","no","--maxmemory","200mb"],"resources":{"limits":{"memory":"900Gi"}}}"#;
    shop.shell(&format!(
        r#"kubectl patch deploy/pages -n shop -p '{{"spec":{{"template":{{"spec":{{"containers":[{bound}]}}}}}}}}'"#
    ))
    .done();
    await_pending_pod(shop, "deploy/pages");
    shop.shell("kubectl rollout undo deploy/pages -n shop").done();
    assert_eq!(run_of_pages(), before);
    shop.assert_lost_nothing("pages");
}

#[test]
fn each_way_back_works_and_keeps_the_keys() {
    let mut programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out("each_way_back_works_and_keeps_the_keys", &format!("no node ({why})")),
    };
    programs.retain(|program| !program.ends_with("redis_exporter"));
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("ways-back", &programs);
    let shop = Shop::open(&node, &["pages", "carts"]);
    shop.install_plimsoll();
    undo_rollout_that_is_pending(&shop);

    shop.shell("plimsoll adopt sts/carts -n shop --apply --now --yes && kubectl rollout restart sts/carts -n shop")
        .done();
    assert_eq!(read_maxmemory(&shop), "238.00M");
    let warnings = shop.shell("kubectl rollout undo sts/carts -n shop").stderr;
    assert_eq!(read_maxmemory(&shop), "238.00M");
    shop.shell(find_command(&warnings, "raise its limit")).done();
    assert_eq!(read_maxmemory(&shop), "481.00M");

    shop.shell("kubectl set resources sts/carts -n shop -c redis --requests=memory=900Gi --limits=memory=900Gi").done();
    await_pending_pod(&shop, "sts/carts");
    shop.shell("kubectl set resources sts/carts -n shop -c redis --requests=memory=256Mi --limits=memory=256Mi").done();
    shop.shell("kubectl delete pod carts-0 -n shop").done();
    assert_eq!(read_maxmemory(&shop), "116.00M");

    let set_arguments = |more: &str| {
        let value = format!(r#"["--protected-mode","no"{more}]"#);
        let patch = format!(r#"[{{"op":"replace","path":"/spec/template/spec/containers/0/args","value":{value}}}]"#);
        shop.shell(&format!("kubectl patch sts/carts -n shop --type=json -p '{patch}'")).done();
    };
    set_arguments(r#","--maxmemory","100mb""#);
    assert_eq!(read_maxmemory(&shop), "100.00M");
    set_arguments("");
    assert_eq!(read_maxmemory(&shop), "116.00M");

    let opted_out = shop.shell("kubectl annotate sts/carts -n shop plimsoll.dev/opt-out=true").stderr;
    assert!(opted_out.contains("they stay until an exception and a rollout"), "{opted_out}");
    assert_eq!(read_maxmemory(&shop), "116.00M");
    shop.shell(find_command(&warnings, "exception create")).done();
    wait_until("the exception to count", PATIENCE, || {
        let next =
            shop.shell("kubectl set env sts/carts -n shop A=1 --dry-run=server -o jsonpath='{.spec.template}'").done();
        if next.contains("--maxmemory") { Err(next) } else { Ok(()) }
    });
    shop.shell("kubectl rollout restart sts/carts -n shop").done();
    assert_eq!(read_maxmemory(&shop), "0B");
    shop.assert_lost_nothing("carts");
}
