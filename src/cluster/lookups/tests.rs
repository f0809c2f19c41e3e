//! Tests look-ups against a mock API server.

use super::*;
use hyper::{Request, Response, StatusCode};
use kube::client::Body;
use serde_json::json;
use std::sync::atomic::AtomicUsize;

/// Builds look-ups on a mock API server. `respond` maps the path with query to a status and a body.
fn build_mock_lookups(respond: impl Fn(&str) -> (u16, Value) + Clone + Send + Sync + 'static) -> ClusterLookups {
    let service = tower::service_fn(move |request: Request<Body>| {
        let uri = request.uri();
        let path = uri.path_and_query().map_or("", |path| path.as_str());
        let (code, body) = respond(path);
        let response = Response::builder().status(StatusCode::from_u16(code).unwrap());
        std::future::ready(response.body(Body::from(body.to_string().into_bytes())))
    });
    ClusterLookups::new(Client::new(service, "default"))
}

/// Builds look-ups whose every response is an empty metadata list, with `items: null` as from a real API server.
fn build_lookups_with_empty_lists() -> ClusterLookups {
    build_mock_lookups(|_| (200, json!({"kind": "PartialObjectMetadataList", "metadata": {}, "items": null})))
}

fn status(code: u16) -> (u16, Value) {
    (code, json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "message": "no"}))
}

fn config_map(name: &str) -> Lookup {
    Lookup::Object(ObjectRef::new("v1", "ConfigMap", "shop", name))
}

#[tokio::test]
async fn only_a_404_means_absent() {
    let lookups = build_mock_lookups(|path| match path {
        "/api/v1/namespaces/shop/configmaps/there" => (200, json!({"kind": "ConfigMap", "apiVersion": "v1"})),
        "/api/v1/namespaces/shop/configmaps/forbidden" => status(403),
        "/api/v1/namespaces/shop/configmaps/broken" => status(500),
        _ => status(404),
    });
    assert!(lookups.look(config_map("there")).await.found().is_some());
    assert_eq!(lookups.look(config_map("gone")).await, Seen::Absent);
    assert!(matches!(lookups.look(config_map("forbidden")).await, Seen::Unknown(needs) if needs.contains("rbac")));
    assert!(matches!(lookups.look(config_map("broken")).await, Seen::Unknown(needs) if needs.contains("500")));
}

#[tokio::test]
async fn only_an_error_that_may_pass_is_a_failure() {
    for (code, may_pass) in
        [(400, false), (401, false), (403, false), (410, true), (429, true), (500, true), (504, true)]
    {
        let lookups = build_mock_lookups(move |_| status(code));
        for lookup in [config_map("a"), Lookup::All(&Kind::LIMIT_RANGE, "shop".to_owned())] {
            assert_eq!(lookups.try_look(lookup, "").await.is_err(), may_pass, "{code}");
        }
    }
}

#[tokio::test]
async fn sends_no_request_for_an_invalid_name_or_label() {
    let lookups = build_mock_lookups(|path| panic!("asked for {path}"));
    for name in ["../secrets/x", "..", "a?watch=1", "", "A"] {
        assert!(matches!(lookups.look(config_map(name)).await, Seen::Unknown(_)), "{name}");
    }
    let labels = vec![("app".to_owned(), "a,b!=c&x".to_owned())];
    assert!(matches!(lookups.look(Lookup::Pods("shop".to_owned(), labels)).await, Seen::Unknown(_)));
}

#[tokio::test]
async fn narrows_a_list_by_labels_unless_they_are_invalid() {
    for (value, is_narrowed) in [("cart", true), ("a,b", false)] {
        let lookups = build_mock_lookups(move |path| {
            assert_eq!(path.contains("labelSelector"), is_narrowed, "{path}");
            (200, json!({"metadata": {}, "items": []}))
        });
        let pods = Lookup::All(&Kind::PODS_OF_NAMESPACE, "shop".to_owned());
        let labels = [("app".to_owned(), value.to_owned())];
        assert_eq!(lookups.try_list_with_labels(pods, &labels).await, Ok(Seen::Absent));
    }
}

