//! A wrapper around Helm that validates the arguments from Kustomize. Kustomize starts Plimsoll itself as its `helm`
//! command. Kustomize passes the fields of a kustomization to Helm unchecked, so only the actual call shows what would
//! run.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, ExitStatus, Stdio};

use super::confine::{find_program_on_path, spawn_offline};
use crate::manifests::render::kustomize::chart_marks::{CHART_PREFIX, tag_objects_with_chart_and_template};

/// The environment variable that makes Plimsoll act as the Helm wrapper. Its value is the temporary folder of the run.
pub(crate) const GUARD_VARIABLE: &str = "PLIMSOLL_HELM_GUARD";
/// The environment variable with the Helm options that describe the cluster, one option per line.
pub(crate) const CAPABILITIES_VARIABLE: &str = "PLIMSOLL_HELM_CAPABILITIES";
/// The first arguments of every Helm rendering. Schema validation is skipped, because it would fetch the schemas that
/// values.schema.json refers to.
pub(crate) const TEMPLATE_ARGUMENTS: [&str; 2] = ["template", "--skip-schema-validation"];

/// The maximum number of bytes that Helm or Kustomize may print.
pub(crate) const MAX_OUTPUT_BYTES: u64 = 256 << 20;

const ALLOWED_FLAGS: [&str; 5] = ["--generate-name", "--include-crds", "--skip-tests", "--no-hooks", "--devel"];
const ALLOWED_VALUE_OPTIONS: [&str; 4] = ["--namespace", "--name-template", "--api-versions", "--kube-version"];

/// Runs this process as the Helm wrapper and returns its exit code; `None` if Kustomize did not start this process.
pub(crate) fn run_as_helm_wrapper_if_requested() -> Option<ExitCode> {
    let temp_root = PathBuf::from(std::env::var_os(GUARD_VARIABLE)?);
    let arguments: Vec<String> = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    Some(validate_arguments_and_run_helm(&arguments, &temp_root).unwrap_or_else(|message| {
        let _ = writeln!(io::stderr(), "{message}");
        ExitCode::FAILURE
    }))
}

fn validate_arguments_and_run_helm(arguments: &[String], temp_root: &Path) -> Result<ExitCode, String> {
    let vetted = match arguments.split_first() {
        // Kustomize before 5.8 asks for the version with a flag that Helm 4 lacks, and accepts only Helm 3.
        Some((command, _)) if command == "version" => {
            let _ = writeln!(io::stdout(), "v3.16.0");
            return Ok(ExitCode::SUCCESS);
        }
        Some((command, rest)) if command == "template" => sanitize_template_arguments(rest, temp_root)?,
        _ => return Err("Helm is only run for a chart that is already there".to_owned()),
    };
    let folder = vetted.last().and_then(|chart| Path::new(chart).file_name()?.to_str());
    let chart_index = folder.and_then(|folder| folder.strip_prefix(CHART_PREFIX)?.parse().ok());
    let mut command = Command::new(find_program_on_path("helm").ok_or("helm was not found on PATH")?);
    let capabilities = std::env::var(CAPABILITIES_VARIABLE).unwrap_or_default();
    let capabilities = capabilities
        .lines()
        .filter(|line| line.split_once('=').is_some_and(|(option, _)| ALLOWED_VALUE_OPTIONS.contains(&option)));
    command.args(TEMPLATE_ARGUMENTS).args(capabilities).args(vetted).env("HELM_PLUGINS", temp_root.join("no-plugins"));
    match spawn_offline(command.stdout(Stdio::piped()), temp_root, &[])
        .and_then(|helm| print_tagged_helm_output_and_wait(helm, chart_index))
    {
        Ok(status) => Ok(ExitCode::from(u8::from(!status.success()))),
        Err(error) => Err(format!("helm can't be started: {error}")),
    }
}

/// Prints Helm's output and waits for Helm to exit. If `chart_index` is given, the objects are marked with that index
/// of `helmCharts`.
fn print_tagged_helm_output_and_wait(mut helm: Child, chart_index: Option<usize>) -> io::Result<ExitStatus> {
    let mut text = String::new();
    if let Some(output) = helm.stdout.take() {
        // If the output exceeds the limit, closing the pipe terminates Helm.
        output.take(MAX_OUTPUT_BYTES).read_to_string(&mut text)?;
    }
    if let Some(chart_index) = chart_index {
        text = tag_objects_with_chart_and_template(&text, chart_index);
    }
    io::stdout().write_all(text.as_bytes())?;
    helm.wait()
}

/// Validates the arguments of `helm template`, and rewrites them so that no value can be mistaken for an option.
fn sanitize_template_arguments(arguments: &[String], temp_root: &Path) -> Result<Vec<OsString>, String> {
    let (mut vetted, mut names) = (Vec::new(), Vec::new());
    let mut words = arguments.iter().map(String::as_str);
    while let Some(word) = words.next() {
        if ALLOWED_FLAGS.contains(&word) {
            vetted.push(word.into());
        } else if ALLOWED_VALUE_OPTIONS.contains(&word) {
            vetted.push(format!("{word}={}", words.next().unwrap_or_default()).into());
        } else if word == "-f" || word == "--values" {
            vetted.push(format_values_option(&canonicalize_if_inside_temp_root(
                temp_root,
                words.next().unwrap_or_default(),
            )?));
        } else if word.starts_with('-') {
            let option = word.split('=').next().unwrap_or_default();
            return Err(format!("helmCharts would give Helm the option {option}, which is refused"));
        } else {
            names.push(word);
        }
    }
    let (release, chart) = match (names.as_slice(), arguments.iter().any(|word| word == "--generate-name")) {
        ([release, chart], false) => (Some(release), chart),
        ([chart], true) => (None, chart),
        _ => return Err("helmCharts would give Helm an option as a release name, which is refused".to_owned()),
    };
    vetted.push("--".into());
    vetted.extend(release.map(OsString::from));
    vetted.push(canonicalize_if_inside_temp_root(temp_root, chart)?.into());
    Ok(vetted)
}

/// Canonicalizes a path, and fails unless it is inside `temp_root`. This also rejects URLs, which Helm would fetch.
fn canonicalize_if_inside_temp_root(temp_root: &Path, path: &str) -> Result<PathBuf, String> {
    match fs::canonicalize(path) {
        Ok(real) if real.starts_with(temp_root) => Ok(real),
        _ => Err("helmCharts would give Helm a file from outside the repository, which is refused".to_owned()),
    }
}

/// Formats the `--values` option for a file. The path is quoted because Helm parses it as CSV, in which a comma would
/// start another file.
pub(crate) fn format_values_option(file: &Path) -> OsString {
    format!("--values=\"{}\"", file.to_string_lossy().replace('"', "\"\"")).into()
}
