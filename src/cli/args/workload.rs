//! The arguments that select workloads in a cluster or in files: one by name, or all that have owned values.

use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use futures_util::future::join_all;
use serde_json::Value;

use super::cluster::{ClusterArgs, ConnectedCluster, block_on};
use crate::cli::failure::CliError;
use crate::cli::output::stderr;
use crate::cluster::{ListScope, ReadError, item_of_list};
use crate::engine::{LateStart, MeasuredServer, PendingAdoption, find_managing_owner_kind};
use crate::kubernetes::{Inventory, Kind, Lookup, LookupRounds, ObjectRef, Seen, Snapshot, find_controller_owner};
use crate::manifests::{ManifestDocument, Manifests};
use crate::operators;
use crate::patch::Key;
use crate::patch::plan;
use crate::report::MarkedWorkload;
use crate::rules::{Measurement, Ratio, is_recent};
use crate::workload::{Reading, Surroundings, Workload};

/// The number of workloads whose referenced objects are fetched concurrently.
const CONCURRENT_WORKLOADS: usize = 8;

/// Which workload is meant.
#[derive(Debug, Args)]
pub(crate) struct WorkloadArgs {
    /// The workload, such as `sts/redis-node`, or `-` for all on standard input.
    #[arg(value_name = "KIND/NAME", required_unless_present = "all_namespaces")]
    target: Option<String>,
    /// Take every workload that holds values which Plimsoll wrote, in all namespaces.
    #[arg(short = 'A', long, conflicts_with_all = ["target", "namespace"])]
    pub(crate) all_namespaces: bool,
    /// Read files instead of the cluster: the workload as it is stored, and the objects around it; `-` for standard input.
    #[arg(short, long, value_name = "PATH")]
    file: Vec<PathBuf>,
    /// The namespace of the workload; in a cluster that of the context, where none is named.
    #[arg(short, long, value_name = "NAMESPACE")]
    namespace: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// A workload, and the object that it was read from.
pub(crate) struct GivenWorkload {
    pub(crate) object: Arc<Value>,
    pub(crate) workload: Workload,
    /// The values in `object` that only an adoption holds so far.
    pub(crate) adopted: Vec<Key>,
    /// The containers of an adopted workload whose maxmemory is not in `object`.
    pub(crate) unbounded: Vec<String>,
    /// The containers whose adopted limit is not in `object`, because their measurement may no longer hold.
    pub(crate) unmeasured: Vec<String>,
    /// The place that has to get the maxmemory, if the Pods have one at their start only from the webhook.
    pub(crate) start_place: Option<&'static str>,
}

/// The workloads that the arguments select.
#[derive(Default)]
pub(crate) struct GivenWorkloads {
    pub(crate) workloads: Vec<GivenWorkload>,
    /// Under `-A`, the kinds or files that could not be read, each with the reason.
    unread: Vec<String>,
}

impl GivenWorkloads {
    /// Fails if the list may lack a workload. An uninstall relies on a complete list.
    pub(crate) fn fail_if_list_is_incomplete(&self) -> Result<(), CliError> {
        if self.unread.is_empty() {
            return Ok(());
        }
        Err(CliError::Run(format!("workloads may be missing from this list: {}", self.unread.join("; "))))
    }
}

/// A workload as it is named on the command line: `sts/redis-node`.
pub(crate) struct WorkloadName {
    kind: &'static Kind,
    name: String,
}

impl WorkloadArgs {
    /// Reads the selected Redis workloads, and prints a note to standard error if there are none.
    pub(crate) fn read_selected_workloads(&self) -> Result<GivenWorkloads, CliError> {
        if let Some(target) = &self.target {
            return Ok(GivenWorkloads { workloads: self.read_named_workloads(target)?, unread: Vec::new() });
        }
        let mut given = if self.file.is_empty() {
            block_on(list_marked_workloads_in_cluster(&self.cluster))?
        } else {
            read_marked_workloads_from_files(&self.file)
        };
        given.workloads.retain(|one| one.start_place.is_some() || is_workload_with_owned_values(&one.object));
        given.workloads.sort_by_cached_key(|GivenWorkload { workload, .. }| {
            (workload.object.namespace.clone(), workload.object.clone())
        });
        if given.workloads.is_empty() {
            given.fail_if_list_is_incomplete()?;
            let _ = writeln!(stderr(), "plimsoll: no workload holds values that Plimsoll wrote");
        }
        Ok(given)
    }

