//! Writes what fuzzing starts from: the releases and starts that the tests have.
//!
//! `seeds FOLDER` makes one folder for each target there.

use std::fs;
use std::io;
use std::path::Path;

use serde_json::{Value, json};

fn main() -> io::Result<()> {
    let Some(folder) = std::env::args().nth(1) else { return Err(io::Error::other("seeds FOLDER")) };
    let folder = Path::new(&folder);
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests");
    let mut seeds = Seeds::default();
    for text in ["1Gi", "-1.5e3", "512m", "9223372036854775807", ".5Ki"] {
        seeds.quantities.push(text.to_owned());
    }
    for entry in fs::read_dir(tests.join("fixtures/releases"))? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == "yaml") {
            let mut options = serde_saphyr::Options::default();
            options.legacy_octal_numbers = true;
            let objects: Vec<Value> = serde_saphyr::from_multiple_with_options(&fs::read_to_string(path)?, options)
                .map_err(io::Error::other)?;
            objects.iter().for_each(|object| seeds.add_object(object));
        }
    }
    let starts: Value = serde_json::from_str(&fs::read_to_string(tests.join("data/starts/cases.json"))?)?;
    for start in starts.as_object().into_iter().flat_map(serde_json::Map::values) {
        seeds.add_container(start);
    }
    seeds.write(folder)
}

/// What is found, a list for each target.
#[derive(Default)]
struct Seeds {
    quantities: Vec<String>,
    configs: Vec<String>,
    arguments: Vec<String>,
    scripts: Vec<String>,
    objects: Vec<String>,
}

impl Seeds {
    fn add_object(&mut self, object: &Value) {
        for (key, text) in object["data"].as_object().into_iter().flatten() {
            let Some(text) = text.as_str() else { continue };
            if key.ends_with(".conf") { &mut self.configs } else { &mut self.scripts }.push(text.to_owned());
        }
        for container in object["spec"]["template"]["spec"]["containers"].as_array().into_iter().flatten() {
            self.add_container(container);
        }
        if object["spec"]["template"].is_object() {
            self.objects.push(object.to_string());
            for (at, value) in
                [("/spec/replicas", json!(5)), ("/spec/template/spec/containers/0/image", json!("redis:8.2"))]
            {
                let mut edited = object.clone();
                if let Some(field) = edited.pointer_mut(at) {
                    *field = value;
                    self.objects.push(format!("{object}\n{edited}"));
                }
            }
        }
    }

    fn add_container(&mut self, container: &Value) {
        let words = |field: &str| -> Vec<String> {
            let words = container[field].as_array().into_iter().flatten();
            words.filter_map(Value::as_str).map(str::to_owned).collect()
        };
        let (command, args) = (words("command"), words("args"));
        match command.iter().chain(&args).find(|word| word.contains([' ', '\n'])) {
            Some(script) => self.scripts.push(script.clone()),
            None if !args.is_empty() => self.arguments.push(args.join("\n")),
            None => {}
        }
    }

    fn write(&self, folder: &Path) -> io::Result<()> {
        let targets = [
            ("quantity", &self.quantities),
            ("redis_conf", &self.configs),
            ("arguments", &self.arguments),
            ("script", &self.scripts),
            ("review", &self.objects),
        ];
        for (target, seeds) in targets {
            let folder = folder.join(target);
            fs::create_dir_all(&folder)?;
            for (number, seed) in seeds.iter().enumerate() {
                fs::write(folder.join(format!("seed-{number}")), seed)?;
            }
        }
        Ok(())
    }
}