#[tokio::test]
async fn lists_any_kind_of_the_table_page_by_page_and_names_the_items() {
    for kind in Kind::all() {
        let root = if kind.group().is_empty() { "api" } else { "apis" };
        let first = format!("/{root}/{}/namespaces/shop/{}?&limit=500", kind.api_version, kind.plural);
        let second = format!("{first}&continue=a%2Bb");
        let lookups = build_mock_lookups(move |path| match path {
            path if path == first => {
                (200, json!({"metadata": {"continue": "a+b"}, "items": [{"metadata": {"name": "redis-0"}}]}))
            }
            path if path == second => (200, json!({"metadata": {}, "items": [{"metadata": {"name": "redis-1"}}]})),
            _ => status(500),
        });
        let found = lookups.look(Lookup::All(kind, "shop".to_owned())).await.found().unwrap();
        let names: Vec<ObjectRef> = found.iter().map(|object| ObjectRef::of(object)).collect();
        let expected = ["redis-0", "redis-1"].map(|name| ObjectRef::new(kind.api_version, kind.name, "", name));
        assert_eq!(names, expected);
    }
}

#[tokio::test]
async fn keeps_only_redis_workloads_that_contain_the_name() {
    let item = |name: &str, image: &str, map: &str| json!({"metadata": {"name": name, "managedFields": [{}]}, "spec": {"image": image, "map": map}});
    let lookups = build_mock_lookups(move |_| {
        let items = [item("a", "redis", "conf"), item("b", "nginx", "conf"), item("c", "redis", "other")];
        (200, json!({"metadata": {}, "items": items}))
    });
    let sets = || Lookup::All(Kind::named("statefulset").unwrap(), "shop".to_owned());
    let names = |found: SeenObjects| -> Vec<String> {
        found.found().unwrap().iter().map(|set| ObjectRef::of(set).name).collect()
    };
    assert_eq!(names(lookups.look(sets()).await), ["a", "c"]);
    let naming = lookups.try_look(sets(), "conf").await.unwrap();
    assert!(naming.clone().found().unwrap()[0]["metadata"]["managedFields"].is_null());
    assert_eq!(names(naming), ["a"]);
}

#[tokio::test]
async fn shrinks_pages_for_large_workloads_and_rejects_oversized_lists() {
    let set = |bytes: usize| json!({"metadata": {"name": "redis"}, "spec": "x".repeat(bytes)});
    let answer = move |bytes: usize| {
        build_mock_lookups(move |path| {
            let limit: usize = path.split("limit=").nth(1).unwrap().split('&').next().unwrap().parse().unwrap();
            let metadata = if limit == 1 { json!({"continue": "more"}) } else { json!({}) };
            (200, json!({"metadata": metadata, "items": vec![set(bytes); limit.min(5_000_000 / bytes + 1)]}))
        })
    };
    let sets = || Lookup::All(Kind::named("statefulset").unwrap(), "shop".to_owned());
    assert_eq!(answer(100_000).look(sets()).await.found().unwrap().len(), 5);
    assert!(matches!(answer(1_000_000).look(sets()).await, Seen::Unknown(needs) if needs.ends_with("too large")));
    assert!(matches!(answer(5_000_000).look(sets()).await, Seen::Unknown(needs) if needs.ends_with("too large")));
}

#[tokio::test]
async fn reads_only_the_first_page_of_pods_by_label() {
    let lookups = build_mock_lookups(|path| match path {
        "/api/v1/namespaces/shop/pods?&labelSelector=app%3Dredis&limit=100" => {
            (200, json!({"metadata": {"continue": "more"}, "items": [{"metadata": {"name": "r-0"}}]}))
        }
        _ => status(500),
    });
    let labels = vec![("app".to_owned(), "redis".to_owned())];
    let found = lookups.look(Lookup::Pods("shop".to_owned(), labels)).await.found().unwrap();
    let names: Vec<String> = found.iter().map(|pod| ObjectRef::of(pod).to_string()).collect();
    assert_eq!(names, ["Pod r-0"]);
    let none = build_lookups_with_empty_lists().look(Lookup::Pods("shop".to_owned(), Vec::new())).await;
    assert_eq!(none, Seen::Absent);
}

