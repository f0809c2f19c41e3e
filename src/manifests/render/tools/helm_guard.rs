//! The `helm` that Kustomize calls: this program, started again. Kustomize passes fields of a kustomization to Helm as
//! they are, so only the call itself shows what would run.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, ExitStatus, Stdio};

use super::confine::{find_program, spawn_offline};
use crate::manifests::render::kustomize::chart_marks::{CHART_PREFIX, mark};

/// The variable that makes this program the guard. It names the temporary folder of the run.
pub(crate) const GUARD: &str = "PLIMSOLL_HELM_GUARD";
/// The variable with the options that describe the cluster, one a line.
pub(crate) const CAPABILITIES: &str = "PLIMSOLL_HELM_CAPABILITIES";
/// The arguments that every rendering begins with. Validation fetches the schemas that values.schema.json refers to.
pub(crate) const TEMPLATE: [&str; 2] = ["template", "--skip-schema-validation"];

/// The most bytes that a program may print.
pub(crate) const MAX_OUTPUT: u64 = 256 << 20;

const SWITCHES: [&str; 5] = ["--generate-name", "--include-crds", "--skip-tests", "--no-hooks", "--devel"];
const WITH_VALUE: [&str; 4] = ["--namespace", "--name-template", "--api-versions", "--kube-version"];

/// Answers a call of Kustomize; `None` if this process is no such call.
pub(crate) fn answer_as_helm() -> Option<ExitCode> {
    let scratch = PathBuf::from(std::env::var_os(GUARD)?);
    let arguments: Vec<String> = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    Some(run(&arguments, &scratch).unwrap_or_else(|why| {
        let _ = writeln!(io::stderr(), "{why}");
        ExitCode::FAILURE
    }))
}

fn run(arguments: &[String], scratch: &Path) -> Result<ExitCode, String> {
    let vetted = match arguments.split_first() {
        // Kustomize before 5.8 asks with a flag that Helm 4 lacks, and accepts only version 3.
        Some((command, _)) if command == "version" => {
            let _ = writeln!(io::stdout(), "v3.16.0");
            return Ok(ExitCode::SUCCESS);
        }
        Some((command, rest)) if command == "template" => vet(rest, scratch)?,
        _ => return Err("Helm is only run for a chart that is already there".to_owned()),
    };
    let folder = vetted.last().and_then(|chart| Path::new(chart).file_name()?.to_str());
    let number = folder.and_then(|folder| folder.strip_prefix(CHART_PREFIX)?.parse().ok());
    let mut command = Command::new(find_program("helm").ok_or("helm was not found on PATH")?);
    let capabilities = std::env::var(CAPABILITIES).unwrap_or_default();
    let capabilities =
        capabilities.lines().filter(|line| line.split_once('=').is_some_and(|it| WITH_VALUE.contains(&it.0)));
    command.args(TEMPLATE).args(capabilities).args(vetted).env("HELM_PLUGINS", scratch.join("no-plugins"));
    match spawn_offline(command.stdout(Stdio::piped()), scratch, &[]).and_then(|helm| pass_on(helm, number)) {
        Ok(status) => Ok(ExitCode::from(u8::from(!status.success()))),
        Err(error) => Err(format!("helm can't be started: {error}")),
    }
}

/// Prints the output of Helm, with the marks of the chart that has this number.
fn pass_on(mut helm: Child, number: Option<usize>) -> io::Result<ExitStatus> {
    let mut text = String::new();
    if let Some(output) = helm.stdout.take() {
        // Beyond the limit, the closed pipe ends Helm.
        output.take(MAX_OUTPUT).read_to_string(&mut text)?;
    }
    if let Some(number) = number {
        text = mark(&text, number);
    }
    io::stdout().write_all(text.as_bytes())?;
    helm.wait()
}

/// Rewrites the arguments of `helm template` so that no value can be taken for an option.
fn vet(arguments: &[String], scratch: &Path) -> Result<Vec<OsString>, String> {
    let (mut vetted, mut names) = (Vec::new(), Vec::new());
    let mut words = arguments.iter().map(String::as_str);
    while let Some(word) = words.next() {
        if SWITCHES.contains(&word) {
            vetted.push(word.into());
        } else if WITH_VALUE.contains(&word) {
            vetted.push(format!("{word}={}", words.next().unwrap_or_default()).into());
        } else if word == "-f" || word == "--values" {
            vetted.push(name_values(&find_in(scratch, words.next().unwrap_or_default())?));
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
    vetted.push(find_in(scratch, chart)?.into());
    Ok(vetted)
}

/// Resolves a path that must be one of the temporary copies. Helm would fetch a URL.
fn find_in(scratch: &Path, path: &str) -> Result<PathBuf, String> {
    match fs::canonicalize(path) {
        Ok(real) if real.starts_with(scratch) => Ok(real),
        _ => Err("helmCharts would give Helm a file from outside the repository, which is refused".to_owned()),
    }
}

/// Makes the option for a values file. Helm reads it as a line of CSV, in which a comma would start another file.
pub(crate) fn name_values(file: &Path) -> OsString {
    format!("--values=\"{}\"", file.to_string_lossy().replace('"', "\"\"")).into()
}