    fn read_named_workloads(&self, target: &str) -> Result<Vec<GivenWorkload>, CliError> {
        let mut paths = self.file.clone();
        let name = if target == "-" { None } else { Some(WorkloadName::parse(target)?) };
        if name.is_none() {
            paths.push(PathBuf::from("-"));
        }
        let workloads = match &name {
            Some(name) if paths.is_empty() => block_on(self.read_workload_from_cluster(name))?.into_iter().collect(),
            _ => self.read_workloads_from_files(&paths, name.as_ref()),
        };
        if workloads.is_empty() {
            let named = if name.is_some() { " of that name" } else { "" };
            let _ = writeln!(stderr(), "plimsoll: there is no Redis workload{named}");
        }
        Ok(workloads)
    }

    fn read_workloads_from_files(&self, paths: &[PathBuf], name: Option<&WorkloadName>) -> Vec<GivenWorkload> {
        let objects = ObjectsFromFiles::read(paths);
        let mut workloads = Vec::new();
        for object in &objects.all {
            if !self.matches_name_and_namespace(name, &ObjectRef::of(object)) {
                continue;
            }
            if let Some(workload) =
                read_workload_of_operator_resource(object, &objects).or_else(|| Workload::read(object, &objects))
            {
                workloads.push(GivenWorkload::from_file(object, workload, &objects));
            }
        }
        workloads
    }

    fn matches_name_and_namespace(&self, name: Option<&WorkloadName>, object: &ObjectRef) -> bool {
        name.is_none_or(|name| name.matches(object))
            && self.namespace.as_ref().is_none_or(|namespace| *namespace == object.namespace)
    }

