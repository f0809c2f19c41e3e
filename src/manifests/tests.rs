use std::fs;
use std::path::Path;

use serde_json::json;

use super::*;
use crate::kubernetes::{Kind, Lookup, ObjectRef, Place, Pointer, Seen};

const CONFIG_MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";

fn object_names(manifests: &Manifests) -> Vec<String> {
    manifests.documents.iter().map(|document| document.name.name.clone()).collect()
}

/// Parses `text` and returns all its errors, notes and messages about skipped documents.
fn parse_and_list_messages(file: &str, text: &str) -> Vec<String> {
    let Manifests { diagnostics, notes, object_notes, skipped, .. } = Manifests::parse(file, text);
    diagnostics
        .iter()
        .chain(&notes)
        .chain(object_notes.iter().map(|tied| &tied.note))
        .chain(&skipped)
        .map(ToString::to_string)
        .collect()
}

/// Asserts that parsing `text` gives one single-line message for each prefix in `expected`.
#[track_caller]
fn assert_messages(text: &str, expected: &[&str]) {
    let reported = parse_and_list_messages("a.yaml", text);
    assert_eq!(reported.len(), expected.len(), "{reported:#?}");
    for (reported, expected) in reported.iter().zip(expected) {
        assert!(reported.starts_with(expected), "{reported}");
        assert!(!reported.contains('\n'), "{reported}");
    }
}

#[test]
fn reads_documents_and_lists_of_all_shapes() {
    let text = format!(
        "# Source: chart\n---\n{CONFIG_MAP}---\n# nothing\n---\n---\napiVersion: v1\nkind: List\nitems:\n- {{apiVersion: v1, kind: ConfigMap, metadata: {{name: b}}}}\n- apiVersion: v1\n  kind: List\n  items: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c}}}}]\n...\n- {{apiVersion: v1, kind: ConfigMap, metadata: {{name: d}}}}\n--- {{apiVersion: v1, kind: PodList, items: [{{metadata: {{name: e}}}}]}}\n--- # values\nreplicas: 3\n"
    );
    let manifests = Manifests::parse("a.yaml", &text);
    assert_eq!(manifests.diagnostics, []);
    assert_eq!(object_names(&manifests), ["a", "b", "c", "d", "e"]);
    assert_eq!(manifests.object_count, 5);
    assert_eq!(manifests.documents[4].load_object()["kind"], "Pod");
    let lines: Vec<usize> = manifests.documents.iter().map(|document| document.line).collect();
    assert_eq!(lines, [3, 10, 10, 18, 19]);
}

#[test]
fn reads_concatenated_json_documents() {
    let config_map =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"x": "\u{1F600}\t"}});
    let manifests = Manifests::parse("a.json", &format!("{config_map}\n{config_map:#}"));
    assert_eq!(manifests.diagnostics, []);
    assert_eq!(object_names(&manifests), ["a", "a"]);
    assert_eq!(**manifests.documents[0].load_object(), config_map);
}

