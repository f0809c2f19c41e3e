//! Finds the Helm releases and Kubernetes workloads in Terraform files that may run Redis.

use std::sync::Arc;

use serde_json::{Value, json};

use super::command::{PIPE_TO_CHECK, diagnostic_with_suggested_command, quote_for_shell};
use super::hcl::{HclBlock, parse_string_literal, parse_top_level_blocks};
use super::inventory::{HelmfileOrTerraformRelease, UnrenderedRedisSearch, parse_values_with_template_syntax_masked};
use crate::manifests::files::has_extension;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::yaml::{Diagnostic, Location, Position, Span};

/// The maximum number of Terraform variables and locals that are followed to resolve one expression.
const MAX_REFERENCE_DEPTH: usize = 4;
/// The extensions of values files and their templates.
const VALUES_FILE_EXTENSIONS: [&str; 6] = ["yaml", "yml", "tpl", "tftpl", "tmpl", "template"];
/// The resource types of Terraform's Kubernetes provider that run Pods, each with its kind for `kubectl get`.
const WORKLOAD_RESOURCE_TYPES: [(&str, &str); 2] =
    [("kubernetes_deployment", "deployment"), ("kubernetes_stateful_set", "statefulset")];

/// A Terraform module: the top-level blocks of one folder, each with its file.
struct TerraformModule<'a> {
    blocks: Vec<(&'a ReadablePath, HclBlock)>,
}

pub(super) fn report_redis_in_terraform(context: &mut UnrenderedRedisSearch) -> Vec<Diagnostic> {
    let (mut diagnostics, mut used) = (Vec::new(), Vec::new());
    let mut readers = Vec::new();
    let mut files: Vec<&ReadablePath> =
        context.files.iter().filter(|file| has_extension(&file.display_path, &["tf", "tofu"])).collect();
    files.sort_by(|first, second| first.display_path.parent().cmp(&second.display_path.parent()));
    for module_files in files.chunk_by(|first, second| first.display_path.parent() == second.display_path.parent()) {
        let mut module = TerraformModule { blocks: Vec::new() };
        for file in module_files {
            module.blocks.extend(
                parse_top_level_blocks(&file.read_text().unwrap_or_default()).into_iter().map(|block| (*file, block)),
            );
        }
        for (file, block) in &module.blocks {
            let start = Position { line: block.line, ..Position::START };
            let location = Location { file: file.display_name(), span: Span::empty_at(start) };
            let (command, release) = match module.read_helm_release(context, file, block) {
                Some(release) => {
                    (module.format_helm_command_that_prints_manifests(context, block, &release), Some(release))
                }
                None => (module.format_kubectl_get_if_redis_workload(block).unwrap_or_default(), None),
            };
            let address = block.labels.join(".").replacen("resource.", "", 1);
            if let Some(release) = &release {
                readers.extend(context.to_helm_release_if_chart_is_local(release, address.clone(), location.clone()));
            }
            let is_suspect = match &release {
                Some(release) => context.may_run_redis(release),
                None => !command.is_empty(),
            };
            if is_suspect {
                used.extend(release.iter().flat_map(|release| &release.files).map(|values| values.canonical.clone()));
                if let Some(release) = &release {
                    context.tool_values.add_values_files_of(release);
                }
                let message = format!("{address} may run Redis and is not judged: Plimsoll does not run Terraform");
                diagnostics.push(diagnostic_with_suggested_command(
                    &location,
                    message,
                    &format!("{command} {PIPE_TO_CHECK}"),
                ));
            }
        }
    }
    context.local_chart_releases.extend(readers);
    context.used_values_files.extend(used);
    diagnostics
}

