//! The same law for Helm values: each alternative is set, and the chart is rendered again.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::control_plane::programs::client;
use super::control_plane::run;
use super::inputs::{Setting, parse, root};
use super::keys::Reason;
use super::left_out::left_out;
use super::outcome::{Outcome, State};
use super::walk::{Walk, shape_of};
use crate::engine::{FixTrust, Provenance, list_fixable_findings};
use crate::fix::helm::apply_value_edits;
use crate::workload::HelmValueEdit;

fn render(helm: &Path, chart: &Path, values: &Value) -> Result<Vec<Value>, String> {
    let mut command = Command::new(helm);
    let ran =
        run(command.args(["template", "t", "-n", "shop", "--skip-tests", "-f", "-"]).arg(chart), &values.to_string());
    if ran.ok { Ok(parse(&ran.stdout)) } else { Err(ran.stderr) }
}

/// Writes the dotted keys of a release out.
fn expand(dotted: &Value) -> Value {
    let Some(members) = dotted.as_object() else { return dotted.clone() };
    let edits: Vec<_> =
        members.iter().map(|(key, value)| HelmValueEdit::Set { key: key.clone(), value: expand(value) }).collect();
    apply_value_edits(&json!({}), &edits).unwrap()
}

/// The same advice renders alike under all settings, so it is followed once for each purpose.
fn follow_release(walk: &mut Walk, helm: &Path, chart: &Path, values: &Value, settings: &[Setting]) {
    let name = chart.file_name().unwrap().display();
    let objects = render(helm, chart, values).unwrap_or_else(|why| panic!("{name} {values}: {why}"));
    let provenance = Provenance { values: Some(values), ..Provenance::default() };
    for setting in settings {
        let policies = &setting.policies;
        let before = &State::of(setting.declare(objects.clone()), policies);
        let place = format!("{name} under {}", setting.name);
        for workload in before.set.redis_workloads() {
            let (model, object) = (&workload.workload, workload.object());
            let found = list_fixable_findings(
                policies,
                model,
                object,
                workload.inventory(),
                &provenance,
                FixTrust::Conditional,
            );
            for advised in found.iter().filter(|it| it.action.is_some()) {
                for alternative in advised.suggestions().filter(|alternative| !alternative.values.is_empty()) {
                    let purpose = setting.purpose.filter(|_| !alternative.precautions.is_empty());
                    if !walk.is_due(&format!("{name} {purpose:?}"), &workload, &shape_of(advised, alternative)) {
                        continue;
                    }
                    match render(helm, chart, &apply_value_edits(values, &alternative.values).unwrap()) {
                        Ok(objects) => {
                            walk.keys.add(&name.to_string(), &alternative.values);
                            let after = &State::of(setting.declare(objects), policies);
                            walk.record(&place, &Outcome { before, after, advised, alternative, policies });
                        }
                        Err(why) => walk.add_fault(&place, advised, alternative, &format!("the chart fails: {why}")),
                    }
                }
            }
        }
    }
}

/// Follows the releases under a key of `tests/charts/advice.yaml`, with the charts of a folder.
fn follow_charts(test: &str, key: &str, folder: &Path, settings: &[Setting]) {
    let helm = match client("helm") {
        Ok(helm) => helm,
        Err(why) => return left_out(test, &why),
    };
    let plan: Value =
        serde_saphyr::from_str(&fs::read_to_string(root().join("tests/charts/advice.yaml")).unwrap()).unwrap();
    let mut walk = Walk::default();
    for (name, releases) in plan[key].as_object().unwrap() {
        if !folder.join(name).is_dir() {
            left_out(test, &format!("PLIMSOLL_CHARTS lacks {name}"));
            continue;
        }
        for release in releases.as_array().unwrap() {
            follow_release(&mut walk, &helm, &folder.join(name), &expand(release), settings);
        }
    }
    // Only the public charts have the keys of the page, and a chart that is absent proves none.
    let is_whole = key == "releases" && plan[key].as_object().unwrap().keys().all(|name| folder.join(name).is_dir());
    let reasons: Vec<Reason> = serde_json::from_value(plan["without proof"].clone()).unwrap();
    let unproved = if is_whole { walk.keys.list_faults(&reasons) } else { Vec::new() };
    println!("{}", unproved.join("\n"));
    walk.finish(test, 40);
    assert!(unproved.is_empty(), "add a release to tests/charts/advice.yaml for each key above, or a reason");
}

#[test]
fn advised_helm_values_resolve_findings_in_fixture_charts() {
    follow_charts("law::advice_holds_on_charts", "shapes", &root().join("tests/charts/shapes"), &Setting::list());
}

#[test]
#[ignore = "long: renders the public charts some hundred times"]
fn advised_helm_values_resolve_findings_in_public_charts() {
    const TEST: &str = "law::advised_helm_values_resolve_findings_in_public_charts";
    let Some(charts) = std::env::var_os("PLIMSOLL_CHARTS") else {
        return left_out(TEST, "PLIMSOLL_CHARTS names no folder of unpacked charts");
    };
    follow_charts(TEST, "releases", Path::new(&charts), &Setting::list()[..3]);
}