#[test]
fn parses_numbers_as_the_api_server_does() {
    let text = format!("{CONFIG_MAP}data: {{a: 0755, b: 1000.0, c: 1.5, d: 1e3, e: '007', f: 0o17}}\n");
    let manifests = Manifests::parse("a.yaml", &text);
    assert_eq!(
        manifests.documents[0].load_object()["data"],
        json!({"a": 493, "b": 1000, "c": 1.5, "d": 1000, "e": "007", "f": 15})
    );
    let manifests = Manifests::parse("a.json", r#"{"apiVersion": "v1", "kind": "X", "spec": 1000.0}"#);
    assert_eq!(manifests.documents[0].load_object()["spec"], json!(1000));
}

#[test]
fn explicit_keys_override_merged_keys() {
    let text = format!("{CONFIG_MAP}data: &data {{a: b, c: d}}\nbinaryData: {{<<: *data, c: e}}\n");
    let manifests = Manifests::parse("a.yaml", &text);
    assert_eq!(manifests.diagnostics, []);
    assert_eq!(manifests.documents[0].load_object()["binaryData"], json!({"a": "b", "c": "e"}));
}

#[test]
fn keeps_other_documents_if_one_is_invalid() {
    let text = format!("{CONFIG_MAP}---\napiVersion: v1\nkind: [\n---\n{CONFIG_MAP}");
    assert_messages(&text, &["a.yaml:"]);
    assert_eq!(object_names(&Manifests::parse("a.yaml", &text)), ["a", "a"]);
}

#[test]
fn diagnostics_give_location_and_cause() {
    assert_messages(&format!("{CONFIG_MAP}a: 1\na: 2\n"), &["a.yaml:5:1: a: key `a` is duplicated in this mapping"]);
    let json = |text: &str| parse_and_list_messages("a.json", text).remove(0);
    let twice = json("{\"apiVersion\": \"v1\", \"kind\": \"X\",\n \"kind\": \"Y\"}");
    assert!(
        twice.starts_with("a.json:2:2: kind: key `kind` is duplicated in this mapping; first on line 1"),
        "{twice}"
    );
    assert_eq!(json("{\"a\": 1,\n \"b\" 2}"), "a.json:2:6: not JSON: expected `:`");
    assert_messages("x: 1\nname: {{ .Values.name }}\n", &["a.yaml:2:7: a template, not a manifest"]);
    assert_messages("{{- if .Values.x }}\na: 1\n{{- end }}\n", &["a.yaml:1:1: a template"]);
    assert_messages("a: 1\n<<<<<<< HEAD\nb: 1\n=======\nb: 2\n>>>>>>> x\n", &["a.yaml:2:1: a merge conflict"]);
    assert_messages(
        "kind: ConfigMap\nmetadata: {name: a}\n",
        &["a.yaml:1:1: an object with `kind` and without `apiVersion`"],
    );
    assert_messages(
        "\n---\napiVersion: v1\nmetadata: {name: a}\n",
        &["a.yaml:3:1: an object with `apiVersion` and without `kind`"],
    );
    assert_messages(
        "apiVersion: v1\nitems:\n- {apiVersion: v1, kind: Pod}\n",
        &["a.yaml:1:1: a List without `kind`; the file may be cut off"],
    );
    assert_messages("a: 'x\n---\nb: 1\n", &["a.yaml:1:"]);
    let long = "k".repeat(100_000);
    let messages = parse_and_list_messages("a.yaml", &format!("{CONFIG_MAP}? {long}\n: 1\n? {long}\n: 2\n"));
    assert!(messages.len() == 1 && messages[0].len() < 600, "{messages:?}");
    assert_messages("a:\n\tb: 1\n", &["a.yaml:2:"]);
}

#[test]
fn reports_the_location_of_invalid_utf8() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.yaml");
    fs::write(&file, [CONFIG_MAP.as_bytes(), b"---\nx: \xFF\n---\n", CONFIG_MAP.as_bytes()].concat()).unwrap();
    let manifests = Manifests::read_keeping_all_objects(std::slice::from_ref(&file));
    assert_eq!(object_names(&manifests), ["a", "a"]);
    let note = manifests.object_notes[0].note.to_string();
    assert!(note.starts_with(&format!("{}:5:4: this character is not UTF-8", file.display())), "{note}");
}

#[test]
fn strips_a_trailing_tab_from_a_value() {
    let manifests = Manifests::parse("a.yaml", "apiVersion: v1\t\nkind: ConfigMap\nmetadata: {name: a}\n");
    assert_eq!(manifests.diagnostics, []);
    assert_eq!(manifests.documents[0].name, ObjectRef::new("v1", "ConfigMap", "", "a"));
}

#[test]
fn byte_order_marks_and_line_ends_of_windows_are_read() {
    let text = format!("\u{FEFF}{CONFIG_MAP}---\n{CONFIG_MAP}").replace('\n', "\r\n");
    let manifests = Manifests::parse("a.yaml", &text);
    assert_eq!((object_names(&manifests), manifests.diagnostics), (vec!["a".to_owned(), "a".to_owned()], vec![]));
}

