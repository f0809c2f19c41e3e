//! Objects that may run Redis and are not judged are named in the reports, and fail `--strict`.

use crate::support::command::conforms;
use crate::support::repository::{Repository, answer};

const RELEASE: &str = "\
# The cache.
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: cache}
spec: {chart: {spec: {chart: redis, sourceRef: {kind: HelmRepository, name: charts}}}}
";

fn deployment(container: &str, image: &str) -> String {
    let head = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: cart}";
    format!("{head}\nspec: {{template: {{spec: {{containers: [{{name: {container}, image: '{image}'}}]}}}}}}\n")
}

#[test]
fn unjudged_objects_are_listed_in_each_report_format() {
    let hidden = deployment("redis", "${IMAGE}");
    let repository = Repository::new(&[("k8s/release.yaml", RELEASE), ("k8s/cart.yaml", hidden.as_str())]);
    let json = repository.check("k8s -o json");
    let report = json.json();
    conforms(&report, "check.schema.json");
    assert_eq!(report["summary"]["notJudged"], 2);
    assert_eq!(report["notJudged"][0]["file"], "k8s/release.yaml");
    assert_eq!(report["notJudged"][0]["line"], 2);
    repository.write("saved.json", &json.out);
    for (format, form) in [
        ("sarif", "toolExecutionNotifications"),
        ("junit", "tests=\"2\" failures=\"0\" skipped=\"2\""),
        ("markdown", "### Not judged"),
        ("github", "line=2,title=not judged"),
        ("html", "Not judged"),
    ] {
        let checked = repository.check(&format!("k8s --strict -o {format}"));
        assert_eq!(checked.code, 1);
        let saved =
            answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["report", "saved.json", "-o", format]));
        for said in [form, "k8s/release.yaml", "HelmRepository charts is not among", "its image is a placeholder"] {
            assert!(checked.out.contains(said), "{said}: {}", checked.out);
            assert!(saved.out.contains(said), "{said}: {}{}", saved.out, saved.err);
        }
    }
}

#[test]
fn image_placeholder_fails_strict_only_if_it_may_be_redis() {
    for (container, image, code) in [
        ("redis", "${IMAGE}", 1),
        ("main", "${REDIS_IMAGE}", 1),
        ("valkey-0", "registry.example/{{ name }}:8", 1),
        ("web", "${IMAGE}", 0),
        ("redis-exporter", "${IMAGE}", 0),
        ("main", "${REDIS_PROXY_IMAGE}", 0),
        ("redis-client", "${REDIS_IMAGE}", 0),
        ("redis-warmer", "${REGISTRY}/warmer:${TAG}", 0),
    ] {
        let text = deployment(container, image);
        let answer = Repository::new(&[("cart.yaml", text.as_str())]).check(". --strict");
        assert_eq!(answer.code, code, "{text}{}{}", answer.out, answer.err);
        assert_eq!(answer.err.contains("Deployment cart: may run Redis and is not judged"), code == 1, "{text}");
    }
}
