//! Charts without a network: `--charts`, and the cache that `--allow-download` fills.

use std::fs;
use std::sync::atomic::Ordering;

use super::releases::{FLUX, serve};
use super::render::{CHART, TOO_HIGH};
use crate::support::control_plane::tool;
use crate::support::repository::{REDIS, Repository, answer};

const OURS: &str = "https://charts.ours.example";
const FOUND: [&str; 1] = ["queue/jobs-master flux.yaml:7"];

/// Writes the test chart in a version, from a publisher.
fn add_chart(repository: &Repository, folder: &str, version: &str, home: &str) {
    for (name, text) in CHART {
        repository.write(&name.replacen("chart", folder, 1), text);
    }
    let fields = format!("apiVersion: v2\nname: redis\nversion: {version}\nhome: '{home}'\n");
    repository.write(&format!("{folder}/Chart.yaml"), &fields);
}

fn ask_for(repository: &Repository, version: &str) {
    repository.write("flux.yaml", &FLUX.replace("ADDRESS", OURS).replace("1.x", version));
}

/// Returns the message of the one finding on maxmemory.
#[track_caller]
fn message(repository: &Repository, arguments: &str) -> String {
    let answer = repository.check(&format!("{arguments} -o json"));
    let report = answer.json();
    let found: Vec<_> = report["findings"].as_array().unwrap().iter().filter(|it| it["rule"] == TOO_HIGH).collect();
    assert_eq!(found.len(), 1, "{}", answer.err);
    found[0]["message"].as_str().unwrap().to_owned()
}

#[test]
fn matching_chart_version_is_used_and_a_substitute_is_disclosed() {
    let Some(repository) = Repository::with_tools("chart_store::versions", &[]) else { return };
    for version in ["1.0.0", "1.4.0", "4.0.0"] {
        add_chart(&repository, &format!("../charts/{version}"), version, "https://github.com/ours/charts");
    }
    repository.write("../charts/1.0.0/templates/old.yaml", "{{ fail \"too old\" }}");
    ask_for(&repository, "1.x");
    assert_eq!(repository.places(". --charts ../charts", TOO_HIGH), FOUND);
    assert!(!message(&repository, ". --charts ../charts").contains("assuming"));
    ask_for(&repository, "2.0.0");
    let said = message(&repository, ". --charts ../charts");
    assert!(said.ends_with("(assuming that chart redis 2.0.0 renders like version 1.4.0)"), "{said}");
    repository.write("../charts/4.0.0/values.yaml", "roles: []\n");
    ask_for(&repository, "5.0.0");
    let answer = repository.check(". --charts ../charts --strict");
    assert!(answer.code == 1 && answer.err.contains("gives no Redis"), "{}", answer.err);
    // The failure of a stand-in says nothing about the release.
    ask_for(&repository, "0.9.0");
    let answer = repository.check(". --charts ../charts");
    assert!(answer.err.contains("too old") && answer.err.contains("must be downloaded"), "{}", answer.err);
}

#[test]
fn chart_from_another_publisher_is_flagged_or_rejected() {
    let Some(repository) = Repository::with_tools("chart_store::publishers", &[]) else { return };
    add_chart(&repository, "../charts/redis", "1.0.0", "https://github.com/others/charts");
    ask_for(&repository, "1.0.0");
    assert!(message(&repository, ". --charts ../charts").contains("names another publisher"));
    ask_for(&repository, "2.0.0");
    let answer = repository.check(". --charts ../charts --strict");
    assert!(answer.code == 1 && answer.err.contains("is from another publisher"), "{}", answer.err);
}

