//! Copies the lines that `fix --suggested --details` prints into the manifests, as their headings say.

use serde_json::Value;

use super::files::{Files, pod_of, push};
use super::site::Site;

/// A heading with the lines below it.
struct Block {
    heading: String,
    body: String,
}

/// Follows the lines that are printed for the rule, and deploys.
pub(super) fn follow_lines(site: &mut Site) {
    let printed = site.ask_fix();
    copy_lines(site, &printed);
    if site.files.objects.iter().any(|object| object.to_string().contains("requirepass")) {
        site.read_password();
    }
    site.deploy();
}

/// Runs the printed commands, and copies the other lines into the files.
pub(super) fn copy_lines(site: &mut Site, printed: &str) {
    let blocks = read_blocks(printed);
    assert!(!blocks.is_empty(), "no lines: {printed}");
    site.followed.push_str(&printed.split_whitespace().collect::<Vec<_>>().join(" "));
    for Block { heading, body } in blocks {
        let yaml = || serde_saphyr::from_str::<Value>(&body).unwrap();
        match heading.split(' ').next().unwrap() {
            "Run" => drop(site.shell(&body).done()),
            "Create" => site.files.add(yaml()),
            "Merge" => site.merge_values(&yaml()),
            "Append" => edit_script(&mut site.files, &heading, |start| format!("{start} {}", body.trim())),
            "Add" if heading.contains("the script") => {
                edit_script(&mut site.files, &heading, |start| format!("{body}{start}"));
            }
            "Add" if heading.contains("let the application log in") => {
                let variables = find_target(&mut site.files, &heading)["env"].as_array_mut().unwrap();
                give_client_password(variables, yaml()["env"][0].clone());
            }
            "Add" => {
                let target = find_target(&mut site.files, &heading);
                for (field, items) in yaml().as_object().unwrap() {
                    items.as_array().unwrap().iter().for_each(|item| push(&mut target[field], item.clone()));
                }
            }
            "Set" => {
                let target = find_target(&mut site.files, &heading);
                target.as_object_mut().unwrap().extend(yaml().as_object().unwrap().clone());
            }
            _ => panic!("no rehearsal of: {heading}"),
        }
    }
}

/// Lets the application log in by its URL, which is one of its own variables.
fn give_client_password(variables: &mut Vec<Value>, password: Value) {
    let start = "redis://default:$(REDIS_PASSWORD)@";
    for variable in variables.iter_mut() {
        variable["value"] = variable["value"].as_str().unwrap().replace("redis://", start).into();
    }
    variables.insert(0, password);
}

/// Reads each heading that ends in a colon and has lines of a deeper indent below it.
fn read_blocks(printed: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    let mut indent: Option<usize> = None;
    for line in printed.lines() {
        let depth = line.len() - line.trim_start().len();
        let is_heading = ["Run", "Create", "Add ", "Append ", "Set ", "Merge "]
            .iter()
            .any(|verb| line.trim_start().starts_with(verb));
        match (indent, blocks.last_mut()) {
            (Some(indent), Some(block)) if depth >= indent => block.body.extend([&line[indent..], "\n"]),
            _ if is_heading && line.ends_with(':') => {
                blocks.push(Block { heading: line.trim().trim_end_matches(':').to_owned(), body: String::new() });
                indent = Some(depth + 2);
            }
            _ => indent = None,
        }
    }
    blocks
}

/// Finds the container, the Pod's spec or the Service's spec that a heading names.
fn find_target<'a>(files: &'a mut Files, heading: &str) -> &'a mut Value {
    let words: Vec<&str> = heading.split(',').next().unwrap().split(' ').collect();
    let [.., part, "of", kind, name] = words.as_slice() else { panic!("{heading} names no object") };
    let object = files.object(kind, name);
    match *part {
        "spec" => &mut object["spec"],
        "Pods" => pod_of(object),
        "container" => &mut pod_of(object)["containers"][0],
        name => pod_of(object)["containers"].as_array_mut().unwrap().iter_mut().find(|it| it["name"] == name).unwrap(),
    }
}

/// Changes each line that starts the server or Sentinel, in the container's arguments or in the ConfigMap of scripts.
fn edit_script(files: &mut Files, heading: &str, edit: impl Fn(&str) -> String) {
    let is_inline = find_target(files, heading)["args"][0].is_string();
    let script = if is_inline {
        &mut find_target(files, heading)["args"][0]
    } else {
        &mut files.object("ConfigMap", "scripts")["data"]["start.sh"]
    };
    let lines = script.as_str().unwrap().lines();
    let edited: Vec<String> =
        lines.map(|line| if line.contains("exec redis-") { edit(line) } else { line.to_owned() }).collect();
    *script = (edited.join("\n") + "\n").into();
}