#[test]
fn folders_are_walked_in_order_without_hidden_ones_and_loops() {
    let folder = tempfile::tempdir().unwrap();
    let write = |path: &str, name: &str| {
        let path = folder.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("apiVersion: v1\nkind: X\nmetadata: {{name: {name}}}\n")).unwrap();
    };
    write("b/c.yml", "c");
    write("a.yaml", "a");
    write("d.json", "d");
    write(".git/x.yaml", "hidden");
    write("b/.y.yaml", "hidden");
    write("README.md", "text");
    std::os::unix::fs::symlink(folder.path(), folder.path().join("b/loop")).unwrap();
    std::os::unix::fs::symlink("nowhere", folder.path().join("z.yaml")).unwrap();
    let manifests = Manifests::read_keeping_all_objects(&[
        folder.path().to_owned(),
        folder.path().join("a.yaml"),
        "absent.yaml".into(),
    ]);
    assert_eq!(object_names(&manifests), ["a", "c", "d"]);
    let reported: Vec<String> = manifests.diagnostics.iter().map(ToString::to_string).collect();
    let dangling = format!("{}: there is no such file or folder", folder.path().join("z.yaml").display());
    assert_eq!(reported, [dangling, "absent.yaml: there is no such file or folder".to_owned()]);
}

#[test]
fn accepts_many_documents_and_large_lists() {
    let documents = format!("---\n{CONFIG_MAP}").repeat(5000);
    assert_eq!(Manifests::parse("a.yaml", &documents).documents.len(), 5000);
    let item = "- apiVersion: v1\n  kind: Pod\n  metadata: {name: x, labels: {a: b, c: d}}\n  spec:\n    containers:\n    - {name: a, image: b, args: [c, d, e, f, g, h]}\n";
    // The list has more nodes than the YAML parser's default limit allows.
    let list = format!("apiVersion: v1\nkind: List\nitems:\n{}", item.repeat(12_000));
    assert_eq!(Manifests::parse("a.yaml", &list).documents.len(), 12_000);
}

#[test]
fn rejects_alias_bombs_and_deep_nesting() {
    let level = |level: u32| {
        let below = vec![format!("*a{}", level.saturating_sub(1)); 10].join(", ");
        format!("a{level}: &a{level} [{}]\n", if level == 0 { "x, x, x, x, x, x, x, x, x, x" } else { &below })
    };
    let text: String = (0..12).map(level).collect();
    assert_messages(&text, &["a.yaml:"]);
    // The aliases repeat one large string many times.
    let text = format!("{CONFIG_MAP}a: &a {}\nb: [{}]\n", "x".repeat(1 << 20), vec!["*a"; 3000].join(", "));
    assert_messages(&text, &["a.yaml:"]);
    for deep in ["[".repeat(10_000), "{a: ".repeat(10_000), "- ".repeat(10_000)] {
        assert_messages(&deep, &["a.yaml:"]);
        assert_eq!(parse_and_list_messages("a.json", &deep).len(), 1);
    }
}

/// Asserts the line and column in `text` of a JSON pointer, or of the position `inner` inside the string at that
/// pointer.
#[track_caller]
fn assert_location(
    text: &str,
    document: usize,
    pointer: &str,
    inner: Option<(u32, Option<u32>)>,
    expected: (usize, usize),
) {
    let manifests = Manifests::parse("a.yaml", text);
    assert_eq!(manifests.diagnostics, []);
    let document = &manifests.documents[document];
    let mut place = Place::new(document.name.clone(), Pointer::new(pointer));
    place.line = inner.map(|(line, _)| line);
    place.column = inner.and_then(|(_, column)| column);
    let located = locate_places(&[(document, &place)]);
    assert_eq!((located[0].span.start.line, located[0].span.start.column), expected, "{pointer}");
}

const PLACES: &str = "\
# first
---
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: ConfigMap
  metadata:
    name: a
  data:
    plain: one
    redis.conf: |-

      # a comment
      maxmemory 1gb

        indented
    folded: >
      one
      two
    \"quoted\": \"a\\nb\"
    empty: |
    last/one: |
      x
- {apiVersion: v1, kind: ConfigMap, metadata: {name: b},
   data: &data {k: v}}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: c}
  data: *data
  binaryData:
  - |
    in a list
    second
  - c: [a, b]
    d: e
";

#[test]
fn locates_places_at_the_line_and_column_an_editor_shows() {
    let assert_location =
        |document, pointer, inner, expected| assert_location(PLACES, document, pointer, inner, expected);
    assert_location(0, "", None, (6, 3));
    assert_location(0, "/kind", None, (7, 9));
    assert_location(0, "/metadata", None, (8, 3));
    assert_location(0, "/metadata/name", None, (9, 11));
    assert_location(0, "/data/redis.conf", None, (12, 5));
    assert_location(0, "/data/redis.conf", Some((1, None)), (13, 7));
    assert_location(0, "/data/redis.conf", Some((3, Some(11))), (15, 17));
    assert_location(0, "/data/redis.conf", Some((5, Some(3))), (17, 9));
    assert_location(0, "/data/folded", Some((1, None)), (18, 5));
    assert_location(0, "/data/quoted", Some((2, None)), (21, 15));
    assert_location(0, "/data/empty", Some((1, None)), (22, 5));
    assert_location(0, "/data/last~1one", Some((1, None)), (24, 7));
    assert_location(1, "/data/k", None, (26, 20));
    assert_location(2, "/binaryData/0", Some((2, Some(3))), (34, 7));
    assert_location(2, "/binaryData/1/d", None, (36, 8));
}