#[test]
fn a_packaged_chart_serves_releases_dependencies_and_helm_charts() {
    let Some(repository) = Repository::with_tools("chart_store::packaged", &[]) else { return };
    add_chart(&repository, "../source", "1.0.0", "");
    let mut helm = repository.command(tool("helm").unwrap());
    assert_eq!(answer(helm.args(["package", "../source", "--destination", "vendor"])).code, 0);
    add_chart(&repository, "vendor/unused", "0.1.0", "");
    repository.write("vendor/unused/values.yaml", "roles: [master]\nmaster: {maxmemory: 4gb}\n");
    repository.write("plimsoll.toml", "charts = ['vendor']\n");
    let source = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository\nmetadata: {name: redis}\n\
                  spec: {url: 'oci://ours.example/redis', ref: {semver: '>=1 <2'}}\n";
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: jobs}\n\
                   spec: {chartRef: {kind: OCIRepository, name: redis}, values: {master: {maxmemory: 4gb}}}\n";
    repository.write("flux.yaml", &format!("{release}---\n{source}"));
    let dependency = format!("{{name: redis, alias: cache, version: 1.1.0, repository: '{OURS}'}}");
    repository.write(
        "shop/Chart.yaml",
        &format!("{{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{dependency}]}}"),
    );
    repository.write("shop/values.yaml", "cache: {master: {maxmemory: 4gb}}\n");
    let chart = format!("name: redis, version: 1.0.0, repo: '{OURS}', releaseName: built");
    repository.write(
        "overlay/kustomization.yaml",
        &format!("helmCharts: [{{{chart}, valuesInline: {{master: {{maxmemory: 4gb}}}}}}]"),
    );
    let places = repository.places(".", TOO_HIGH);
    let mut names: Vec<&str> = places.iter().map(|place| place.split(['/', ' ']).nth(1).unwrap()).collect();
    names.sort_unstable();
    assert_eq!(names, ["built-master", "jobs-master", "shop-master"]);

    let archive = repository.root().join("vendor/redis-1.0.0.tgz");
    let bytes = fs::read(&archive).unwrap();
    fs::write(&archive, &bytes[..bytes.len() - 20]).unwrap();
    let answer = repository.check(".");
    assert!(answer.code != 0 && answer.err.contains("redis-1.0.0.tgz: it is no packaged chart"), "{}", answer.err);
}

#[test]
fn a_bad_folder_or_archive_is_a_usage_error() {
    let repository = Repository::new(&[
        ("cache.yaml", REDIS),
        ("../empty/README.md", ""),
        ("../text/redis-1.0.0.tgz", "<html>"),
        ("../unnamed/redis/Chart.yaml", "version: 1.0.0"),
    ]);
    for (folder, error) in [
        ("absent", "../absent: there is no such folder"),
        ("empty", "../empty: it holds no chart"),
        ("text", "../text/redis-1.0.0.tgz: it is no packaged chart"),
        ("unnamed", "../unnamed/redis: its Chart.yaml needs a name"),
    ] {
        let answer = repository.check(&format!(". --charts ../{folder}"));
        assert!(answer.code == 2 && answer.err.contains(error), "{}", answer.err);
    }
}

#[test]
fn charts_setting_cannot_point_outside_the_repository() {
    let repository = Repository::new(&[("cache.yaml", REDIS), ("vendor/.keep", "")]);
    add_chart(&repository, "../charts/redis", "1.0.0", "");
    std::os::unix::fs::symlink("../../charts/redis", repository.root().join("vendor/redis")).unwrap();
    for folder in ["../charts", "vendor/redis", "vendor"] {
        repository.write("plimsoll.toml", &format!("charts = '{folder}'\n"));
        let answer = repository.check(".");
        assert!(answer.code == 2 && answer.err.contains("leads out"), "{folder}: {}", answer.err);
    }
}