#[tokio::test]
async fn a_pod_is_found_by_its_name() {
    let lookups = build_mock_lookups(|path| match path {
        "/api/v1/namespaces/shop/pods/r-0" => {
            let metadata = json!({"name": "r-0", "namespace": "shop"});
            (200, json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata", "metadata": metadata}))
        }
        _ => status(404),
    });
    let pod = |name| ObjectRef::new("v1", "Pod", "shop", name);
    let found = lookups.look(Lookup::Object(pod("r-0"))).await.found().unwrap();
    assert_eq!(ObjectRef::of(&found[0]), pod("r-0"), "metadata is called what it is of");
    assert_eq!(lookups.look(Lookup::Object(pod("r-1"))).await, Seen::Absent);
}

#[tokio::test]
async fn a_forbidden_list_is_unknown() {
    let lookups = build_mock_lookups(|path| match path {
        "/apis/apps/v1/namespaces/shop/daemonsets?&limit=500" => status(403),
        _ => (200, json!({"items": []})),
    });
    for kind in Kind::with_template() {
        let seen = lookups.look(Lookup::All(kind, "shop".to_owned())).await;
        match seen {
            Seen::Unknown(needs) => assert!(needs.contains("daemonsets in shop"), "{needs}"),
            seen => assert_eq!((kind.name != "DaemonSet", seen), (true, Seen::Absent)),
        }
    }
}

#[tokio::test]
async fn callers_during_a_request_share_the_next_request() {
    let singleflight = Singleflight::default();
    let fetched = AtomicUsize::new(0);
    let (open, gate) = tokio::sync::watch::channel(false);
    let reference =
        LookupRequest { lookup: config_map("redis"), name_filter: String::new(), label_selector: String::new() };
    let ask = || {
        singleflight.fetch_or_reuse_result_fetched_since_this_call(&reference, || async {
            let number = fetched.fetch_add(1, Ordering::SeqCst);
            let mut gate = gate.clone();
            let _ = gate.wait_for(|open| *open).await;
            Ok(Seen::Unknown(number.to_string()))
        })
    };
    let opened = async { open.send(true).unwrap() };
    let (first, second, third, ()) = tokio::join!(ask(), ask(), ask(), opened);
    assert_eq!(first, Ok(Seen::Unknown("0".to_owned())));
    assert_eq!((second, third), (Ok(Seen::Unknown("1".to_owned())), Ok(Seen::Unknown("1".to_owned()))));
    assert!(singleflight.lock_pending_requests().is_empty());
}

#[tokio::test]
async fn never_lists_across_all_namespaces() {
    let lookups = build_mock_lookups(|path| panic!("asked for {path}"));
    for kind in Kind::all().iter().filter(|kind| kind.namespaced) {
        let seen = lookups.look(Lookup::All(kind, String::new())).await;
        assert!(matches!(seen, Seen::Unknown(_)), "{kind:?}");
    }
}

#[tokio::test]
async fn only_kinds_of_the_table_are_looked_up() {
    let lookups = build_mock_lookups(|path| panic!("asked for {path}"));
    for (version, kind) in [("v1", "Secret"), ("v1", "Event"), ("apps/v1", "Pod"), ("batch/v1", "Job")] {
        let seen = lookups.look(Lookup::Object(ObjectRef::new(version, kind, "shop", "redis"))).await;
        assert!(matches!(seen, Seen::Unknown(_)), "{kind}");
    }
}

#[tokio::test]
async fn does_not_parse_an_object_with_too_many_values() {
    let lookups = build_mock_lookups(|_| (200, json!({"data": vec![0; 100_000]})));
    let seen = lookups.look(config_map("a")).await;
    assert!(matches!(seen, Seen::Unknown(needs) if needs.contains("too large")));
}
