//! A patched resource stays valid under the operators' own CRDs, which are read in place. `PLIMSOLL_OPERATOR_CRDS` names
//! a folder with one YAML file for each release of an operator, which has all its CRDs.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use crate::released::stored::own_objects;
use crate::support::command::root;
use crate::support::control_plane::{ControlPlane, PATIENCE, Place, Ran, wait_until};
use crate::support::left_out::left_out;
use crate::support::namespace::Namespace;
use crate::support::operators::{edited, install_definitions, resources_to_fix};
use crate::support::releases::documents;
use crate::support::settings::TestSettings;

const TEST: &str = "every_patch_is_valid_under_each_crd";

fn list_folder(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

fn list_fixtures() -> Vec<Value> {
    let mut all = resources_to_fix();
    for case in list_folder(&root().join("../shared/operators")).iter().flat_map(|operator| list_folder(operator)) {
        all.extend(fs::read_to_string(case.join("resource.yaml")).map(|text| documents(&text)).unwrap_or_default());
    }
    let mut newer = all.clone();
    newer.retain(|resource| resource["kind"] == "ValkeyCluster");
    all.extend(newer.iter().map(|resource| edited(resource, "spec: {replicas: null, replicasPerShard: 1}")));
    all.iter().map(|resource| edited(resource, "metadata: {namespace: default}")).collect()
}

fn try_out(cluster: &ControlPlane, verb: &str, resource: &Value) -> Ran {
    cluster.kubectl(&[verb, "--dry-run=server", "--validate=false", "-f", "-"], &resource.to_string())
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn every_patch_is_valid_under_each_crd() {
    let Some(folder) = std::env::var_os("PLIMSOLL_OPERATOR_CRDS") else {
        return left_out(TEST, "PLIMSOLL_OPERATOR_CRDS names no folder of CRDs");
    };
    let cluster = ControlPlane::start("operator-schemas", &Place::here()).unwrap();
    install_definitions(&cluster);
    // These are stored before their CRDs become stricter.
    let mut stored = own_objects();
    stored.retain(|one| one.title.contains("/outdated--") && one.object["kind"] != "StatefulSet");
    let stored: Vec<Value> = stored.iter().map(|one| edited(&one.object, "metadata: {namespace: default}")).collect();
    for resource in &stored {
        cluster.kubectl(&["create", "-f", "-"], &resource.to_string()).done();
    }
    for file in list_folder(Path::new(&folder)) {
        let mut kinds = Vec::new();
        for mut crd in documents(&fs::read_to_string(&file).unwrap()) {
            kinds.push(crd["spec"]["names"]["kind"].clone());
            let name = crd["metadata"]["name"].as_str().unwrap();
            let found = cluster.kubectl(&["get", "crd", name, "-o", "jsonpath={.metadata.resourceVersion}"], "");
            if found.ok {
                crd["metadata"]["resourceVersion"] = found.stdout.into();
                // The default of a field that only this release has shows when its schema is in force.
                crd["spec"]["versions"] = mark_versions(&crd["spec"]["versions"], &file);
                cluster.kubectl(&["replace", "-f", "-"], &crd.to_string()).done();
            }
        }
        let (mut patched_count, is_served) = (0, |resource: &&Value| kinds.contains(&resource["kind"]));
        for resource in stored.iter().filter(is_served) {
            let name =
                format!("{}/{}", resource["kind"].as_str().unwrap(), resource["metadata"]["name"].as_str().unwrap());
            let now: Value = wait_until("the release's schema", PATIENCE, || {
                let text = cluster.kubectl(&["get", &name, "-o", "json"], "").stdout;
                if text.contains(file.to_str().unwrap()) { Ok(serde_json::from_str(&text).unwrap()) } else { Err(text) }
            });
            let larger =
                serde_json::from_str(&now["spec"].to_string().replace("6Mi\"", "9Mi\"").replace("2Mi\"", "9Mi\""));
            let mut sent = now.clone();
            sent["spec"] = larger.unwrap();
            let (updated, _) = Namespace::new(TestSettings::recommended()).apply(&sent, Some(&Arc::new(now)));
            let ran = try_out(&cluster, "replace", &updated);
            assert!(ran.ok, "{}: {updated}\n{}", file.display(), ran.stderr);
        }
        // An old CRD may refuse what the fixture itself says.
        for resource in list_fixtures().iter().filter(is_served).filter(|one| try_out(&cluster, "create", one).ok) {
            for settings in [TestSettings::recommended(), TestSettings::profile("cache")] {
                let (patched, _) = Namespace::new(settings).apply(resource, None);
                let ran = try_out(&cluster, "create", &patched);
                assert!(ran.ok, "{}: {patched}\n{}", file.display(), ran.stderr);
                patched_count += usize::from(patched["spec"] != resource["spec"]);
            }
        }
        println!("{}: {patched_count} patches", file.display());
        assert!(patched_count > 0, "{}", file.display());
    }
}

fn mark_versions(versions: &Value, file: &Path) -> Value {
    let mut versions = versions.clone();
    for version in versions.as_array_mut().unwrap() {
        let field = serde_json::json!({"type": "string", "default": file.to_str().unwrap()});
        version["schema"]["openAPIV3Schema"]["properties"]["release"] = field;
    }
    versions
}