impl TerraformModule<'_> {
    /// Reads a `helm_release` resource, or a `module` block with a `chart` input; `None` for any other block.
    fn read_helm_release<'a>(
        &self,
        context: &UnrenderedRedisSearch,
        file: &'a ReadablePath,
        block: &HclBlock,
    ) -> Option<HelmfileOrTerraformRelease<'a>> {
        let is_release = block.labels.get(1).is_some_and(|kind| kind == "helm_release");
        if !block.labels.first().is_some_and(|word| word == "module" || (word == "resource" && is_release)) {
            return None;
        }
        let attributes = block.to_json();
        if (!is_release && attributes.get("chart").is_none()) || attributes["count"] == "0" {
            return None;
        }
        let chart = self
            .resolve_expression_to_string(&attributes["chart"])
            .or_else(|| self.resolve_expression_to_string(&attributes["name"]));
        let chart = chart.or_else(|| block.labels.last().cloned())?;
        let folder = context.parent_folder_of(file)?;
        let paths = block.list_quoted_strings().filter(|path| has_extension(path.as_ref(), &VALUES_FILE_EXTENSIONS));
        let files = paths.filter_map(|path| folder.join_existing(replace_module_path_with_dot(path))).collect();
        let mut inline: Vec<YamlLayer> =
            block.heredocs.iter().flat_map(|text| parse_values_with_template_syntax_masked(file, text)).collect();
        let mut values = Vec::new();
        collect_inline_chart_values(&attributes, &mut values);
        inline.extend(values.into_iter().map(|value| YamlLayer::new(Arc::new(value), None)));
        let mut release = HelmfileOrTerraformRelease { file, chart, files, inline, is_literal: false };
        release.is_literal =
            is_release && self.list_helm_template_arguments_if_literal(context, block, &release).is_some();
        Some(release)
    }

    /// Returns the `kubectl get` command that prints a workload of the Kubernetes provider; `None` unless the workload
    /// has a Redis server image.
    fn format_kubectl_get_if_redis_workload(&self, block: &HclBlock) -> Option<String> {
        let [word, resource, _] = block.labels.as_slice() else { return None };
        let (_, kind) =
            WORKLOAD_RESOURCE_TYPES.iter().find(|(start, _)| word == "resource" && resource.starts_with(start))?;
        let attributes = block.to_json();
        let pod = attributes.pointer("/spec/template/spec")?.as_object()?;
        let mut containers = pod.iter().filter(|(key, _)| key.starts_with("container"));
        containers.find(|(_, container)| {
            let image = self
                .resolve_expression_to_string(&container["image"])
                .unwrap_or_else(|| container["image"].to_string());
            RedisLikelihood::from_chart_or_image_name(image.rsplit('/').next().unwrap_or_default())
                == RedisLikelihood::Server
        })?;
        Some(format!(
            "kubectl get {kind},service,configmap -n {} -o yaml",
            self.quote_namespace_or_placeholder(&attributes["metadata"])
        ))
    }

    /// Returns a `helm template` command if the Terraform files give all its arguments; otherwise a `helm get manifest`
    /// command.
    fn format_helm_command_that_prints_manifests(
        &self,
        context: &UnrenderedRedisSearch,
        block: &HclBlock,
        release: &HelmfileOrTerraformRelease,
    ) -> String {
        let attributes = block.to_json();
        let name = self
            .resolve_expression_to_string(&attributes["name"])
            .map_or_else(|| "NAME".to_owned(), |name| quote_for_shell(&name));
        // The inputs of a module have no fixed meaning, so they can't be turned into Helm arguments.
        if block.labels.first().is_some_and(|word| word == "module") {
            let namespace = self.resolve_expression_to_string(&attributes["namespace"]);
            let namespace = namespace.map_or_else(|| "NAMESPACE".to_owned(), |name| quote_for_shell(&name));
            return format!("helm get manifest {name} -n {namespace}");
        }
        let namespace = self.quote_namespace_or_placeholder(&attributes);
        match self.list_helm_template_arguments_if_literal(context, block, release) {
            Some(arguments) if name != "NAME" && namespace != "NAMESPACE" => {
                format!("helm template {name} {} -n {namespace}", arguments.join(" "))
            }
            _ => format!("helm get manifest {name} -n {namespace}"),
        }
    }

    /// Lists the Helm arguments for the chart and its values; `None` if Terraform computes any of them.
    fn list_helm_template_arguments_if_literal(
        &self,
        context: &UnrenderedRedisSearch,
        block: &HclBlock,
        release: &HelmfileOrTerraformRelease,
    ) -> Option<Vec<String>> {
        let (attributes, text) = (block.to_json(), block.lines.join("\n"));
        let is_computed = ["templatefile", "encode(", "<<"].iter().any(|word| text.contains(word))
            || attributes.as_object()?.keys().any(|key| key.starts_with("set") || key.starts_with("dynamic"))
            || text.matches("file(").count() != release.files.len()
            || attributes.get("values").is_some() == release.files.is_empty();
        if is_computed {
            return None;
        }
        let chart = self.resolve_expression_to_string(&attributes["chart"])?;
        let repository = if attributes["repository"].is_null() {
            String::new()
        } else {
            self.resolve_expression_to_string(&attributes["repository"])?
        };
        // A chart URL may contain a password, which must not be printed.
        if chart.contains(['@', '?']) || repository.contains(['@', '?']) {
            return None;
        }
        let mut arguments = if repository.starts_with("http") {
            vec![quote_for_shell(&chart), "--repo".to_owned(), quote_for_shell(&repository)]
        } else if repository.starts_with("oci://") {
            vec![quote_for_shell(&format!("{}/{chart}", repository.trim_end_matches('/')))]
        } else if chart.contains("://") {
            vec![quote_for_shell(&chart)]
        } else {
            let folder = context
                .parent_folder_of(release.file)?
                .join_existing(std::path::Path::new(&repository).join(&chart))?;
            vec![quote_for_shell(&folder.display_name())]
        };
        if !attributes["version"].is_null() {
            arguments.push(format!(
                "--version {}",
                quote_for_shell(&self.resolve_expression_to_string(&attributes["version"])?)
            ));
        }
        arguments.extend(release.files.iter().map(|file| format!("-f {}", quote_for_shell(&file.display_name()))));
        Some(arguments)
    }

    fn quote_namespace_or_placeholder(&self, fields: &Value) -> String {
        match fields.get("namespace") {
            None => "default".to_owned(),
            Some(expression) => self
                .resolve_expression_to_string(expression)
                .map_or_else(|| "NAMESPACE".to_owned(), |name| quote_for_shell(&name)),
        }
    }

    /// Resolves a Terraform expression by following variable defaults, locals and the names of namespace resources;
    /// `None` if that gives no string literal.
    fn resolve_expression_to_string(&self, expression: &Value) -> Option<String> {
        let mut expression = expression.as_str()?.to_owned();
        for _ in 0..MAX_REFERENCE_DEPTH {
            if let Some(text) = parse_string_literal(&replace_module_path_with_dot(&expression)) {
                return Some(text.to_owned());
            }
            let words: Vec<&str> = expression.split('.').collect();
            let (labels, pointer) = match words.as_slice() {
                ["var", name] => (vec!["variable", *name], "/default".to_owned()),
                ["local", name] => (vec!["locals"], format!("/{name}")),
                [kind, name, ..] if kind.starts_with("kubernetes_namespace") => {
                    (vec!["resource", *kind, *name], "/metadata/name".to_owned())
                }
                _ => return None,
            };
            let mut blocks = self.blocks.iter().filter(|(_, block)| block.labels == labels);
            let next = blocks.find_map(|(_, block)| Some(block.to_json().pointer(&pointer)?.as_str()?.to_owned()))?;
            expression = next;
        }
        None
    }
}

fn replace_module_path_with_dot(path: &str) -> String {
    path.replace("${path.module}", ".").replace("${path.root}", ".")
}

/// Collects into `values` the chart values of a release block: the maps passed to `yamlencode`, and each `set` block
/// nested under its dotted name.
fn collect_inline_chart_values(attributes: &Value, values: &mut Vec<Value>) {
    for (key, inner) in attributes.as_object().into_iter().flatten().filter(|(_, inner)| inner.is_object()) {
        match (inner["name"].as_str().and_then(parse_string_literal), inner.get("value")) {
            (Some(path), Some(value)) => {
                values.push(path.rsplit('.').fold(value.clone(), |value, key| json!({key: value})));
            }
            _ if key.starts_with("values") || key.contains("encode(") => values.push(inner.clone()),
            _ => {}
        }
    }
}
