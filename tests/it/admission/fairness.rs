//! All tenants come through one API server. While the reviews of one namespace hang, those of another are answered at once.

use std::sync::Arc;

use bytes::Bytes;
use hyper::StatusCode;
use plimsoll::admission::Server;
use plimsoll::kubernetes::{Lookup, LookupFuture, Lookups, Seen};
use plimsoll::policy::Policies;
use serde_json::json;
use tokio::task::JoinSet;

use crate::support::client::{Client, post, read};
use crate::support::floods::{TENANT, honest, set_in};
use crate::support::serving::on_loopback;

/// Look-ups that are never answered for one namespace.
struct Hanging;

impl Lookups for Hanging {
    fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
        if lookup.namespace() == TENANT { Box::pin(std::future::pending()) } else { Box::pin(async { Seen::Absent }) }
    }
}

/// Sends reviews of the tenant until one is refused, and then an honest one.
async fn answers_beside(flood: Bytes) {
    let config = on_loopback(Policies::profile("baseline").unwrap(), Arc::new(Hanging));
    let handle = Server::start(config).unwrap();
    let mut api_server = Client::of(&handle).h2().await;
    let mut sent = JoinSet::new();
    for _ in 0..200 {
        sent.spawn(api_server.send_request(post("/validate?timeout=30s", flood.clone())));
    }
    assert_eq!(sent.join_next().await.unwrap().unwrap().unwrap().status(), StatusCode::SERVICE_UNAVAILABLE);
    let (status, _, answer) =
        read(api_server.send_request(post("/validate?timeout=15s", honest())).await.unwrap()).await;
    let answer = String::from_utf8_lossy(&answer);
    assert!(answer.contains("refuses port"), "{status}: {answer}");
}

#[tokio::test]
async fn busy_namespace_cannot_exhaust_the_review_slots() {
    answers_beside(set_in(TENANT, &json!({}))).await;
}

#[tokio::test]
async fn busy_namespace_cannot_exhaust_the_review_memory() {
    answers_beside(set_in(TENANT, &json!({"args": vec!["a"; 5_000]}))).await;
}