#[test]
fn locates_a_missing_field_at_its_parent() {
    assert_location(PLACES, 0, "/metadata/labels/app", None, (8, 3));
    assert_location(PLACES, 0, "/spec/x/y", None, (6, 3));
    assert_location(PLACES, 2, "/data/k", None, (30, 3));
    assert_location(PLACES, 0, "/data/redis.conf/deeper", Some((2, None)), (12, 5));
}

#[test]
fn locates_places_in_later_documents_and_deleted_files() {
    let text = format!("{CONFIG_MAP}---\n\n{CONFIG_MAP}");
    assert_location(&text, 1, "/metadata/name", None, (8, 18));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.yaml");
    fs::write(&file, &text).unwrap();
    let manifests = Manifests::read_keeping_all_objects(std::slice::from_ref(&file));
    fs::remove_file(&file).unwrap();
    let place = Place::new(manifests.documents[1].name.clone(), Pointer::new("/metadata/name"));
    let located = locate_places(&[(&manifests.documents[1], &place)]);
    assert_eq!((located[0].span.start.line, Path::new(located[0].file.as_ref())), (4, file.as_path()));
}

#[test]
fn rereads_unreferenced_objects_on_look_up() {
    let folder = tempfile::tempdir().unwrap();
    let workload = |name: &str, image: &str| {
        format!(
            "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {{name: {name}}}\nspec:\n  serviceName: peers\n  template:\n    spec:\n      containers:\n      - {{name: {name}, image: {image}}}\n"
        )
    };
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: peers}\nspec: {clusterIP: None}\n";
    for (file, text) in
        [("a.yaml", workload("redis", "redis:7")), ("b.yaml", workload("web", "nginx")), ("c.yaml", service.to_owned())]
    {
        fs::write(folder.path().join(file), text).unwrap();
    }
    let set = ManifestSet::read_paths(&[folder.path().to_owned()], Some("shop"));
    let workloads = set.redis_workloads();
    assert_eq!(workloads.len(), 1);
    let look = |kind, version, name| {
        let name = ObjectRef::new(version, kind, "shop", name);
        workloads[0].inventory().look(&Lookup::Object(name)).found().map(|found| (*found[0]).clone())
    };
    let service = look("Service", "v1", "peers").unwrap();
    assert_eq!((&service["spec"]["clusterIP"], &service["metadata"]["namespace"]), (&json!("None"), &json!("shop")));
    assert_eq!(look("Service", "v1", "others"), None);
    let all = Lookup::All(Kind::find("apps", "StatefulSet").unwrap(), "shop".to_owned());
    assert_eq!(workloads[0].inventory().look(&all).found().map(<[_]>::len), Some(2));
    // An object whose file was deleted after the set was read is absent.
    let set = ManifestSet::read_paths(&[folder.path().to_owned()], Some("shop"));
    fs::remove_file(folder.path().join("b.yaml")).unwrap();
    let workloads = set.redis_workloads();
    let web = Lookup::Object(ObjectRef::new("apps/v1", "StatefulSet", "shop", "web"));
    assert_eq!(workloads[0].inventory().look(&web), Seen::Absent);
}

#[test]
fn a_repeated_object_is_listed_once() {
    let folder = tempfile::tempdir().unwrap();
    let service =
        |port: usize| format!("---\napiVersion: v1\nkind: Service\nmetadata: {{name: a}}\nspec: {{port: {port}}}\n");
    fs::write(folder.path().join("all.yaml"), (0..=100).map(service).collect::<String>()).unwrap();
    for copy in 0..100 {
        fs::write(folder.path().join(format!("copy-{copy}.yaml")), service(7)).unwrap();
    }
    let set = ManifestSet::read_paths(&[folder.path().to_owned()], Some("shop"));
    let listed = set.look_up_list(&Kind::SERVICE, &Lookup::All(&Kind::SERVICE, "shop".to_owned())).found().unwrap();
    assert_eq!(listed.iter().map(|service| service["spec"]["port"].as_u64().unwrap()).collect::<Vec<_>>(), [100, 7]);
}

