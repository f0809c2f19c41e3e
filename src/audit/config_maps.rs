//! Reads only the ConfigMaps that Redis workloads refer to, since a cluster may have very many large ConfigMaps.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::choice::take_out_unread;
use crate::cluster::{ClusterReader, ListScope, ReadError, item_of_list, name_of_item};
use crate::kubernetes::{Kind, ObjectRef, json};

/// The maximum number of ConfigMaps that are fetched one by one. For more, a single list request is faster.
const MAX_SINGLE: usize = 64;
/// The maximum number of concurrent requests for single ConfigMaps.
const AT_ONCE: usize = 8;

/// Fetches the ConfigMaps in `names` that exist. Also returns an error if a failed request may have left some out.
pub(super) async fn read_config_maps(
    reader: &ClusterReader,
    kind: &Kind,
    scope: &ListScope,
    names: &BTreeSet<ObjectRef>,
) -> (Vec<Arc<Value>>, Option<ReadError>) {
    if names.len() > MAX_SINGLE {
        return match reader.list(kind, scope, |item_json| keep_named(kind, item_json, names)).await {
            Ok(config_maps) => (config_maps, None),
            Err(error) => (Vec::new(), Some(error)),
        };
    }
    let requests = names.iter().map(|name| reader.get(kind, &name.namespace, &name.name));
    let answers: Vec<Result<Value, ReadError>> = stream::iter(requests).buffer_unordered(AT_ONCE).collect().await;
    let (mut config_maps, mut failure) = (Vec::new(), None);
    for answer in answers {
        match answer {
            Ok(object) => config_maps.push(without_unread(object)),
            Err(ReadError::NotFound) => {}
            Err(error) => failure = Some(error),
        }
    }
    (config_maps, failure)
}

fn keep_named(kind: &Kind, item_json: &str, names: &BTreeSet<ObjectRef>) -> Option<Arc<Value>> {
    name_of_item(kind, item_json).filter(|name| names.contains(name))?;
    item_of_list(kind, item_json).map(without_unread)
}

fn without_unread(mut object: Value) -> Arc<Value> {
    take_out_unread(&mut object);
    Arc::new(json::compact(object))
}
