//! `plimsoll generate values`: prints the owned values of a workload, as lines for its manifest or as Helm values.

use std::process::ExitCode;

use clap::{Args, ValueEnum};
use serde_json::{Map, Value, json};

use super::args::workload::{GivenWorkload, WorkloadArgs};
use super::failure::CliError;
use super::output::{print_bytes, print_yaml_document};
use crate::command::{AdoptAction, Scope, format_adopt_in_message};
use crate::engine::{extend_ignore_annotation, set_ignore_annotation};
use crate::fix::{OwnedValuesForHelm, convert_owned_values_to_helm_values};
use crate::kubernetes::{Kind, string_in_map, to_printable_line};
use crate::patch::ownership::{extract_owned_lines, still_owned};
use crate::patch::resource_lines::{
    OmittedValue, extract_owned_resource_fields, find_last_option_offset, list_values_omitted_for_passwords,
};
use crate::patch::{MARK_ANNOTATION, Mark};
use crate::purpose::{PURPOSE, Purpose};
use crate::redis::{Passwords, may_hold_password};
use crate::report::{MarkedWorkload, find_old_and_new_timeout_seconds};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{
    FIRST_BOUND_RULE, IGNORE, RESTART_RULE, advise_annotation, find_evicting_maxmemory_policy, has_lasting_volume,
    may_load_data_at_startup,
};
use crate::workload::{Persistence, SUBCHART_HINT, Topology};

/// The exit code if no workload has a value that Plimsoll wrote.
const EXIT_NO_OWNED_VALUES: u8 = 3;

/// The arguments.
#[derive(Debug, Args)]
pub(crate) struct ValuesCommand {
    #[command(flatten)]
    workload: WorkloadArgs,
    /// Where they are to be written.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Patch)]
    output: Format,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    /// For the manifest, or as a patch of Kustomize.
    Patch,
    /// For the values of the chart, where it is a known one.
    Chart,
}

impl ValuesCommand {
    /// Prints a YAML document for each workload that has values set by Plimsoll.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let mut is_empty = true;
        let mut missing = Vec::new();
        let mut unreadable = Vec::new();
        let mut unbounded = Vec::new();
        let workloads = self.workload.read_selected_workloads()?;
        for given in &workloads.workloads {
            let name = &given.workload.object;
            if self.workload.all_namespaces && MarkedWorkload::read(&given.workload, &given.object).is_unreadable {
                print_yaml_comment(&format!("{name}: its annotation {MARK_ANNOTATION} can't be read"))?;
                unreadable.push(name.to_string());
                continue;
            }
            unbounded.extend(given.unbounded.iter().map(|container| format!("container {container} of {name}")));
            print_notes_on_values_of_pods(given)?;
            let Some(lines) =
                extract_owned_resource_fields(&given.object).or_else(|| extract_owned_lines(&given.object))
            else {
                print_yaml_comment(&format!("{name}: Plimsoll wrote nothing into it"))?;
                continue;
            };
            is_empty = false;
            match self.output {
                Format::Patch => missing.extend(print_patch_and_list_omitted(given, lines)?),
                // With `-A`, a workload without a known chart must not stop the output for the remaining workloads.
                Format::Chart
                    if self.workload.all_namespaces
                        && convert_owned_values_to_helm_values(&given.workload, &given.object).is_none() =>
                {
                    print_yaml_comment(&format!("{name}: no chart that Plimsoll knows made it; leave out `-o chart`"))?;
                    missing.push(format!("those of {name}"));
                }
                Format::Chart => missing.extend(print_chart_values_and_list_omitted(given)?),
            }
        }
        workloads.fail_if_list_is_incomplete()?;
        if !unreadable.is_empty() {
            let names = unreadable.join(", ");
            return Err(CliError::Run(format!(
                "the mark of {names} can't be read: compare it with its manifest by hand"
            )));
        }
        if !unbounded.is_empty() {
            return Err(CliError::Run(format!(
                "these values do NOT include the maxmemory of {}: run `plimsoll adopt`, and write the value that it shows",
                unbounded.join(", ")
            )));
        }
        if !missing.is_empty() {
            let advice = match self.output {
                Format::Patch => "a password may stand beside that, so add it by hand as the last comments say",
                Format::Chart => "the chart has no key for that, so apply what `-o patch` prints with a post-renderer",
            };
            return Err(CliError::Run(format!("these values do NOT include {}: {advice}", missing.join(", "))));
        }
        Ok(if is_empty { ExitCode::from(EXIT_NO_OWNED_VALUES) } else { ExitCode::SUCCESS })
    }
}

