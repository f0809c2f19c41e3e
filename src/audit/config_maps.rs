//! The ConfigMaps that Redis workloads name, and no others: a cluster may hold very many, and large ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::choice::take_out_unread;
use crate::cluster::{ClusterReader, ListScope, ReadError, item_of_list, name_of_item};
use crate::kubernetes::{Kind, ObjectRef, json};

/// Up to so many are asked for one by one; more come sooner out of a list of all.
const MAX_SINGLE: usize = 64;
/// How many of these are asked for at once.
const AT_ONCE: usize = 8;

/// Those of these names that there are, and why others may be missing.
pub(super) async fn read_config_maps(
    reader: &ClusterReader,
    kind: &Kind,
    scope: &ListScope,
    names: &BTreeSet<ObjectRef>,
) -> (Vec<Arc<Value>>, Option<ReadError>) {
    if names.len() > MAX_SINGLE {
        return match reader.list(kind, scope, |item| keep_named(kind, item, names)).await {
            Ok(found) => (found, None),
            Err(error) => (Vec::new(), Some(error)),
        };
    }
    let asked = names.iter().map(|name| reader.get(kind, &name.namespace, &name.name));
    let answers: Vec<Result<Value, ReadError>> = stream::iter(asked).buffer_unordered(AT_ONCE).collect().await;
    let (mut found, mut failure) = (Vec::new(), None);
    for answer in answers {
        match answer {
            Ok(object) => found.push(without_unread(object)),
            Err(ReadError::NotFound) => {}
            Err(error) => failure = Some(error),
        }
    }
    (found, failure)
}

fn keep_named(kind: &Kind, item: &str, names: &BTreeSet<ObjectRef>) -> Option<Arc<Value>> {
    name_of_item(kind, item).filter(|name| names.contains(name))?;
    item_of_list(kind, item).map(without_unread)
}

fn without_unread(mut object: Value) -> Arc<Value> {
    take_out_unread(&mut object);
    Arc::new(json::compact(object))
}