    async fn read_workload_from_cluster(&self, name: &WorkloadName) -> Result<Option<GivenWorkload>, CliError> {
        let cluster = self.cluster.connect().await?;
        let namespace = self.namespace.as_ref().unwrap_or(&cluster.namespace);
        let object = match cluster.reader.get(name.kind, namespace, &name.name).await {
            Ok(object) => plan::expand_plan_if_present(&Arc::new(object)),
            Err(ReadError::NotFound) => return Ok(None),
            Err(error) => {
                let object = ObjectRef::new(name.kind.api_version, name.kind.name, namespace, &name.name);
                return Err(CliError::Run(format!("{object}: {error}")));
            }
        };
        let Some(workload) = read_workload_fetching_referenced_objects(&cluster, &object).await else {
            return Ok(None);
        };
        Ok(Some(GivenWorkload::from_cluster(&cluster, &object, workload).await))
    }
}

/// Lists the cluster's workloads that may depend on the webhook.
async fn list_marked_workloads_in_cluster(cluster: &ClusterArgs) -> Result<GivenWorkloads, CliError> {
    let cluster = cluster.connect().await?;
    let (mut given, mut objects) = (GivenWorkloads::default(), Vec::new());
    for kind in Kind::kinds_that_can_have_findings() {
        let keep = |item: &str| {
            let may_count = item.contains("plimsoll.dev/") || kind.is_redis_operator_custom_resource();
            let object = may_count.then(|| item_of_list(kind, item))??;
            Some(plan::expand_plan_if_present(&Arc::new(object))).filter(|object| may_depend_on_webhook(object))
        };
        match cluster.reader.list(kind, &ListScope::default(), keep).await {
            Ok(listed) => objects.extend(listed),
            Err(ReadError::NotFound) if kind.is_defined_by_crd() => {}
            Err(ReadError::Forbidden) if cluster.reader.is_custom_kind_missing_from_api_discovery(kind).await => {}
            Err(error @ (ReadError::Forbidden | ReadError::Refused { .. })) => {
                given.unread.push(format!("{}: {error}", kind.plural));
            }
            Err(error) => return Err(CliError::Run(format!("can't list {}: {error}", kind.plural))),
        }
    }
    for batch in objects.chunks(CONCURRENT_WORKLOADS) {
        let workloads =
            join_all(batch.iter().map(|object| read_workload_fetching_referenced_objects(&cluster, object))).await;
        for (object, workload) in batch.iter().zip(workloads) {
            let workload = workload.unwrap_or_else(|| placeholder_workload_without_containers(object));
            given.workloads.push(GivenWorkload::from_cluster(&cluster, object, workload).await);
        }
    }
    Ok(given)
}

/// Lists the workloads in these files that may depend on the webhook.
fn read_marked_workloads_from_files(paths: &[PathBuf]) -> GivenWorkloads {
    let objects = ObjectsFromFiles::read(paths);
    let mut given = GivenWorkloads::default();
    for object in objects.all.iter().filter(|object| may_depend_on_webhook(object)) {
        let workload =
            read_workload_of_operator_resource(object, &objects).or_else(|| Workload::read(object, &objects));
        let workload = workload.unwrap_or_else(|| placeholder_workload_without_containers(object));
        given.workloads.push(GivenWorkload::from_file(object, workload, &objects));
    }
    if !objects.are_complete {
        given.unread.push("not all files could be read".to_owned());
    }
    given
}

/// An operator's resource needs no mark for its Pods to get a start value.
fn may_depend_on_webhook(object: &Value) -> bool {
    let operator = operators::find_operator_of_resource(&ObjectRef::of(object));
    operator.is_some_and(|operator| operator.late_delivery().is_some()) || is_workload_with_owned_values(object)
}

/// Returns true for an adopted workload, or one whose mark has a value or can't be parsed. An object that another workload
/// controls is skipped, because controllers copy the mark to the objects that they create.
fn is_workload_with_owned_values(object: &Value) -> bool {
    let is_workload = |name: &ObjectRef| Kind::of(name).is_some_and(Kind::can_have_findings);
    if !is_workload(&ObjectRef::of(object)) || find_controller_owner(object).is_some_and(|owner| is_workload(&owner)) {
        return false;
    }
    let marked = MarkedWorkload::read(&placeholder_workload_without_containers(object), object);
    marked.is_unreadable || !marked.values.is_empty() || Measurement::read_if_adopted(object).is_some()
}

/// Returns a model without containers, for a marked object that only a policy's `images` identify as Redis.
fn placeholder_workload_without_containers(object: &Value) -> Workload {
    Workload { object: ObjectRef::of(object), ..Workload::of_address("") }
}

impl GivenWorkload {
    /// Files don't show the Pods, so only a recent measurement holds.
    fn from_file(object: &Arc<Value>, workload: Workload, inventory: &dyn Inventory) -> Self {
        let mut doubted = Vec::new();
        if let Some(measurement) = Measurement::read_if_adopted(object)
            && !is_recent(measurement.time, jiff::Timestamp::now())
        {
            for measured in MeasuredServer::list(&measurement, &workload, object) {
                doubted.push(measured.server.name.clone());
            }
        }
        Self::new(object, workload, &doubted, inventory)
    }

    async fn from_cluster(cluster: &ConnectedCluster, object: &Arc<Value>, workload: Workload) -> Self {
        let (mut doubted, mut seen) = (Vec::new(), Snapshot::new());
        let measurement = Measurement::read_if_adopted(object);
        if measurement.is_some() || operators::find_operator_of_resource(&ObjectRef::of(object)).is_some() {
            for lookup in &workload.references {
                seen.insert(lookup.clone(), cluster.reader.look(lookup).await);
            }
        }
        if let Some(measurement) = measurement {
            for measured in MeasuredServer::list(&measurement, &workload, object) {
                for lookup in measured.list_lookups() {
                    let answer = cluster.reader.look(&lookup).await;
                    seen.insert(lookup, answer);
                }
                let inventory: &dyn Inventory = &seen;
                if measured.find_doubt(Surroundings::from(inventory), Some(jiff::Timestamp::now())).is_some() {
                    doubted.push(measured.server.name.clone());
                }
            }
        }
        Self::new(object, workload, &doubted, &seen)
    }

