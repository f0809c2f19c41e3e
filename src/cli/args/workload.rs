//! The arguments that name one workload, in a cluster or in files, alike for every command that speaks of one.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use futures_util::future::join_all;
use serde_json::Value;

use super::cluster::{Cluster, ClusterArgs, block_on};
use crate::cli::failure::Failure;
use crate::cluster::ReadError;
use crate::kubernetes::{Inventory, Kind, Lookup, LookupRounds, ObjectRef, Seen, Snapshot};
use crate::manifests::{Document, Manifests};
use crate::operators;
use crate::patch::plan;
use crate::workload::{Reading, Workload};

/// Which workload is meant.
#[derive(Debug, Args)]
pub(crate) struct WorkloadArgs {
    /// The workload, such as `sts/redis-node`, or `-` for all on standard input.
    #[arg(value_name = "KIND/NAME")]
    target: String,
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
}

/// A workload as it is named on the command line: `sts/redis-node`.
pub(crate) struct WorkloadName {
    kind: &'static Kind,
    name: String,
}

impl WorkloadArgs {
    /// The Redis workloads that are meant; says on standard error where there are none.
    pub(crate) fn read(&self) -> Result<Vec<GivenWorkload>, Failure> {
        let mut paths = self.file.clone();
        let name = if self.target == "-" { None } else { Some(WorkloadName::parse(&self.target)?) };
        if name.is_none() {
            paths.push(PathBuf::from("-"));
        }
        let found = match &name {
            Some(name) if paths.is_empty() => block_on(self.read_cluster(name))?.into_iter().collect(),
            _ => self.read_files(&paths, name.as_ref()),
        };
        if found.is_empty() {
            let named = if name.is_some() { " of that name" } else { "" };
            let _ = writeln!(io::stderr().lock(), "plimsoll: there is no Redis workload{named}");
        }
        Ok(found)
    }

    fn read_files(&self, paths: &[PathBuf], name: Option<&WorkloadName>) -> Vec<GivenWorkload> {
        let objects = GivenObjects::read(paths);
        let mut found = Vec::new();
        for object in &objects.0 {
            if !self.is_meant(name, &ObjectRef::of(object)) {
                continue;
            }
            if let Some(workload) = read_resource(object, &objects).or_else(|| Workload::read(object, &objects)) {
                found.push(GivenWorkload { object: Arc::clone(object), workload });
            }
        }
        found
    }

    fn is_meant(&self, name: Option<&WorkloadName>, object: &ObjectRef) -> bool {
        name.is_none_or(|name| name.matches(object))
            && self.namespace.as_ref().is_none_or(|namespace| *namespace == object.namespace)
    }

    async fn read_cluster(&self, name: &WorkloadName) -> Result<Option<GivenWorkload>, Failure> {
        let cluster = self.cluster.connect().await?;
        let namespace = self.namespace.as_ref().unwrap_or(&cluster.namespace);
        let object = match cluster.reader.get(name.kind, namespace, &name.name).await {
            Ok(object) => plan::expand_plan_if_present(&Arc::new(object)),
            Err(ReadError::NotFound) => return Ok(None),
            Err(error) => {
                let object = ObjectRef::new(name.kind.api_version, name.kind.name, namespace, &name.name);
                return Err(Failure::Run(format!("{object}: {error}")));
            }
        };
        let workload = read_with_surroundings(&cluster, &object).await;
        Ok(workload.map(|workload| GivenWorkload { object, workload }))
    }
}

/// Reads the servers of an operator's resource, under the resource's name; `None` for any other object.
fn read_resource(object: &Value, inventory: &dyn Inventory) -> Option<Workload> {
    let expansion = operators::expand(object, inventory)?;
    let component = expansion.components.first()?;
    let mut workload = component.read(inventory.into())?;
    workload.references.extend(expansion.references.iter().cloned());
    component.present(&mut workload);
    Some(workload)
}

/// Reads an object of a cluster with all that it names.
async fn read_with_surroundings(cluster: &Cluster, object: &Value) -> Option<Workload> {
    let (mut seen, mut rounds) = (Snapshot::new(), LookupRounds::default());
    loop {
        let reading = match read_resource(object, &seen) {
            Some(workload) => Reading::Workload(Arc::new(workload)),
            None => Reading::of_object(object, &seen),
        };
        let missing = rounds.begin(reading.references().to_vec(), &seen);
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
    pub(crate) fn parse(text: &str) -> Result<Self, Failure> {
        let parts = text.split_once('/').and_then(|(kind, name)| Some((Kind::named(kind)?, name)));
        let Some((kind, name)) = parts else {
            let what = "does not name a workload; write sts/NAME, deploy/NAME, ds/NAME or pod/NAME";
            return Err(Failure::Usage(format!("`{text}` {what}")));
        };
        Ok(Self { kind, name: name.to_owned() })
    }

    pub(crate) fn matches(&self, object: &ObjectRef) -> bool {
        Kind::of(object) == Some(self.kind) && self.name == object.name
    }
}

/// The objects that were given; whatever else there is can't be seen.
struct GivenObjects(Vec<Arc<Value>>);

impl GivenObjects {
    /// Reads them, and says on standard error what could not be read.
    fn read(paths: &[PathBuf]) -> Self {
        let mut manifests = Manifests::read(paths);
        for diagnostic in manifests.take_notes().iter().chain(&manifests.diagnostics) {
            let _ = writeln!(io::stderr().lock(), "plimsoll: {diagnostic}");
        }
        Self(
            manifests
                .documents
                .into_iter()
                .map(Document::into_value)
                .map(|object| plan::expand_plan_if_present(&object))
                .collect(),
        )
    }
}

impl Inventory for GivenObjects {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        let found = match lookup {
            Lookup::Object(name) => self.0.iter().find(|object| ObjectRef::of(object) == *name),
            _ => None,
        };
        match found {
            Some(found) => Seen::Found(std::slice::from_ref(found)),
            None => Seen::Unknown("the objects around it".to_owned()),
        }
    }
}