#[test]
fn an_archive_writes_nothing_outside_its_folder() {
    let Some(repository) = Repository::with_tools("chart_store::paths", &[("../charts/.keep", "")]) else { return };
    ask_for(&repository, "1.0.0");
    let target = repository.root().join("written");
    let file = fs::File::create(repository.root().join("../charts/redis.tgz")).unwrap();
    let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(file, flate2::Compression::fast()));
    for name in ["redis/Chart.yaml".to_owned(), format!("redis/../../../../..{}", target.display())] {
        let (mut header, text) = (tar::Header::new_old(), CHART[0].1);
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_size(text.len().try_into().unwrap());
        header.set_cksum();
        archive.append(&header, text.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap().finish().unwrap();
    let answer = repository.check(". --charts ../charts");
    assert!(answer.code == 1 && answer.err.contains("leads out of the chart"), "{}", answer.err);
    assert!(!target.exists());
}

/// Packs the test chart with further files.
fn pack(files: &[(String, Vec<u8>)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    let own = CHART.map(|(name, text)| (name.replacen("chart/", "", 1), text.as_bytes().to_vec()));
    for (name, bytes) in own.iter().chain(files) {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len().try_into().unwrap());
        archive.append_data(&mut header, format!("redis/{name}"), bytes.as_slice()).unwrap();
    }
    archive.into_inner().unwrap().finish().unwrap()
}

fn pack_deep_files(count: usize, depth: usize) -> Vec<u8> {
    let files: Vec<_> =
        (0..count).map(|index| (format!("{index}/{}file", "d/".repeat(depth - 1)), Vec::new())).collect();
    pack(&files)
}

fn pack_as_subchart(mut archive: Vec<u8>, times: usize) -> Vec<u8> {
    for _ in 0..times {
        archive = pack(&[("charts/redis.tgz".to_owned(), archive)]);
    }
    archive
}

#[test]
fn a_chart_that_nests_too_deep_is_refused_with_the_limit() {
    let Some(repository) = Repository::with_tools("chart_store::depth", &[("../charts/.keep", "")]) else { return };
    ask_for(&repository, "1.0.0");
    let stored = repository.root().join("../charts/redis.tgz");
    fs::write(&stored, pack_deep_files(1, 64)).unwrap();
    assert_eq!(repository.places(". --charts ../charts", TOO_HIGH), FOUND);

    add_chart(&repository, "own", "1.0.0", "");
    repository.write("own/charts/.keep", "");
    for (archive, limit) in [
        (pack_deep_files(1, 65), "folders more than 64 deep"),
        (pack_as_subchart(pack_deep_files(1, 1500), 2), "folders more than 64 deep"),
        (pack_as_subchart(pack(&[]), 16), "archives more than 16 deep"),
        (pack_deep_files(400, 60), "more than 20000 files and folders"),
    ] {
        fs::write(&stored, &archive).unwrap();
        fs::write(repository.root().join("own/charts/redis.tgz"), &archive).unwrap();
        for arguments in ["flux.yaml --charts ../charts", "own"] {
            let answer = repository.check(arguments);
            assert!(answer.code == 1 && answer.err.contains(limit), "{arguments}, {limit}: {}", answer.err);
        }
    }
    repository.write(&format!("own/{}file", "d/".repeat(65)), "");
    assert!(repository.check("own").err.contains("folders more than 64 deep"));
}

#[test]
fn downloaded_chart_is_cached_per_repository_url() {
    let Some(repository) = Repository::with_tools("chart_store::cache", &[]) else { return };
    let (url, requests) = serve();
    repository.write("flux.yaml", &FLUX.replace("ADDRESS", &url));
    assert_eq!(repository.places(". --allow-download", TOO_HIGH), FOUND);
    let downloads = requests.load(Ordering::SeqCst);
    assert_eq!(repository.places(".", TOO_HIGH), FOUND);
    repository.write("flux.yaml", &FLUX.replace("ADDRESS", &url).replace("1.x", "1.0.0"));
    assert_eq!(repository.places(". --allow-download", TOO_HIGH), FOUND);
    repository.write("flux.yaml", &FLUX.replace("ADDRESS", &format!("{url}/other")));
    assert!(repository.check(".").err.contains("chart redis 1.x must be downloaded"));
    assert_eq!(requests.load(Ordering::SeqCst), downloads);
}
