//! Flux and Argo CD releases, and downloads, against a chart repository on loopback.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::render::{CHART, TOO_HIGH};
use crate::support::control_plane::tool;
use crate::support::repository::{REDIS, Repository, answer};

pub(super) const FLUX: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: jobs, namespace: queue}
spec:
  chart: {spec: {chart: redis, version: 1.x, sourceRef: {kind: HelmRepository, name: ours}}}
  values:
    master: {maxmemory: 4gb}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: ours, namespace: queue}
spec: {url: 'ADDRESS'}
";

const ARGO: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: cart, namespace: argocd}
spec:
  destination: {namespace: shop}
  sources:
    - {repoURL: 'ADDRESS/config.git', ref: config}
    - repoURL: 'ADDRESS'
      chart: redis
      targetRevision: 1.0.0
      helm:
        valueFiles: [$config/values/cart.yaml]
        values: |
          roles: [master, replica]
          master:
            maxmemory: 4gb
";

const ARGO_SET: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: caches, namespace: argocd}
spec:
  generators:
    - list: {elements: [{team: a, size: 64mb}, {team: b, size: 4gb}]}
  template:
    metadata: {name: '{{.team}}'}
    spec:
      destination: {namespace: '{{ .team }}'}
      source:
        repoURL: 'ADDRESS'
        chart: redis
        helm:
          parameters: [{name: master.maxmemory, value: '{{size}}'}]
";

/// Serves the test chart and a manifest. Returns the address and the number of requests.
pub(super) fn serve() -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let site = Repository::new(&CHART);
    site.write("cache.yaml", &REDIS.replace("192mb", "4gb"));
    for arguments in [["package", "chart"].as_slice(), &["repo", "index", ".", "--url", &url]] {
        assert_eq!(answer(site.command(tool("helm").unwrap()).args(arguments)).code, 0);
    }
    let files =
        ["index.yaml", "redis-1.0.0.tgz", "cache.yaml"].map(|name| (name, fs::read(site.root().join(name)).unwrap()));
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            counter.fetch_add(1, Ordering::SeqCst);
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: String = lines.take_while(|line| !line.is_empty()).collect();
            let found = files.iter().find(|(name, _)| head.starts_with(&format!("GET /{name} ")));
            let (status, body) = found.map_or(("404 Not Found", &[] as &[u8]), |(_, body)| ("200 OK", body));
            let head = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len());
            let _ = stream.write_all(&[head.as_bytes(), body].concat());
        }
    });
    (url, requests)
}

#[test]
fn releases_are_named_offline_and_judged_with_downloads() {
    let files = [("values/cart.yaml", "replica:\n  maxmemory: 2gb\n")];
    let Some(repository) = Repository::with_tools("releases::downloads", &files) else { return };
    let (url, requests) = serve();
    for (name, text) in [("flux.yaml", FLUX), ("argo.yaml", ARGO), ("set.yaml", ARGO_SET)] {
        repository.write(name, &text.replace("ADDRESS", &url));
    }
    let offline = repository.check(".");
    let named = "./flux.yaml:1:1: HelmRelease queue/jobs may run Redis and is not judged: chart redis 1.x must be \
                 downloaded; pass --allow-download";
    assert!(offline.code == 1 && offline.err.contains(named), "{}", offline.err);
    assert!(offline.out.contains("4 not judged"), "{}", offline.out);
    assert_eq!(requests.load(Ordering::SeqCst), 0);
    assert_eq!(
        repository.places(". --allow-download", TOO_HIGH),
        [
            "queue/jobs-master flux.yaml:7",
            "shop/cart-master argo.yaml:16",
            "shop/cart-replica values/cart.yaml:2",
            "b/b-master set.yaml:15"
        ]
    );
    repository.write("flux.yaml", &FLUX.replace("ADDRESS", &url).replace("1.x", "9.9.9"));
    assert_eq!(repository.check("flux.yaml --allow-download").code, 1);
}

#[test]
fn remote_bases_and_dependencies_need_allow_download() {
    let Some(repository) = Repository::with_tools("releases::remote", &[]) else { return };
    let (url, requests) = serve();
    repository.write("overlay/kustomization.yaml", &format!("namespace: a\nResources: ['{url}/cache.yaml']\n"));
    let dependency = format!("dependencies: [{{name: redis, version: 1.x, repository: '{url}'}}]");
    repository.write("shop/Chart.yaml", &format!("apiVersion: v2\nname: shop\nversion: 1.0.0\n{dependency}\n"));
    repository.write("shop/values.yaml", "redis: {master: {maxmemory: 4gb}}\n");
    let offline = repository.check(".");
    assert_eq!((offline.code, offline.err.matches("pass --allow-download").count()), (1, 2), "{}", offline.err);
    assert_eq!(requests.load(Ordering::SeqCst), 0);
    let expected = ["a/cache overlay/kustomization.yaml:1", "default/shop-master shop/values.yaml:1"];
    assert_eq!(repository.places(". --allow-download", TOO_HIGH), expected);
    assert_eq!(fs::read_dir(repository.root().join("shop")).unwrap().count(), 2);
}

#[test]
fn a_release_of_the_repositorys_own_chart_needs_no_download() {
    let Some(repository) = Repository::with_tools("releases::local", &CHART) else { return };
    let source = "{chart: ./chart, sourceRef: {kind: GitRepository, name: ours}}";
    let release = FLUX.split("---").next().unwrap();
    let release =
        release.replace("{chart: redis, version: 1.x, sourceRef: {kind: HelmRepository, name: ours}}", source);
    repository.write("base/release.yaml", &release.replace("4gb", "64mb"));
    repository.write("base/kustomization.yaml", "resources: [release.yaml]\n");
    repository.write("prod/patch.yaml", &release);
    repository.write("prod/kustomization.yaml", "resources: [../base]\npatches: [{path: patch.yaml}]\n");
    assert_eq!(repository.places(".", TOO_HIGH), ["queue/jobs-master prod/patch.yaml:7"]);
    assert_eq!(repository.check(". -o json").json()["summary"]["workloads"], 1);
}

#[test]
fn only_releases_that_may_run_redis_are_named() {
    for (chart, values, is_named) in [
        ("valkey", "{}", true),
        ("gitea", "{redis-cluster: {enabled: true}}", true),
        ("app-template", "{containers: [{image: {repository: docker.io/redis}}]}", true),
        ("podinfo", "{redis: {enabled: false}, cache: 'redis://a'}", false),
        ("prometheus-redis-exporter", "{}", false),
    ] {
        let release = FLUX.split("---").next().unwrap().replace("chart: redis", &format!("chart: {chart}"));
        let repository = Repository::new(&[("a.yaml", &release.replace("master: {maxmemory: 4gb}", values))]);
        let answer = repository.check(". --strict");
        assert_eq!((answer.code == 1, answer.err.contains("HelmRelease queue/jobs")), (is_named, is_named), "{chart}");
    }
    let generated = ARGO_SET.replace("list: {elements: [{team: a, size: 64mb}, {team: b, size: 4gb}]}", "clusters: {}");
    let generated = generated
        .replace("{{size}}", "{{ if .big }}4gb{{ end }}")
        .replace("  generators:", "  goTemplate: true\n  generators:");
    let answer = Repository::new(&[("a.yaml", &generated)]).check(". --strict");
    assert!(answer.code == 1 && answer.err.contains("filled in by Argo CD"), "{}", answer.err);
}
