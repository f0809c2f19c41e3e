//! Reads only the ConfigMaps that Redis workloads refer to, since a cluster may have very many large ConfigMaps.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::choice::remove_unused_fields;
use crate::cluster::{ClusterReader, ListScope, ReadError, item_of_list, name_of_item};
use crate::kubernetes::{Kind, ObjectRef, json};

/// The maximum number of ConfigMaps that are fetched one by one. For more, a single list request is faster.
const MAX_SINGLE_REQUESTS: usize = 64;
/// The maximum number of concurrent requests for single ConfigMaps.
const MAX_CONCURRENT_REQUESTS: usize = 8;

/// Fetches the ConfigMaps in `names` that exist. Also returns an error if a failed request may have left some out.
pub(super) async fn read_config_maps(
    reader: &ClusterReader,
    kind: &Kind,
    scope: &ListScope,
    names: &BTreeSet<ObjectRef>,
) -> (Vec<Arc<Value>>, Option<ReadError>) {
    if names.len() > MAX_SINGLE_REQUESTS {
        return match reader.list(kind, scope, |item_json| parse_item_if_in_names(kind, item_json, names)).await {
            Ok(config_maps) => (config_maps, None),
            Err(error) => (Vec::new(), Some(error)),
        };
    }
    let requests = names.iter().map(|name| reader.get(kind, &name.namespace, &name.name));
    let answers: Vec<Result<Value, ReadError>> =
        stream::iter(requests).buffer_unordered(MAX_CONCURRENT_REQUESTS).collect().await;
    let (mut config_maps, mut failure) = (Vec::new(), None);
    for answer in answers {
        match answer {
            Ok(object) => config_maps.push(strip_unused_fields_and_compact(object)),
            Err(ReadError::NotFound) => {}
            Err(error) => failure = Some(error),
        }
    }
    (config_maps, failure)
}

fn parse_item_if_in_names(kind: &Kind, item_json: &str, names: &BTreeSet<ObjectRef>) -> Option<Arc<Value>> {
    name_of_item(kind, item_json).filter(|name| names.contains(name))?;
    item_of_list(kind, item_json).map(strip_unused_fields_and_compact)
}

fn strip_unused_fields_and_compact(mut object: Value) -> Arc<Value> {
    remove_unused_fields(&mut object);
    Arc::new(json::compact(object))
}
