//! Nothing is written for a release whose chart is only stood in for by another.

use super::deployed::read;
use crate::support::repository::Repository;

pub(super) const TEMPLATE: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache}
spec:
  template:
    spec:
      containers:
        - name: redis
          image: redis:7.4.6
          args: {{ toJson .Values.args }}
          resources: {{ toJson .Values.resources }}
";
const VALUES: &str = "{args: [--hz, '10'], resources: {limits: {memory: 1Gi}}}";
const FLUX: &str =
    "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: cache}\nspec:\n  values: VALUES\n";

/// Each way to install a chart from `PUBLISHER` in `VERSION`, as files.
fn list_installers() -> Vec<Vec<(&'static str, String)>> {
    let source = |kind: &str, spec: &str| {
        format!(
            "---\napiVersion: source.toolkit.fluxcd.io/v1\nkind: {kind}\nmetadata: {{name: charts}}\nspec: {spec}\n"
        )
    };
    let from_repository = format!(
        "{FLUX}  chart: {{spec: {{chart: redis, version: VERSION, sourceRef: {{kind: HelmRepository, name: charts}}}}}}\n{}",
        source("HelmRepository", "{url: 'https://PUBLISHER.example'}")
    );
    let from_registry = format!(
        "{FLUX}  chartRef: {{kind: OCIRepository, name: charts}}\n{}",
        source("OCIRepository", "{url: 'oci://ghcr.io/PUBLISHER/redis', ref: {tag: VERSION}}")
    );
    let application = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: cache}\nspec:\n  source:\n    \
        repoURL: https://PUBLISHER.example\n    chart: redis\n    targetRevision: VERSION\n    helm:\n      valuesObject: VALUES\n";
    let helmfile = "repositories: [{name: charts, url: 'https://PUBLISHER.example'}]\n\
        releases: [{name: cache, chart: charts/redis, version: VERSION, values: [cache.yaml]}]\n";
    let overlay = "helmCharts:\n  - name: redis\n    repo: https://PUBLISHER.example\n    version: VERSION\n    valuesInline: VALUES\n";
    let umbrella = "apiVersion: v2\nname: shop\nversion: 1.0.0\n\
        dependencies: [{name: redis, version: VERSION, repository: 'https://PUBLISHER.example'}]\n";
    vec![
        vec![("app/release.yaml", from_repository)],
        vec![("app/release.yaml", from_registry)],
        vec![("app/release.yaml", application.to_owned())],
        vec![("app/helmfile.yaml", helmfile.to_owned()), ("app/cache.yaml", "VALUES\n".to_owned())],
        vec![("app/kustomization.yaml", overlay.to_owned())],
        vec![("app/Chart.yaml", umbrella.to_owned()), ("app/values.yaml", "redis: VALUES\n".to_owned())],
    ]
}

fn with_chart(folder: &str, name: &str) -> Option<Repository> {
    let repository = Repository::with_tools("fix::stand_ins", &[])?;
    let chart = format!("apiVersion: v2\nname: {name}\nversion: 1.2.0\nhome: https://northwind.example\n");
    repository.write(&format!("{folder}/Chart.yaml"), &chart);
    repository.write(&format!("{folder}/values.yaml"), "args: []\nresources: {}\n");
    repository.write(&format!("{folder}/templates/redis.yaml"), TEMPLATE);
    Some(repository)
}

fn fill(text: &str, publisher: &str, version: &str) -> String {
    text.replace("PUBLISHER", publisher).replace("VERSION", version).replace("VALUES", VALUES)
}