    fn new(object: &Arc<Value>, workload: Workload, doubted: &[String], inventory: &dyn Inventory) -> Self {
        let is_adopted_child =
            find_managing_owner_kind(object).is_some() && Measurement::read_if_adopted(object).is_some();
        let start_place = LateStart::find_place_to_replace_start_value(object, inventory)
            .or(is_adopted_child.then_some("its operator's resource"));
        match PendingAdoption::read(&workload, object, Ratio::GUIDE, doubted) {
            Some(PendingAdoption { object: adopted_object, values, unbounded, unmeasured }) => {
                let object = if values.is_empty() { Arc::clone(object) } else { Arc::new(adopted_object) };
                Self { object, workload, adopted: values, unbounded, unmeasured, start_place }
            }
            None => Self {
                object: Arc::clone(object),
                workload,
                adopted: Vec::new(),
                unbounded: Vec::new(),
                unmeasured: Vec::new(),
                start_place,
            },
        }
    }
}

/// Builds the model of an operator's custom resource, under the resource's name; `None` for any other object.
fn read_workload_of_operator_resource(object: &Value, inventory: &dyn Inventory) -> Option<Workload> {
    let expansion = operators::expand_into_components(object, inventory)?;
    let component = expansion.components.first()?;
    let mut workload = component.read_workload_model(inventory.into())?;
    workload.references.extend(expansion.references.iter().cloned());
    component.rename_model_and_map_its_places_to_resource(&mut workload);
    Some(workload)
}

/// Builds the model of `object`, fetching the objects that it references from the cluster.
async fn read_workload_fetching_referenced_objects(cluster: &ConnectedCluster, object: &Value) -> Option<Workload> {
    let (mut seen, mut rounds) = (Snapshot::new(), LookupRounds::default());
    loop {
        let reading = match read_workload_of_operator_resource(object, &seen) {
            Some(workload) => Reading::Workload(Arc::new(workload)),
            None => Reading::of_object(object, &seen),
        };
        let missing = rounds.spend_round_and_return_unfetched_lookups(reading.references().to_vec(), &seen);
        if missing.is_empty() {
            return reading.workload().map(Arc::unwrap_or_clone);
        }
        let answers = join_all(missing.iter().map(|lookup| cluster.reader.look(lookup))).await;
        for (lookup, answer) in missing.into_iter().zip(answers) {
            seen.insert(lookup, answer);
        }
    }
}

impl WorkloadName {
    pub(crate) fn parse(text: &str) -> Result<Self, CliError> {
        let parts = text.split_once('/').and_then(|(kind, name)| Some((Kind::named(kind)?, name)));
        let Some((kind, name)) = parts else {
            let hint = "does not name a workload; write sts/NAME, deploy/NAME, ds/NAME or pod/NAME";
            return Err(CliError::Usage(format!("`{text}` {hint}")));
        };
        Ok(Self { kind, name: name.to_owned() })
    }

    pub(crate) fn matches(&self, object: &ObjectRef) -> bool {
        Kind::of(object) == Some(self.kind) && self.name == object.name
    }
}

/// An inventory of the objects in the given files. Every other look-up is unknown.
struct ObjectsFromFiles {
    all: Vec<Arc<Value>>,
    are_complete: bool,
}

impl ObjectsFromFiles {
    /// Reads the objects in `paths`, and prints to standard error what could not be read.
    fn read(paths: &[PathBuf]) -> Self {
        let mut manifests = Manifests::read_keeping_all_objects(paths);
        for diagnostic in manifests.take_non_failing_warnings().iter().chain(&manifests.diagnostics) {
            let _ = writeln!(stderr(), "plimsoll: {diagnostic}");
        }
        let are_complete = manifests.diagnostics.is_empty();
        let objects = manifests.documents.into_iter().map(ManifestDocument::into_object);
        Self { all: objects.map(|object| plan::expand_plan_if_present(&object)).collect(), are_complete }
    }
}

impl Inventory for ObjectsFromFiles {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        let found = match lookup {
            Lookup::Object(name) => self.all.iter().find(|object| ObjectRef::of(object) == *name),
            _ => None,
        };
        match found {
            Some(found) => Seen::Found(std::slice::from_ref(found)),
            None => Seen::Unknown("the objects around it".to_owned()),
        }
    }
}
