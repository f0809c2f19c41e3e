//! Lists the known fields of Flux's and Argo CD's objects, taken from their own schemas.
//!
//! Plimsoll applies a listed field, or the field changes no rendered object, or the code that reads the field rejects
//! it. An object that sets any other field is reported to the user.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, array_at, text_at};
use crate::manifests::render::kustomize::kustomize_options::list_nonempty_option_names;

/// Pairs of a JSON pointer to a map (or to a list of maps) and the space-separated names of that map's known fields.
type KnownFields = &'static [(&'static str, &'static str)];

/// The known fields of a Flux HelmRelease. `upgrade.preserveValues` is omitted because it adds values that only the
/// cluster has.
const HELM_RELEASE: KnownFields = &[
    (
        "",
        "chart chartRef commonMetadata dependsOn driftDetection healthCheckExprs install interval kubeConfig \
         maxHistory persistentClient postRenderStrategy postRenderers releaseName rollback serviceAccountName \
         storageNamespace suspend targetNamespace test timeout uninstall upgrade values valuesFrom \
         waitStrategy",
    ),
    ("/chart", "metadata spec"),
    (
        "/chart/spec",
        "chart ignoreMissingValuesFiles interval reconcileStrategy sourceRef valuesFile valuesFiles verify \
         version",
    ),
    ("/chartRef", "apiVersion kind name namespace"),
    ("/commonMetadata", "annotations labels"),
    (
        "/install",
        "crds createNamespace disableHooks disableOpenAPIValidation disableSchemaValidation \
         disableTakeOwnership disableWait disableWaitForJobs remediation replace serverSideApply skipCRDs \
         strategy timeout",
    ),
    (
        "/upgrade",
        "chartNameChangeStrategy cleanupOnFail crds disableHooks disableOpenAPIValidation \
         disableSchemaValidation disableTakeOwnership disableWait disableWaitForJobs force remediation \
         serverSideApply strategy timeout",
    ),
    ("/postRenderers", "kustomize"),
    ("/postRenderers/kustomize", "images patches"),
    ("/valuesFrom", "kind literal name optional targetPath valuesKey"),
];

const KUSTOMIZATION: KnownFields = &[
    (
        "",
        "buildMetadata commonMetadata components decryption deletionPolicy dependsOn force healthCheckExprs \
         healthChecks ignore ignoreMissingComponents images interval kubeConfig namePrefix nameSuffix patches \
         patchesJson6902 patchesStrategicMerge path postBuild prune retryInterval serviceAccountName \
         sourceRef suspend targetNamespace timeout validation wait",
    ),
    ("/commonMetadata", "annotations labels"),
    ("/images", "digest name newName newTag"),
    ("/postBuild", "substitute substituteFrom substituteStrategy"),
    ("/postBuild/substituteFrom", "kind name optional"),
];

const APPLICATION: KnownFields = &[
    (
        "",
        "destination ignoreDifferences info project revisionHistoryLimit source sourceHydrator sources \
         syncPolicy",
    ),
    ("/sourceHydrator", "drySource hydrateTo syncSource"),
];

/// The fields of an Argo CD source that need no warning. `plugin`, `kustomize.kubeVersion` and `kustomize.apiVersions`
/// are omitted on purpose, so that they are reported as not applied.
const SOURCE: KnownFields = &[
    ("", "chart directory helm kustomize name path ref repoURL tagPrefix targetRevision"),
    ("/directory", "disableExtensionFilter exclude include jsonnet recurse"),
    (
        "/helm",
        "apiVersions fileParameters ignoreMissingValueFiles kubeVersion namespace parameters passCredentials \
         releaseName skipCrds skipSchemaValidation skipTests valueFiles values valuesObject version",
    ),
    ("/helm/parameters", "forceString name value"),
    (
        "/kustomize",
        "commonAnnotations commonAnnotationsEnvsubst commonLabels components forceCommonAnnotations \
         forceCommonLabels ignoreMissingComponents images labelIncludeTemplates labelWithoutSelector \
         namePrefix nameSuffix namespace patches replicas version",
    ),
];

const APPLICATION_SET: KnownFields = &[
    (
        "",
        "applyNestedSelectors generators goTemplate goTemplateOptions ignoreApplicationDifferences \
         preservedFields strategy syncPolicy template templatePatch",
    ),
    ("/template", "metadata spec"),
];