/// Runs `fix`, and asserts that it writes maxmemory, or that it writes nothing and says why.
#[track_caller]
fn assert_fixed(repository: &Repository, arguments: &str, files: &[(&str, String)], is_real: bool) {
    for (name, text) in files {
        repository.write(name, text);
    }
    let held = repository.plimsoll(&format!("fix {arguments}")).out;
    assert!(is_real || !held.contains("--workload"), "no command for a server would write anything: {held}");
    let answer = repository.plimsoll(&format!("fix {arguments} --new"));
    let said = format!("{}{}", answer.out, answer.err);
    if is_real {
        assert!(files.iter().any(|(name, _)| read(repository, name).contains("maxmemory")), "{files:?}\n{said}");
    } else {
        assert!(files.iter().all(|(name, text)| read(repository, name) == *text), "{files:?}\n{said}");
        assert!(!said.to_lowercase().contains("paste"), "{said}");
        for expected in ["Nothing was fixed", "the deployed chart may ignore the edit", "--allow-download"] {
            assert!(said.contains(expected), "{files:?}\n{said}");
        }
    }
}

#[test]
fn only_the_requested_publisher_and_version_prove_an_edit() {
    for installer in list_installers() {
        for (publisher, version, is_real) in
            [("fabrikam", "1.2.0", false), ("northwind", "1.1.0", false), ("northwind", "1.2.0", true)]
        {
            let Some(repository) = with_chart("store/redis", "redis") else { return };
            let files: Vec<_> = installer.iter().map(|(name, text)| (*name, fill(text, publisher, version))).collect();
            assert_fixed(&repository, "app --charts store", &files, is_real);
        }
    }
}

#[test]
fn the_source_of_a_published_chart_proves_only_values_of_its_own_version() {
    for (publisher, version, is_real) in
        [("fabrikam", "1.2.0", false), ("northwind", "1.1.0", false), ("northwind", "1.2.0", true)]
    {
        let Some(repository) = with_chart("shop", "shop") else { return };
        let release = fill(&list_installers()[2][0].1, publisher, version).replace("chart: redis", "chart: shop");
        assert_fixed(&repository, ".", &[("app/release.yaml", release)], is_real);
        assert_eq!(read(&repository, "shop/templates/redis.yaml"), TEMPLATE);
    }
}

#[test]
fn an_operators_resource_from_a_stand_in_gets_nothing() {
    let Some(repository) = with_chart("store/redis", "redis") else { return };
    let resource = "apiVersion: redis.redis.opstreelabs.in/v1beta2\nkind: Redis\nmetadata: {name: cache}\nspec:\n  \
        kubernetesConfig: {image: 'quay.io/opstree/redis:v7.0.15', resources: {{ toJson .Values.resources }} }\n  \
        redisConfig:\n    dynamicConfig: {{ toJson .Values.lines }}\n";
    repository.write("store/redis/templates/redis.yaml", resource);
    repository.write("store/redis/values.yaml", "lines: [hz 10]\nresources: {}\n");
    for (publisher, is_real) in [("fabrikam", false), ("northwind", true)] {
        let files = [("app/release.yaml", fill(&list_installers()[2][0].1, publisher, "1.2.0"))];
        assert_fixed(&repository, "app --charts store", &files, is_real);
    }
}

#[test]
fn values_that_a_release_with_a_stand_in_shares_are_not_edited() {
    let Some(repository) = with_chart("store/redis", "redis") else { return };
    let shared = format!("{VALUES}\n");
    repository.write("app/shared.yaml", &shared);
    for publisher in ["northwind", "fabrikam"] {
        let release =
            list_installers()[2][0].1.replace("valuesObject: VALUES", "valueFiles: [$values/app/shared.yaml]");
        let release = fill(&release, publisher, "1.2.0").replace("name: cache", &format!("name: {publisher}"));
        repository.write(&format!("app/{publisher}.yaml"), &release);
    }
    let said = repository.plimsoll("fix app --charts store --new").out;
    assert_eq!(read(&repository, "app/shared.yaml"), shared, "{said}");
    assert!(read(&repository, "app/northwind.yaml").contains("maxmemory"), "{said}");
    assert!(!read(&repository, "app/fabrikam.yaml").contains("maxmemory"), "{said}");
}
