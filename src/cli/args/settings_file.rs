//! Parses and validates `plimsoll.toml`. Any author of a pull request can change that file, so it can't allow
//! downloads, and its paths must stay in the repository.

use std::fs;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use clap::ValueEnum;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use toml::Spanned;

use super::text_file;
use crate::cli::failure::CliError;
use crate::engine;
use crate::manifests::{BaseCheckout, Capabilities, Excludes, PathBoundary, UserChartValues, normalize_path_lexically};
use crate::policy::{
    DefaultMemory, IgnoredRule, ImageAlias, InstallationDefaults, Policies, PurposeDeclaration, Ruleset,
};
use crate::purpose::{KnownPurpose, Purpose, PurposeSource};
use crate::rules;
use crate::yaml::Position;

/// The validated contents of plimsoll.toml. Paths are relative to the working directory.
#[derive(Debug, Default)]
pub(crate) struct SettingsFile {
    pub(crate) paths: Vec<PathBuf>,
    pub(crate) namespace: Option<String>,
    pub(crate) profile: Option<String>,
    pub(crate) policy: Vec<PathBuf>,
    pub(crate) ruleset: Option<Ruleset>,
    pub(crate) default_memory: Option<DefaultMemory>,
    pub(crate) threshold: Option<SeverityArg>,
    pub(crate) fail_on: Option<FailOn>,
    pub(crate) strict: bool,
    pub(crate) require_workloads: bool,
    pub(crate) baseline: Option<PathBuf>,
    pub(crate) no_render: bool,
    /// The folders from the key `charts`, which is the default for `--charts`.
    pub(crate) chart_folders: Vec<PathBuf>,
    pub(crate) capabilities: Capabilities,
    /// The Helm values of each `[[chart]]` entry with a `path`, by the chart's canonical folder.
    pub(crate) charts: Vec<(PathBuf, UserChartValues)>,
    /// The Helm values of each `[[chart]]` entry with a `name`, which selects a chart in the `--charts` folders.
    pub(crate) charts_by_name: Vec<(String, UserChartValues)>,
    pub(crate) ignored: Vec<IgnoredRule>,
    pub(crate) purposes: Vec<PurposeDeclaration>,
    pub(crate) images: Vec<ImageAlias>,
}

#[derive(Debug, Clone, Copy, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SeverityArg {
    Info,
    Low,
    Medium,
    High,
}

#[derive(Debug, Clone, Copy, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum FailOn {
    /// Findings that the policy denies.
    Deny,
    /// Everything that is refused, patched or warned about.
    Warn,
    /// For `audit` only: no finding, but a Redis that does not serve (exit code 15) or whose verdict is unknown (1).
    #[serde(skip)]
    Outage,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", default, deny_unknown_fields)]