/// The known fields of ApplicationSet generators. A generator that queries a server yields only placeholders, so its
/// inner fields are not checked.
const GENERATOR: KnownFields = &[
    ("", "clusterDecisionResource clusters git list matrix merge plugin pullRequest scmProvider selector"),
    ("/git", "directories files pathParamPrefix repoURL requeueAfterSeconds revision template values"),
    ("/git/directories", "exclude path"),
    ("/git/files", "exclude path"),
    ("/list", "elements elementsYaml template"),
    ("/matrix", "generators template"),
    ("/merge", "generators mergeKeys template"),
    ("/selector", "matchExpressions matchLabels"),
];

/// Lists the field paths of an Application's sources. `sourceHydrator` takes precedence over `sources`, and `sources`
/// over `source`.
pub(crate) fn list_field_paths_of_argo_sources(application: &Value) -> Vec<String> {
    match array_at(application, "/spec/sources").len() {
        _ if has_argo_source_hydrator_field(application) => vec!["spec/sourceHydrator/drySource".to_owned()],
        0 => vec!["spec/source".to_owned()],
        count => (0..count).map(|index| format!("spec/sources/{index}")).collect(),
    }
}

fn has_argo_source_hydrator_field(application: &Value) -> bool {
    application["spec"]["sourceHydrator"].is_object()
}

/// Returns true if the name of a plugin suggests that the plugin only creates or fills in Secrets.
pub(crate) fn is_named_like_secrets_plugin(name: &str) -> bool {
    ["secret", "sops", "vault", "avp"].iter().any(|keyword| name.to_ascii_lowercase().contains(keyword))
}

/// Lists the fields that a Flux or Argo CD object sets and that Plimsoll's rendering does not apply, such as
/// `spec.upgrade.preserveValues`.
pub(crate) fn list_fields_that_rendering_does_not_apply(object: &Value) -> Vec<String> {
    let name = ObjectRef::of(object);
    let mut fields = Vec::new();
    match (name.group(), name.kind.as_str()) {
        ("helm.toolkit.fluxcd.io", "HelmRelease") => {
            add_paths_of_fields_absent_from_schema(&mut fields, object, "spec", HELM_RELEASE);
        }
        ("kustomize.toolkit.fluxcd.io", "Kustomization") => {
            add_paths_of_fields_absent_from_schema(&mut fields, object, "spec", KUSTOMIZATION);
        }
        ("argoproj.io", "Application") => add_unknown_application_fields(&mut fields, object),
        ("argoproj.io", "ApplicationSet") => {
            add_paths_of_fields_absent_from_schema(&mut fields, object, "spec", APPLICATION_SET);
            add_unknown_application_fields(&mut fields, &object["spec"]["template"]);
            add_unknown_generator_fields(&mut fields, &object["spec"]);
        }
        _ => {}
    }
    fields.sort();
    fields.dedup();
    fields
}

fn add_unknown_application_fields(unknown_fields: &mut Vec<String>, application: &Value) {
    add_paths_of_fields_absent_from_schema(unknown_fields, application, "spec", APPLICATION);
    for path in list_field_paths_of_argo_sources(application) {
        add_paths_of_fields_absent_from_schema(unknown_fields, application, &path, SOURCE);
        if is_named_like_secrets_plugin(text_at(application, &format!("/{path}/plugin/name"))) {
            unknown_fields.retain(|field| *field != format!("{path}/plugin").replace('/', "."));
        }
    }
}

fn add_unknown_generator_fields(unknown_fields: &mut Vec<String>, parent: &Value) {
    add_paths_of_fields_absent_from_schema(unknown_fields, parent, "generators", GENERATOR);
    for generator in
        array_at(parent, "/generators").iter().filter_map(Value::as_object).flat_map(|kinds| kinds.values())
    {
        add_unknown_application_fields(unknown_fields, &generator["template"]);
        add_unknown_generator_fields(unknown_fields, generator);
    }
}

fn add_paths_of_fields_absent_from_schema(
    unknown_fields: &mut Vec<String>,
    object: &Value,
    path: &str,
    schema: KnownFields,
) {
    let Some(top) = object.pointer(&format!("/{path}")) else { return };
    for (pointer, known) in schema {
        let mut maps: Vec<&Value> = array_items_or_single_value(top).iter().collect();
        for key in pointer.split('/').skip(1) {
            maps = maps.into_iter().flat_map(|map| array_items_or_single_value(&map[key])).collect();
        }
        for key in maps.into_iter().flat_map(list_nonempty_option_names) {
            if !known.split(' ').any(|field| field == key) {
                unknown_fields.push(format!("{path}{pointer}/{key}").replace('/', "."));
            }
        }
    }
}

fn array_items_or_single_value(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}
