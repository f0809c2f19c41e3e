//! The steps that `fix` leaves to the user when it edits files, and the memory that a run adds.

use super::{edit_stream, edits_marked, split_marks};

fn deployment(fields: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: cache}}\n\
         spec: {{replicas: 2, template: {{spec: {{containers: [{{name: redis, image: 'redis:8.6.6', {fields}}}]}}}}}}\n"
    )
}

#[test]
fn large_memory_change_needs_a_flag_for_files_but_not_for_stdin() {
    let resource = "apiVersion: redis.redis.opstreelabs.in/v1beta2\nkind: Redis\nmetadata: {name: cache}\nspec:\n  \
        kubernetesConfig:\n    image: quay.io/opstree/redis:v8.2.1\n    \
        resources: {requests: {memory: «256Mi¦2Gi»}, limits: {memory: 2Gi}}\n";
    for (marked, size, said) in [
        (
            deployment("resources: {requests: {memory: «128Mi¦384Mi»}, limits: {memory: 384Mi}}"),
            "384Mi",
            "or lower the limit and maxmemory",
        ),
        (
            deployment(
                "args: [--maxmemory, 2048mb], resources: {requests: {memory: «64Mi}¦2731Mi}, limits: {memory: 2731Mi}»}",
            ),
            "2731Mi",
            "from 64Mi to 2731Mi",
        ),
        (deployment("resources: {requests: {memory: 255Mi}«¦, limits: {memory: 255Mi}»}"), "255Mi", "was no ceiling"),
        (resource.to_owned(), "2Gi", "from 256Mi to 2Gi"),
    ] {
        let rules = "--rule=memory-limit-missing,memory-request-below-limit";
        let [before, after] = split_marks(&marked);
        let Some(answer) = edits_marked("fix::a_large_step", &format!(". {rules}"), &[("a.yaml", &before)]) else {
            return;
        };
        // The run fails if the limit that it was to write is still missing.
        assert!(answer.code == i32::from(!before.contains("limits")) && answer.out.contains(said), "{}", answer.out);
        for consent in ["--unsafe", &format!("--memory {size}")] {
            edits_marked("fix::a_large_step", &format!(". {rules} {consent}"), &[("a.yaml", &marked)]);
        }
        assert_eq!(edit_stream(&[rules], before.as_str()).out, after);
    }
}

#[test]
fn small_memory_change_is_applied_and_summed_over_replicas_and_overlays() {
    for (resources, added) in [
        ("requests: {memory: «32Mi¦256Mi»}, limits: {memory: 256Mi}", "1792Mi of"),
        ("requests: {memory: «1Gi¦2Gi»}, limits: {memory: 2Gi}", "8192Mi of"),
        ("requests: {memory: 128Mi}«¦, limits: {memory: 128Mi}»", "no"),
    ] {
        let marked = deployment(&format!("args: [--maxmemory, 64mb, --save, ''], resources: {{ {resources} }}"));
        let files = [
            ("plain.yaml", marked.as_str()),
            ("base/cache.yaml", &marked),
            ("base/kustomization.yaml", "resources: [cache.yaml]\n"),
            ("dev/kustomization.yaml", "resources: [../base]\n"),
            ("prod/kustomization.yaml", "resources: [../base]\n"),
            ("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
            ("chart/templates/cache.yaml", &marked),
        ];
        let Some(answer) = edits_marked("fix::a_small_step", ".", &files) else { return };
        let last = answer.out.lines().take_while(|line| !line.starts_with("Judged by")).last().unwrap();
        assert!(last.starts_with(&format!("This run adds {added} memory requests")), "{}", answer.out);
    }
}