fn print_notes_on_values_of_pods(given: &GivenWorkload) -> Result<(), CliError> {
    let name = &given.workload.object;
    if let Some(place) = given.start_place {
        print_yaml_comment(&format!("{name}: {}", MarkedWorkload::describe_reliance_on_webhook(place)))?;
    }
    if !given.adopted.is_empty() {
        print_yaml_comment(&format!("{name}: it is adopted but not rolled out, so these lines restart it once"))?;
    }
    if !given.unmeasured.is_empty() {
        print_yaml_comment(&format!(
            "{name}: its measurement is old or a Pod has restarted, so these lines have no memory limit; run {} first",
            format_adopt_in_message(Scope::of(name), AdoptAction::SetNow)
        ))?;
    }
    Ok(())
}

fn print_yaml_comment(text: &str) -> Result<(), CliError> {
    print_bytes(format!("# {}\n", to_printable_line(text)).as_bytes())
}

/// Returns the value of the ignore annotation with which a commit of the owned values passes `check --before`.
fn find_accepting_annotation(given: &GivenWorkload) -> Option<String> {
    let mut declared = ["/metadata/annotations", "/spec/template/metadata/annotations"]
        .into_iter()
        .filter_map(|at| string_in_map(&given.object, at, PURPOSE)?.parse::<Purpose>().ok());
    if !declared.any(|purpose| purpose != Purpose::Cache) {
        return None;
    }
    let owned = MarkedWorkload::read(&given.workload, &given.object).values;
    let adds = |path: &str| owned.iter().any(|value| value.path.ends_with(path) && value.was.is_none());
    let mut rule_ids = Vec::new();
    for server in given.workload.servers() {
        let saves = server.config.as_ref().and_then(|config| config.persistence.value()) != Some(&Persistence::None);
        let keeps_files = saves && has_lasting_volume(server);
        if !keeps_files && !matches!(given.workload.topology, Topology::Sentinel | Topology::Cluster) {
            rule_ids.push(RESTART_RULE);
        }
        let is_first_limit = adds("limits.memory") && may_load_data_at_startup(&given.workload, server);
        if adds(MAXMEMORY) && (is_first_limit || find_evicting_maxmemory_policy(server).is_some()) {
            rule_ids.push(FIRST_BOUND_RULE);
        }
    }
    extend_ignore_annotation(&given.object, &rule_ids)
}

/// Sets in `lines` each field that differs between `old` and `new`. A list is copied whole.
fn copy_changed_fields(lines: &mut Value, old: &Value, new: &Value) {
    let (Some(lines), Some(fields)) = (lines.as_object_mut(), new.as_object()) else { return };
    for (key, value) in fields.iter().filter(|(key, value)| old[key] != **value) {
        if value.is_object() {
            copy_changed_fields(lines.entry(key).or_insert_with(|| Map::new().into()), &old[key], value);
        } else {
            lines.insert(key.clone(), value.clone());
        }
    }
}

/// Prints a workload's owned values as a patch. Returns the names of the values that are omitted to protect passwords.
fn print_patch_and_list_omitted(given: &GivenWorkload, mut patch: Value) -> Result<Vec<String>, CliError> {
    let name = &given.workload.object;
    let annotation = find_accepting_annotation(given);
    if let Some(value) = &annotation {
        let mut annotated = Value::clone(&given.object);
        set_ignore_annotation(&mut annotated, value);
        copy_changed_fields(&mut patch, &given.object, &annotated);
    }
    let mut known = Passwords::default();
    known.add_objects([&*given.object]);
    given.workload.add_passwords_to(&mut known);
    let mut by_hand = remove_fields_with_passwords(&mut patch, &still_owned(&given.object), &known);
    by_hand.extend(list_values_omitted_for_passwords(&given.object));
    // Kustomize replaces a custom resource's lists instead of merging them, so the output is not offered as a patch.
    if Kind::of(name).is_some_and(Kind::is_defined_by_crd) {
        print_yaml_comment(&format!("{name}: lines for its manifest"))?;
    } else {
        let target = format!("{{kind: {}, name: {}}}", name.kind, name.name);
        print_yaml_comment(&format!("{name}: lines for its manifest; in Kustomize a patch of target {target}"))?;
    }
    if annotation.is_some() {
        print_yaml_comment(&format!("{IGNORE} lets this change pass `check --before`."))?;
    }
    print_yaml_document(&patch)?;
    by_hand.iter().try_for_each(|value| print_yaml_comment(&value.advice))?;
    Ok(by_hand.iter().map(|value| format!("{} of {name}", value.name)).collect())
}

/// Prints a workload's owned values as Helm values. Returns the names of the values for which the chart has no key.
fn print_chart_values_and_list_omitted(given: &GivenWorkload) -> Result<Vec<String>, CliError> {
    let name = &given.workload.object;
    let Some(OwnedValuesForHelm { values, shared_keys, without_chart_key: missing }) =
        convert_owned_values_to_helm_values(&given.workload, &given.object)
    else {
        return Err(CliError::Usage(format!("{name}: no chart that Plimsoll knows made it; leave out `-o chart`")));
    };
    print_yaml_comment(&format!("{name}: values of its chart"))?;
    print_yaml_comment(SUBCHART_HINT)?;
    print_yaml_comment("The chart may put them in another place than the webhook did, which restarts the Pods once.")?;
    for key in shared_keys {
        print_yaml_comment(&format!("If your values set {key}, add this to its end: Helm does not merge it."))?;
    }
    if let Some(value) = find_accepting_annotation(given) {
        print_yaml_comment(&format!("For `check --before`, {}.", advise_annotation(&value)))?;
    }
    print_yaml_document(&values)?;
    Ok(missing)
}