#[test]
fn keeps_objects_that_do_not_mention_redis_only_if_relevant() {
    let folder = tempfile::tempdir().unwrap();
    let mut text = String::new();
    for (name, image) in [("graph", "falkordb/falkordb"), ("web", "nginx")] {
        let template = format!("{{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{image: {image}}}]}}}}");
        let service = format!("metadata: {{name: {name}}}\nspec: {{selector: {{app: {name}}}, type: NodePort}}");
        let workload = format!("metadata: {{name: {name}}}\nspec: {{template: {template}}}");
        text += &["---\napiVersion: v1\nkind: Service\n", &service, "\n"].concat();
        text += &["---\napiVersion: apps/v1\nkind: Deployment\n", &workload, "\n"].concat();
    }
    fs::write(folder.path().join("all.yaml"), text).unwrap();
    let set = ManifestSet::read_paths(&[folder.path().to_owned()], Some("shop"));
    assert_eq!(set.redis_candidate_documents().map(|document| &*document.name.name).collect::<Vec<_>>(), ["graph"]);
    let listed = set.look_up_list(&Kind::SERVICE, &Lookup::All(&Kind::SERVICE, "shop".to_owned())).found().unwrap();
    assert_eq!(listed.len(), 1);
    assert_eq!(listed[0]["spec"], serde_json::json!({"selector": {"app": "graph"}, "type": "NodePort"}));
    assert_eq!(set.documents_of_kind("Service").filter(|document| document.value.get().is_some()).count(), 1);
}

/// Formats each message, and each object with its position and the location of its name, so that two readings can be
/// compared.
fn format_objects_and_messages(manifests: &Manifests) -> Vec<String> {
    let mut lines: Vec<String> =
        manifests.diagnostics.iter().chain(&manifests.notes).map(|message| format!("{message:?}")).collect();
    for document in &manifests.documents {
        let place = Place::new(document.name.clone(), Pointer::new("/metadata/name"));
        let location = locate_places(&[(document, &place)]);
        lines.push(format!(
            "{} {:?} {location:?} {}",
            document.line,
            document.start_line_and_yaml_path(),
            document.load_object_without_caching()["metadata"]
        ));
    }
    lines
}

#[test]
fn a_large_list_reads_the_same_item_by_item_and_keeps_only_redis() {
    let pod = |name: &str| {
        let spec = json!({"containers": [{"name": name, "image": name, "resource": {}}]});
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
    };
    let data = json!({"a": "é".repeat(140_000)});
    let large = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "large"}, "data": data});
    let (web, redis) = (pod("web"), pod("redis"));
    let list = json!({"apiVersion": "v1", "items": [large, web, redis], "kind": "List"});
    let yaml = format!("# saved\napiVersion: v1\nitems:\n- {large}\n- {web}\n\n- {redis}\nkind: List\n");
    let folder = tempfile::tempdir().unwrap();
    let paths = [folder.path().join("dump.yaml")];
    for (text, kept) in [
        (list.to_string(), 1),
        (format!("{list:#}\n{list:#}\n"), 2),
        (format!("{yaml}---\n---\napiVersion: v1\nitems: []\nkind: List\n---\n{yaml}"), 2),
        (format!("\u{FEFF}{}", yaml.replace("\n- ", "\r\n  - ")), 1),
        (format!("{CONFIG_MAP}---\n{yaml}"), 1),
        (yaml.replacen("\"v1\"", " &version v1", 1).replace("\"v1\"", " *version "), 3),
        (yaml.replace("\n\n", "\n- [\n"), 0),
    ] {
        fs::write(&paths[0], text).unwrap();
        let chosen = Manifests::read_keeping_only_chosen_objects(&paths, keep::choose_how_much_of_object_to_keep);
        assert_eq!(chosen.documents.iter().filter(|document| document.is_in_memory_parsed_or_as_json()).count(), kept);
        assert_eq!(
            format_objects_and_messages(&chosen),
            format_objects_and_messages(&Manifests::read_keeping_all_objects(&paths))
        );
    }
}
