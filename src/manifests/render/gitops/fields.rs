//! The fields of Flux's and Argo CD's objects, from their own schemas.
//!
//! A listed field is applied, changes no rendered object, or is refused where it is read. Any other gets its object named.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, list, text};
use crate::manifests::render::kustomize::kustomize_options::list_set;
use crate::rules::Ruleset;

/// Pointers to maps or to lists of maps, each with their fields.
type Schema = &'static [(&'static str, &'static str)];

/// `upgrade.preserveValues` is left out: it adds values that only the cluster has.
const HELM_RELEASE: Schema = &[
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

const KUSTOMIZATION: Schema = &[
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

const APPLICATION: Schema = &[
    (
        "",
        "destination ignoreDifferences info project revisionHistoryLimit source sourceHydrator sources \
         syncPolicy",
    ),
    ("/sourceHydrator", "drySource hydrateTo syncSource"),
];

/// `plugin`, `kustomize.kubeVersion` and `kustomize.apiVersions` are left out.
const SOURCE: Schema = &[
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

const APPLICATION_SET: Schema = &[
    (
        "",
        "applyNestedSelectors generators goTemplate goTemplateOptions ignoreApplicationDifferences \
         preservedFields strategy syncPolicy template templatePatch",
    ),
    ("/template", "metadata spec"),
];

/// The generators that ask a server give placeholders, whatever their fields are.
const GENERATOR: Schema = &[
    ("", "clusterDecisionResource clusters git list matrix merge plugin pullRequest scmProvider selector"),
    ("/git", "directories files pathParamPrefix repoURL requeueAfterSeconds revision template values"),
    ("/git/directories", "exclude path"),
    ("/git/files", "exclude path"),
    ("/list", "elements elementsYaml template"),
    ("/matrix", "generators template"),
    ("/merge", "generators mergeKeys template"),
    ("/selector", "matchExpressions matchLabels"),
];

/// Lists the paths to the sources of an Application. The hydrator replaces `sources`, which replaces `source`.
pub(crate) fn list_source_paths(application: &Value) -> Vec<String> {
    match list(application, "/spec/sources").len() {
        _ if has_hydrator(application) => vec!["spec/sourceHydrator/drySource".to_owned()],
        0 => vec!["spec/source".to_owned()],
        count => (0..count).map(|index| format!("spec/sources/{index}")).collect(),
    }
}

pub(crate) fn has_hydrator(application: &Value) -> bool {
    application["spec"]["sourceHydrator"].is_object()
}

/// Returns true if the name of a plugin says that it only makes or fills in Secrets.
pub(crate) fn is_secret_plugin(name: &str) -> bool {
    ["secret", "sops", "vault", "avp"].iter().any(|word| name.to_ascii_lowercase().contains(word))
}

/// Lists the fields of an object that are set and are not applied, such as `spec.upgrade.preserveValues`.
pub(crate) fn list_unapplied(object: &Value) -> Vec<String> {
    let name = ObjectRef::of(object);
    let mut fields = Vec::new();
    match (name.group(), name.kind.as_str()) {
        ("helm.toolkit.fluxcd.io", "HelmRelease") => add_unknown(&mut fields, object, "spec", HELM_RELEASE),
        ("kustomize.toolkit.fluxcd.io", "Kustomization") => add_unknown(&mut fields, object, "spec", KUSTOMIZATION),
        ("argoproj.io", "Application") => add_of_application(&mut fields, object),
        ("argoproj.io", "ApplicationSet") => {
            add_unknown(&mut fields, object, "spec", APPLICATION_SET);
            add_of_application(&mut fields, &object["spec"]["template"]);
            add_of_generators(&mut fields, &object["spec"]);
        }
        _ => {}
    }
    fields.sort();
    fields.dedup();
    fields
}

fn add_of_application(fields: &mut Vec<String>, application: &Value) {
    add_unknown(fields, application, "spec", APPLICATION);
    for path in list_source_paths(application) {
        add_unknown(fields, application, &path, SOURCE);
        if is_secret_plugin(text(application, &format!("/{path}/plugin/name"))) {
            fields.retain(|field| *field != format!("{path}/plugin").replace('/', "."));
        }
    }
}

fn add_of_generators(fields: &mut Vec<String>, parent: &Value) {
    add_unknown(fields, parent, "generators", GENERATOR);
    for generator in list(parent, "/generators").iter().filter_map(Value::as_object).flat_map(|kinds| kinds.values()) {
        add_of_application(fields, &generator["template"]);
        add_of_generators(fields, generator);
    }
}

fn add_unknown(fields: &mut Vec<String>, object: &Value, path: &str, schema: Schema) {
    let Some(top) = object.pointer(&format!("/{path}")) else { return };
    for (pointer, known) in schema {
        let mut maps: Vec<&Value> = as_list(top).iter().collect();
        for key in pointer.split('/').skip(1) {
            maps = maps.into_iter().flat_map(|map| as_list(&map[key])).collect();
        }
        for key in maps.into_iter().flat_map(list_set) {
            if !known.split(' ').any(|field| field == key) {
                fields.push(format!("{path}{pointer}/{key}").replace('/', "."));
            }
        }
    }
}

fn as_list(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Returns the ruleset that has to be named before the releases of an Application fail a run.
pub(crate) fn ruleset_of_application(application: &Value) -> Option<Ruleset> {
    if has_hydrator(application) { Some(Ruleset::V0_4) } else { None }
}
