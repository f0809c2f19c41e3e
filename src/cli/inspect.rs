//! `plimsoll inspect`: prints the model of each Redis workload in the manifests, with the origin of every value.

use std::process::ExitCode;

use clap::Args;

use super::args::diagnostics::print_diagnostics;
use super::args::project::{FileAccess, LoadedProject, ProjectArgs};
use super::failure::CliError;
use super::output::print_report;
use crate::check::into_model_with_detected_topology;
use crate::kubernetes::{Place, Pointer};
use crate::manifests::{
    ManifestSet, ManifestWorkload, locate_places_in_manifests, report_misplaced_cpu_and_memory_fields,
};
use crate::policy::Policies;
use crate::report::{Format, Model};
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene};
use crate::yaml::Diagnostic;

/// The exit code if no Kubernetes object could be read.
const EXIT_NO_OBJECTS: u8 = 3;

#[derive(Debug, Args)]
pub(crate) struct InspectCommand {
    #[command(flatten)]
    input: ProjectArgs,
    /// How models are printed.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
}

impl InspectCommand {
    /// Prints the model of each Redis workload.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let settings = self.input.load_settings()?;
        let input = self.input.resolve_input(&settings)?;
        let policies = Policies::profile("baseline").map_err(|error| CliError::Run(error.to_string()))?;
        let LoadedProject { project, policies, .. } = input.load(&settings, policies, FileAccess::Read)?;
        let models = build_models_with_origins(
            project.manifest_sets().flat_map(ManifestSet::redis_workloads).collect(),
            &policies,
        );
        print_report(self.output, models.as_slice())?;
        Ok(if project.count_objects() == 0 { ExitCode::from(EXIT_NO_OBJECTS) } else { ExitCode::SUCCESS })
    }
}

fn build_models_with_origins(workloads: Vec<ManifestWorkload>, policies: &Policies) -> Vec<Model> {
    let mut places = Vec::new();
    print_diagnostics(&report_misplaced_cpu_and_memory_fields(&workloads));
    print_diagnostics(&explain_resources_without_workloads(&workloads));
    for workload in workloads.into_iter().filter(ManifestWorkload::is_accepted_by_operator) {
        let mut workload_places = vec![Place::new(workload.name().clone(), Pointer::root())];
        workload_places.extend(Model::places(&workload.model_for_display()).into_iter().cloned());
        places.push((workload, workload_places));
    }
    let mut wanted: Vec<(&ManifestWorkload, &Place)> = Vec::new();
    for (workload, workload_places) in &places {
        wanted.extend(workload_places.iter().map(|place| (workload, place)));
    }
    let mut locations = locate_places_in_manifests(&wanted).into_iter();
    let context = Context::new(Door::Files, Lifecycle::Creating, Derivation::default());
    let mut models = Vec::with_capacity(places.len());
    for (workload, workload_places) in places {
        let mut located = workload_places.into_iter().map(|place| (place, locations.next().flatten()));
        let spot = located.next().and_then(|(_, location)| location);
        let origins = located.filter_map(|(place, location)| Some((place, location?))).collect();
        let endpoint =
            Scene::new(&context, &workload.workload, workload.object(), workload.inventory()).find_client_endpoint();
        let (component, purpose) = (workload.operator_generated_name(), workload.find_purpose(policies));
        let workload = *into_model_with_detected_topology(workload);
        models.push(Model { workload, spot, origins, component, endpoint, purpose });
    }
    models
}

/// Returns diagnostics that explain why an operator creates no workload for a custom resource, which then has no model.
fn explain_resources_without_workloads(workloads: &[ManifestWorkload]) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    for refused in workloads.iter().filter(|workload| !workload.is_accepted_by_operator()) {
        for note in refused.notes_on_ignored_resource_fields() {
            let message = format!("{}: {}", refused.name(), note.message);
            diagnostics.push(Diagnostic { message, ..Diagnostic::default() }.with_help(note.advice.clone()));
        }
    }
    diagnostics
}