struct WrittenSettings {
    paths: Vec<Spanned<String>>,
    exclude: Vec<Spanned<String>>,
    namespace: Option<String>,
    profile: Option<Spanned<String>>,
    policy: Vec<Spanned<String>>,
    ruleset: Option<Spanned<toml::Value>>,
    default_memory: Option<Spanned<String>>,
    threshold: Option<SeverityArg>,
    fail_on: Option<Spanned<FailOn>>,
    strict: bool,
    require_workloads: bool,
    baseline: Option<Spanned<String>>,
    render: Option<bool>,
    charts: Option<Spanned<Folders>>,
    kube_version: Option<Spanned<String>>,
    api_versions: Vec<String>,
    chart: Vec<Spanned<WrittenChart>>,
    ignore: Vec<WrittenIgnore>,
    purpose: Vec<WrittenPurpose>,
    image: Vec<Spanned<ImageAlias>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct WrittenWebhookSettings {
    profile: Option<String>,
    default_memory: Option<Spanned<String>>,
    ruleset: Option<Spanned<toml::Value>>,
    #[serde(default)]
    image: Vec<Spanned<ImageAlias>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenPurpose {
    value: Spanned<String>,
    paths: Option<Spanned<Vec<Spanned<String>>>>,
    workloads: Option<Spanned<Vec<String>>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenIgnore {
    rule: Spanned<String>,
    #[serde(default)]
    reason: String,
    paths: Option<Spanned<Vec<Spanned<String>>>>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a folder, or a list of folders")]
enum Folders {
    One(String),
    Many(Vec<String>),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct WrittenChart {
    path: Option<Spanned<String>>,
    name: Option<String>,
    #[serde(default)]
    values: Vec<Spanned<String>>,
    #[serde(default)]
    set: Vec<String>,
    release_name: Option<String>,
    namespace: Option<String>,
    kube_version: Option<Spanned<String>>,
    #[serde(default)]
    api_versions: Vec<String>,
}

/// An error in plimsoll.toml: the byte range that it concerns, and the message.
type SpannedSettingsError = (Range<usize>, String);

/// Resolves the paths in plimsoll.toml, and rejects those that lead out of the repository.
pub(super) struct SettingsPathResolver<'a> {
    /// The folder of plimsoll.toml, to which its paths are relative.
    pub(super) folder: PathBuf,
    pub(super) boundary: PathBoundary,
    /// The `--settings-from` checkout, from which the policies and the baseline are read.
    pub(super) base: Option<&'a BaseCheckout>,
}

impl SettingsFile {
    /// Reads and validates a plimsoll.toml, and adds its `exclude` patterns to `excludes`.
    pub(super) fn read(
        path: &Path,
        resolver: &SettingsPathResolver,
        excludes: &mut Excludes,
    ) -> Result<Self, CliError> {
        let (name, text) = text_file::read_text_file(path, "a TOML file with settings")?;
        let checked =
            parse_toml(&text).and_then(|written| Self::validate_written_settings(written, &text, resolver, excludes));
        checked.map_err(|mistake| to_failure_with_line_and_column(&name, &text, mistake))
    }

    /// Reads only the settings that the webhook also has, so that an outdated path in the file doesn't stop an audit.
    pub(super) fn read_only_webhook_settings(path: &Path) -> Result<Self, CliError> {
        let (name, text) = text_file::read_text_file(path, "a TOML file with settings")?;
        let located = |mistake| to_failure_with_line_and_column(&name, &text, mistake);
        let written: WrittenWebhookSettings = parse_toml(&text).map_err(located)?;
        let ruleset = written.ruleset.map(|ruleset| parse_ruleset(&ruleset, &text)).transpose().map_err(located)?;
        let images = validate_image_aliases(written.image).map_err(located)?;
        let default_memory = parse_default_memory(written.default_memory).map_err(located)?;
        Ok(Self { profile: written.profile, ruleset, default_memory, images, ..Self::default() })
    }

    /// Returns the webhook settings that correspond to this file.
    pub(crate) fn to_webhook_defaults(&self) -> InstallationDefaults {
        let unset = InstallationDefaults::default();
        let profile = self.profile.clone().unwrap_or(unset.profile);
        let images = self.images.clone();
        InstallationDefaults { profile, ruleset: self.ruleset, default_memory: self.default_memory, images, ..unset }
    }

    fn validate_written_settings(
        written: WrittenSettings,
        file_text: &str,
        resolver: &SettingsPathResolver,
        excludes: &mut Excludes,
    ) -> Result<Self, SpannedSettingsError> {
        if let Some(fail_on) = written.fail_on.as_ref().filter(|_| written.threshold.is_some()) {
            return Err((fail_on.span(), "set either `fail-on` or `threshold`".to_owned()));
        }
        let ruleset = written.ruleset.as_ref().map(|ruleset| parse_ruleset(ruleset, file_text)).transpose()?;
        if let Some(profile) = &written.profile {
            Policies::profile(profile.get_ref()).map_err(|error| (profile.span(), error.to_string()))?;
        }
        let mut patterns = Vec::new();
        for pattern in &written.exclude {
            patterns.push(pattern.get_ref().clone());
            excludes
                .set_settings_file_patterns(&resolver.folder, &patterns)
                .map_err(|error| (pattern.span(), error))?;
        }
        let ChartEntries { by_folder: charts, by_name: stored_charts } =
            validate_chart_entries(written.chart, resolver)?;
        Ok(Self {
            paths: resolver.resolve_existing_paths(&written.paths, None)?,
            namespace: written.namespace,
            profile: written.profile.map(Spanned::into_inner),
            policy: resolver.resolve_existing_paths(&written.policy, resolver.base)?,
            ruleset,
            default_memory: parse_default_memory(written.default_memory)?,
            threshold: written.threshold,
            fail_on: written.fail_on.map(Spanned::into_inner),
            strict: written.strict,
            require_workloads: written.require_workloads,
            baseline: written.baseline.map(|file| resolver.resolve_within_repository(&file)).transpose()?,
            no_render: written.render == Some(false),
            chart_folders: resolver
                .resolve_existing_paths(&written.charts.map(list_folders).unwrap_or_default(), None)?,
            capabilities: validate_helm_capabilities(written.kube_version.as_ref(), written.api_versions)?,
            charts,
            charts_by_name: stored_charts,
            images: validate_image_aliases(written.image)?,
            purposes: written
                .purpose
                .iter()
                .map(|purpose| validate_purpose_entry(purpose, resolver))
                .collect::<Result<_, _>>()?,
            ignored: written
                .ignore
                .iter()
                .map(|ignore| validate_ignore_entry(ignore, resolver))
                .collect::<Result<_, _>>()?,
        })
    }
}

/// The Helm values of the `[[chart]]` entries, split by how each entry selects its chart.
struct ChartEntries {
    by_folder: Vec<(PathBuf, UserChartValues)>,
    by_name: Vec<(String, UserChartValues)>,
}

fn validate_chart_entries(
    entries: Vec<Spanned<WrittenChart>>,
    resolver: &SettingsPathResolver,
) -> Result<ChartEntries, SpannedSettingsError> {
    let (mut charts, mut stored_charts) = (Vec::new(), Vec::new());
    for entry in entries {
        let (span, chart) = (entry.span(), entry.into_inner());
        let folder = chart.path.as_ref().map(|path| resolve_chart_folder(path, resolver)).transpose()?;
        let (files, release) = (resolver.resolve_existing_paths(&chart.values, None)?, chart.release_name);
        let capabilities = validate_helm_capabilities(chart.kube_version.as_ref(), chart.api_versions)?;
        let values = UserChartValues { files, set: chart.set, release, namespace: chart.namespace, capabilities };
        match (folder, chart.name) {
            (Some(folder), None) => charts.push((folder, values)),
            (None, Some(name)) => stored_charts.push((name, values)),
            _ => return Err((span, "set either `path`, or the `name` of a chart of --charts".to_owned())),
        }
    }
    Ok(ChartEntries { by_folder: charts, by_name: stored_charts })
}

/// Returns the canonical path of a chart's folder. Fails if the folder has no Chart.yaml.
fn resolve_chart_folder(
    path: &Spanned<String>,
    resolver: &SettingsPathResolver,
) -> Result<PathBuf, SpannedSettingsError> {
    let real = fs::canonicalize(resolver.resolve_within_repository(path)?).ok();
    real.filter(|real| real.join("Chart.yaml").is_file())
        .ok_or_else(|| (path.span(), format!("{} is not a folder with a Chart.yaml", path.get_ref())))
}

fn to_failure_with_line_and_column(
    file_name: &str,
    file_text: &str,
    (span, message): SpannedSettingsError,
) -> CliError {
    let Position { line, column, .. } = Position::START.advanced_past(file_text.get(..span.start).unwrap_or_default());
    CliError::Usage(format!("{file_name}:{line}:{column}: {message}"))
}

fn parse_toml<T: DeserializeOwned>(text: &str) -> Result<T, SpannedSettingsError> {
    toml::from_str(text).map_err(|error| {
        let before = text.get(..error.span().unwrap_or_default().start).unwrap_or_default();
        let line = text.get(before.rfind('\n').map_or(0, |end| end + 1)..).unwrap_or_default();
        let is_ignore = line.trim_start_matches([' ', '[']).starts_with("ignore");
        let is_purpose = line.trim_start_matches([' ', '[']).starts_with("purpose");
        let message = match error.message().trim() {
            message if is_ignore && message.starts_with("invalid type") => {
                "write `[[ignore]]` for each rule, with `rule = \"ID\"` and `reason = \"…\"` below it".to_owned()
            }
            message if is_purpose && message.starts_with("invalid type") => {
                "write `[[purpose]]`, with `value = \"queue\"` and its `paths` or `workloads` below it".to_owned()
            }
            message if message.starts_with("unknown field `allow") => {
                "a file can't allow downloads; pass --allow-download on the command line".to_owned()
            }
            message => message.replace("unknown field", "unknown key").replace("unknown variant", "unknown value"),
        };
        (error.span().unwrap_or_default(), message.replace("expected a sequence", "expected a list in [brackets]"))
    })
}

fn parse_default_memory(written: Option<Spanned<String>>) -> Result<Option<DefaultMemory>, SpannedSettingsError> {
    let Some(written) = written else { return Ok(None) };
    match written.get_ref().parse() {
        Ok(size) => Ok(Some(size)),
        Err(advice) => Err((written.span(), format!("`default-memory`: {advice}"))),
    }
}

fn validate_ignore_entry(
    written: &WrittenIgnore,
    resolver: &SettingsPathResolver,
) -> Result<IgnoredRule, SpannedSettingsError> {
    let (span, rule) = (written.rule.span(), rules::resolve_rule_alias(written.rule.get_ref()));
    if !engine::is_ignorable_rule_id(rule) {
        return Err((span, format!("`{rule}` is not a rule; `plimsoll rules` lists them")));
    }
    let reason = engine::shorten_ignore_reason(&written.reason);
    if reason.is_empty() {
        return Err((span, format!("say why `{rule}` is ignored, with `reason = \"…\"`")));
    }
    let mut paths = Vec::new();
    if let Some(listed) = &written.paths {
        if listed.get_ref().is_empty() {
            return Err((listed.span(), "`paths` is empty; leave it out to ignore the rule everywhere".to_owned()));
        }
        paths = resolve_and_canonicalize_paths(listed.get_ref(), resolver)?;
    }
    Ok(IgnoredRule {
        rule: rule.to_owned(),
        origin_and_reason: format!("plimsoll.toml: {reason}"),
        paths,
        matches_finding_files: true,
    })
}

fn validate_purpose_entry(
    written: &WrittenPurpose,
    resolver: &SettingsPathResolver,
) -> Result<PurposeDeclaration, SpannedSettingsError> {
    let text = written.value.get_ref();
    let value = text
        .parse::<Purpose>()
        .map_err(|error| (written.value.span(), format!("`{text}` is not a purpose; {error}")))?;
    let purpose = KnownPurpose::from_declaration(value, PurposeSource::Settings);
    let mut declaration = PurposeDeclaration { purpose, paths: Vec::new(), workloads: Vec::new() };
    if let Some(paths) = &written.paths {
        if paths.get_ref().is_empty() {
            return Err((paths.span(), "`paths` is empty; leave it out to mean all files".to_owned()));
        }
        declaration.paths = resolve_and_canonicalize_paths(paths.get_ref(), resolver)?;
    }
    if let Some(workloads) = &written.workloads {
        if workloads.get_ref().is_empty() {
            return Err((workloads.span(), "`workloads` is empty; leave it out to mean all workloads".to_owned()));
        }
        declaration.workloads.clone_from(workloads.get_ref());
    }
    Ok(declaration)
}

fn validate_image_aliases(written: Vec<Spanned<ImageAlias>>) -> Result<Vec<ImageAlias>, SpannedSettingsError> {
    let mut images = Vec::new();
    for alias in written {
        let span = alias.span();
        images.push(alias.into_inner().into_validated_or_error_message().map_err(|error| (span, error))?);
    }
    Ok(images)
}

fn resolve_and_canonicalize_paths(
    listed: &[Spanned<String>],
    resolver: &SettingsPathResolver,
) -> Result<Vec<PathBuf>, SpannedSettingsError> {
    let mut paths = Vec::new();
    for path in listed {
        // With `--settings-from`, a missing path is no error, since the pull request may have deleted it.
        let resolved = resolver.resolve_within_repository(path)?;
        match fs::canonicalize(&resolved) {
            Ok(real) => paths.push(real),
            Err(_) if resolver.base.is_some() => paths.push(resolved),
            Err(_) => return Err((path.span(), format!("{} does not exist", resolved.display()))),
        }
    }
    Ok(paths)
}

fn list_folders(written: Spanned<Folders>) -> Vec<Spanned<String>> {
    let span = written.span();
    let folders = match written.into_inner() {
        Folders::One(folder) => vec![folder],
        Folders::Many(folders) => folders,
    };
    folders.into_iter().map(|folder| Spanned::new(span.clone(), folder)).collect()
}

fn validate_helm_capabilities(
    version: Option<&Spanned<String>>,
    api_versions: Vec<String>,
) -> Result<Capabilities, SpannedSettingsError> {
    let checked =
        version.map(|text| Capabilities::validate_kube_version(text.get_ref()).map_err(|error| (text.span(), error)));
    Ok(Capabilities { kube_version: checked.transpose()?, api_versions })
}

fn parse_ruleset(ruleset: &Spanned<toml::Value>, file_text: &str) -> Result<Ruleset, SpannedSettingsError> {
    // An unquoted version is taken from the file's text, because 0.10 and 0.1 are equal as floats.
    let written = ruleset.get_ref().as_str().or(file_text.get(ruleset.span())).unwrap_or_default();
    written.parse::<Ruleset>().map_err(|error| (ruleset.span(), error.to_string()))
}

impl SettingsPathResolver<'_> {
    fn resolve_within_repository(&self, written: &Spanned<String>) -> Result<PathBuf, SpannedSettingsError> {
        let path = normalize_path_lexically(&self.folder.join(written.get_ref()));
        if !self.boundary.is_path_allowed_or_missing(&path) {
            let message = format!("{} leads out of the repository; name it on the command line", path.display());
            return Err((written.span(), message));
        }
        // The leading `./` is dropped, unless that would leave an empty path or `-`, which means standard input.
        let bare: PathBuf = path.components().filter(|component| *component != Component::CurDir).collect();
        Ok(if bare.as_os_str().is_empty() || bare.as_os_str() == "-" { path } else { bare })
    }

    /// Resolves paths, and fails if one does not exist. If `base` is given, existence is checked in that checkout.
    fn resolve_existing_paths(
        &self,
        paths: &[Spanned<String>],
        base: Option<&BaseCheckout>,
    ) -> Result<Vec<PathBuf>, SpannedSettingsError> {
        let mut resolved = Vec::with_capacity(paths.len());
        for written in paths {
            let path = self.resolve_within_repository(written)?;
            if !base.map_or_else(|| path.exists(), |base| base.to_base_path(&path).exists()) {
                return Err((written.span(), format!("{} does not exist", path.display())));
            }
            resolved.push(path);
        }
        Ok(resolved)
    }
}