/// Removes each container's `command`, `args`, `env` or probe command from `patch` if it may contain a password, because
/// a copy without the password would do harm. Returns the owned values that the user must then add by hand.
fn remove_fields_with_passwords(patch: &mut Value, owned: &Mark, known: &Passwords) -> Vec<OmittedValue> {
    let mut by_hand = Vec::new();
    let template = if patch["kind"] == "Pod" { "/spec" } else { "/spec/template/spec" };
    for list in ["containers", "initContainers"] {
        let containers = patch.pointer_mut(&format!("{template}/{list}")).and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten().filter_map(Value::as_object_mut) {
            for (field, deliveries) in [("command", &["script"][..]), ("args", &["args", "script"]), ("env", &["env:"])]
            {
                if container.get(field).is_some_and(|value| may_hold_password(known, value)) {
                    let removed_field = container.shift_remove(field).unwrap_or_default();
                    by_hand.extend(describe_directives_to_add_by_hand(container, deliveries, owned, &removed_field));
                }
            }
            for field in ["livenessProbe", "readinessProbe", "startupProbe"] {
                if let Some(Value::Object(probe)) = container.get_mut(field)
                    && probe.contains_key("exec")
                    && may_hold_password(known, &json!({field: probe}))
                {
                    probe.shift_remove("exec");
                    let name = container.get("name").and_then(Value::as_str).unwrap_or_default();
                    by_hand.push(describe_probe_to_change_by_hand(name, field, owned));
                }
            }
        }
    }
    by_hand
}

fn describe_probe_to_change_by_hand(container: &str, probe: &str, owned: &Mark) -> OmittedValue {
    let mut step = format!("give its {probe} the command of its livenessProbe");
    for (key, entry) in &owned.entries {
        if key.container == container && key.path.starts_with(&format!("{probe}.exec.")) {
            step = match entry.was.as_ref().and_then(|was| find_old_and_new_timeout_seconds(was, &entry.set)) {
                Some([was, set]) => format!("raise the timeout in the command of its {probe} from {was} to {set}"),
                None => format!("copy the command of its {probe} from the cluster"),
            };
        }
    }
    let advice =
        format!("container {container}: {step} by hand: the command may contain a password, so it is not shown");
    OmittedValue { name: format!("the command of {probe}"), advice }
}

/// Returns instructions for appending by hand the owned directives that `removed_field` of the container contained.
fn describe_directives_to_add_by_hand(
    container: &Map<String, Value>,
    deliveries: &[&str],
    owned: &Mark,
    removed_field: &Value,
) -> Vec<OmittedValue> {
    let name = container.get("name").and_then(Value::as_str).unwrap_or_default();
    let mut described = Vec::new();
    let mut entries: Vec<_> = owned.entries.iter().filter(|(key, _)| key.container == name).collect();
    entries.sort_by_cached_key(|(key, _)| find_last_option_offset(removed_field, &key.path));
    for (key, entry) in entries {
        let Some(path) = entry.via.as_deref().filter(|path| deliveries.iter().any(|via| path.starts_with(via))) else {
            continue;
        };
        let place =
            if path == "script" { "script's server command" } else { path.strip_prefix("env:").unwrap_or("args") };
        let set = entry.set.as_str().unwrap_or_default();
        let instruction = format!("container {name}: append `--{} {set}` to its {place} by hand", key.path);
        let advice = format!("{instruction}: the value may also contain a password, so it is not shown");
        described.push(OmittedValue { name: key.path.clone(), advice });
    }
    described
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omits_args_with_a_password_and_lists_their_owned_values() {
        let mark = json!({"v": 1, "redis/maxmemory": {"via": "args", "set": "768mb"}});
        let args = json!(["--requirepass", "hunter2", "--maxmemory", "768mb"]);
        let container = json!({"name": "redis", "image": "redis:7", "args": args});
        let object = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": "cart", "annotations": {"plimsoll.dev/applied": mark.to_string()}},
            "spec": {"template": {"spec": {"containers": [container]}}},
        });
        let mut lines = extract_owned_lines(&object).unwrap();
        let by_hand = remove_fields_with_passwords(&mut lines, &still_owned(&object), &Passwords::default());
        assert!(!lines.to_string().contains("hunter2"), "{lines}");
        assert!(lines["spec"]["template"]["spec"]["containers"][0]["args"].is_null(), "{lines}");
        assert!(by_hand[0].advice.starts_with("container redis: append `--maxmemory 768mb` to its args by hand"));
    }
}
