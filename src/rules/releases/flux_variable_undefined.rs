//! The rule that reports a `${NAME}` which Flux replaces with an empty string, because the variable is undefined.

use serde_json::Value;

use crate::kubernetes::{Lookup, Place, Pointer};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;
use crate::workload::{ChartRelease, HELM_VALUES, UndefinedVariable};

rule! {
    /// Flux has no value for a variable
    ///
    /// ## What it checks
    /// The rule reports a `${NAME}` that a Flux Kustomization substitutes but does not define. It looks in the
    /// workload, its ConfigMaps and its Helm values, and only if all of the Kustomization's sources of variables are
    /// among the files. If a parent Kustomization adds sources, check the whole repository.
    ///
    /// ## Why it matters
    /// Flux also replaces the variables that are meant for the container's shell. `--requirepass "${PASSWORD}"` becomes
    /// `--requirepass ""`, and the server is open. With strict substitution, Flux applies nothing of the folder instead.
    ///
    /// ## Fails
    /// ```yaml
    /// # apps/cache starts Redis with --maxmemory ${MAXMEMORY}.
    /// apiVersion: kustomize.toolkit.fluxcd.io/v1
    /// kind: Kustomization
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   path: ./apps/cache
    ///   sourceRef: {kind: GitRepository, name: flux-system}
    ///   postBuild:
    ///     substitute: {CLUSTER: prod}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # apps/cache starts Redis with --maxmemory ${MAXMEMORY}.
    /// apiVersion: kustomize.toolkit.fluxcd.io/v1
    /// kind: Kustomization
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   path: ./apps/cache
    ///   sourceRef: {kind: GitRepository, name: flux-system}
    ///   postBuild:
    ///     substitute: {CLUSTER: prod, MAXMEMORY: 192mb}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual. Only you know whether the variable is for Flux or for the shell.
    ///
    /// ## Sources
    /// fluxcd/pkg, `kustomize/kustomize_varsub.go`.
    pub(crate) struct FluxVariableUndefined = RuleInfo {
        id: "flux-variable-undefined",
        group: "releases",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES,
    }
}

const RISK: &str = "a password that was empty then takes effect";

impl SceneRule for FluxVariableUndefined {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let mut names = Vec::new();
        let mut first_place = None;
        for variable in scene.rendering_facts().iter().flat_map(|facts| &facts.undefined_variables) {
            let name = format!("`${{{}}}`", variable.name);
            if let Some(place) = locate_first_variable_use(scene, variable)
                && !names.contains(&name)
            {
                names.push(name);
                first_place.get_or_insert(place);
            }
        }
        let Some(place) = first_place else { return };
        let message = format!(
            "Flux has no value for {}: it writes an empty text there, even for a password, or refuses to apply \
             the folder",
            names.join(", ")
        );
        let fix =
            Fix::display("write `$${NAME}` for a variable of the container, and define any other under postBuild");
        findings.push(Self::finding(workload, "variables", place, message).with_fix(fix).with_risk_of_advice(RISK));
    }
}

/// Returns the first place that uses a Flux variable: in the workload, in its ConfigMaps, or in the Helm values of a
/// chart that installs only Redis servers.
fn locate_first_variable_use(scene: &Scene, variable: &UndefinedVariable) -> Option<Place> {
    let workload = scene.workload();
    let mut objects = vec![(&workload.object, scene.object())];
    for reference in &workload.references {
        if let Lookup::Object(name) = reference
            && name.kind == "ConfigMap"
        {
            objects.extend(scene.inventory().object(name).found().map(|object| (name, object)));
        }
    }
    let is_in_release = variable.object.is_none();
    if is_in_release
        && let Some(release) = &scene.rendering_facts()?.values
        && release
            .recognise_chart(scene.object(), &workload.servers().next()?.name)
            .is_some_and(ChartRelease::is_redis_chart_rather_than_application_chart)
    {
        let keys = release.prefix.split_terminator('.');
        let at = keys.clone().fold(Pointer::root().key(HELM_VALUES), |at, key| at.key(key));
        let chart_values = keys.fold(&release.values, |values, key| &values[key]);
        return find_pointer_to_variable_use(chart_values, &at, &variable.name).map(|at| workload.place(at));
    }
    objects.retain(|(name, _)| is_in_release || variable.is_referenced_in_object(name));
    objects.into_iter().find_map(|(name, object)| {
        let at = find_pointer_to_variable_use(object, &Pointer::root(), &variable.name)?;
        Some(Place { object: name.clone(), at, line: None, column: None })
    })
}

fn find_pointer_to_variable_use(value: &Value, pointer: &Pointer, variable_name: &str) -> Option<Pointer> {
    match value {
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| find_pointer_to_variable_use(item, &pointer.key(index), variable_name)),
        Value::Object(fields) => {
            fields.iter().find_map(|(key, field)| find_pointer_to_variable_use(field, &pointer.key(key), variable_name))
        }
        Value::String(text) => {
            let mut names = text
                .split("${")
                .skip(1)
                .filter_map(|rest| rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next());
            if names.any(|used| used == variable_name) { Some(pointer.clone()) } else { None }
        }
        _ => None,
    }
}
