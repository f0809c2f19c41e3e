//! `plimsoll check` over a large repository of manifests: 53,500 objects in 35,000 files, with 2,000 Redis workloads.
//! Half of those have a redis.conf and a chart's start scripts. The tree is written anew into a temporary folder, so the file
//! system's cache is warm.
//!
//! `cargo bench --bench check -- growth` measures only many servers in one namespace, and `-- large` only that repository.

mod builds;
mod crowd;
mod outputs;
#[expect(dead_code, reason = "benches/cluster.rs uses the rest")]
mod process;
#[path = "check/rendered.rs"]
mod rendered;

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::process::Command;

use builds::Build;
use process::{Run, run_fastest};

/// The fastest run is shown, since neighbours only ever add.
const RUNS: u32 = 3;
const PLAIN: &str = include_str!("check/plain.yaml");
/// Servers as repositories have them, with their usual findings. Few have a redis.conf or an eviction policy.
const SERVERS: [&str; 4] =
    [PLAIN, include_str!("check/bare.yaml"), include_str!("check/bare.yaml"), include_str!("check/redis.yaml")];
/// The release `orders` in the namespace `shop`, with a redis.conf and start scripts that name both.
const SCRIPTED: &str = include_str!("../tests/fixtures/releases/wrapped-sentinel.yaml");
/// Replacements for its YAML anchors and aliases. A rendered chart has none.
const WITHOUT_ANCHORS: [(&str, &str); 6] = [
    (" &labels", ""),
    (" &selected", ""),
    (" &restricted", ""),
    ("*labels", "*selected"),
    (
        "*selected",
        "{app.kubernetes.io/component: node, app.kubernetes.io/instance: orders, app.kubernetes.io/name: redis}",
    ),
    ("*restricted", "{readOnlyRootFilesystem: true, runAsNonRoot: true, runAsUser: 1001}"),
];
/// Releases of Redis, a file each.
const RELEASES: usize = 2_000;
/// The servers of the tree that has nothing else.
const PLAIN_SERVERS: usize = 1_000;
/// Files with a Deployment and its Service.
const PAIRS: usize = 12_000;
/// Files with one object.
const SINGLES: usize = 21_000;
/// Files in a folder, which is a namespace of its own.
const FOLDER: usize = 100;
/// The charts of the second repository, of which one in five runs Redis.
const CHARTS: usize = 150;

fn main() -> io::Result<()> {
    let is_only = |part: &str| std::env::args().any(|word| word == part);
    let mut output = io::stdout().lock();
    if !is_only("large") {
        measure_growth(&mut output)?;
    }
    if is_only("growth") {
        return Ok(());
    }
    let folder = tempfile::tempdir()?;
    let tree = Tree::write(folder.path())?;
    let list = tempfile::tempdir()?;
    fs::write(list.path().join("all.yaml"), format!("apiVersion: v1\nitems:\n{}kind: List\n", tree.items))?;
    let servers = tempfile::tempdir()?;
    for number in 0..PLAIN_SERVERS {
        let text = fill_in(PLAIN, &format!("team-{}", number / FOLDER), number);
        fs::write(servers.path().join(format!("{number}.yaml")), text)?;
    }
    writeln!(output, "{} objects in {} files, {} MB", tree.objects, tree.files, tree.bytes / 1_000_000)?;
    writeln!(output, "| work | build | {} | wall, to `cat` |\n|{}", Run::COLUMNS, "---|".repeat(6))?;
    let mut comparisons = String::new();
    for (work, command, input) in [
        ("`check`", "check", folder.path()),
        ("`check -o json`", "check -o json", folder.path()),
        ("`check -o short`, plain servers", "check -o short", servers.path()),
        ("`audit --from-dump`", "audit -A --from-dump", folder.path()),
        ("the same, one List", "audit -A --from-dump", list.path()),
    ] {
        comparisons += &measure(work, command, input, &mut output)?;
    }
    write!(output, "\n{comparisons}")?;
    if is_only("large") {
        return Ok(());
    }
    measure_comparison(folder.path(), &mut output)?;
    measure_charts(&mut output)
}

/// Measures each command on many servers in one namespace, and once on ten times as many.
fn measure_growth(output: &mut impl Write) -> io::Result<()> {
    let folder = tempfile::tempdir()?;
    let files = crowd::SERVERS.map(|servers| folder.path().join(format!("{servers}.yaml")));
    for (file, servers) in files.iter().zip(crowd::SERVERS) {
        let text: String = crowd::build_objects("team", servers).iter().map(|one| format!("---\n{one}\n")).collect();
        fs::write(file, text)?;
    }
    writeln!(output, "{}", crowd::HEADING)?;
    let (builds, mut comparisons) = (Build::all(), String::new());
    for (work, words) in [
        ("`check`", "check --no-exit-codes"),
        ("`fix --diff --new`", "fix --diff --new"),
        ("`audit --from-dump`", "audit --no-exit-codes -A --from-dump"),
        ("`policy impact`", "policy impact production"),
    ] {
        let [mut few, mut many] = files
            .each_ref()
            .map(|file| builds.iter().map(|build| build_command(build, words, file)).collect::<Vec<Command>>());
        let (few_runs, many_runs) = (run_fastest(&mut few, RUNS)?, run_fastest(&mut many, 1)?);
        for (index, build) in builds.iter().enumerate() {
            writeln!(output, "{}", crowd::format_row(work, &build.name, &few_runs[index], &many_runs[index]))?;
        }
        comparisons += &outputs::compare(work, &mut few)?;
    }
    comparisons += &rendered::measure_overlay(output)?;
    writeln!(output, "\n{comparisons}")
}

/// Writes a row for each build. The ratios in brackets are to the first build. Returns the comparison of the builds' outputs.
fn measure(work: &str, words: &str, input: &Path, output: &mut impl Write) -> io::Result<String> {
    let builds = Build::all();
    let mut commands: Vec<Command> = builds.iter().map(|build| judge(build, words, input)).collect();
    let mut cat = Command::new("find");
    cat.arg(input).args(["-type", "f", "-exec", "cat", "{}", "+"]);
    commands.push(cat);
    let runs = run_fastest(&mut commands, RUNS)?;
    for (build, run) in builds.iter().zip(&runs) {
        let to_cat = run.wall.div_duration_f64(runs[builds.len()].wall);
        writeln!(output, "| {work} | {} | {} | {to_cat:.1} |", build.name, run.cells(&runs[0]))?;
    }
    outputs::compare(work, &mut commands[..builds.len()])
}

fn judge(build: &Build, words: &str, input: &Path) -> Command {
    let mut command = build_command(build, words, input);
    command.arg("--no-exit-codes");
    command
}

fn build_command(build: &Build, words: &str, input: &Path) -> Command {
    let mut command = Command::new(&build.program);
    command.args(words.split(' ')).arg(input).args(build.options());
    command
}

/// Returns the ratio of `check --before HEAD` to a plain `check`.
fn compare_with_head(folder: &Path) -> io::Result<f64> {
    let mut commands = ["check", "check --before HEAD"].map(|words| judge(&Build::current(), words, folder));
    let runs = run_fastest(&mut commands, RUNS)?;
    Ok(runs[1].wall.div_duration_f64(runs[0].wall))
}

/// Measures `--before` beside a plain `check`, for a change that upgrades one Redis in a hundred.
fn measure_comparison(folder: &Path, output: &mut impl Write) -> io::Result<()> {
    commit(folder)?;
    for team in fs::read_dir(folder)? {
        let team = team?.path();
        for number in (0..RELEASES).step_by(100) {
            let file = team.join(format!("app-{number}.yaml"));
            if file.exists() {
                let text = fs::read_to_string(&file)?;
                fs::write(&file, text.replace("redis:8.2.1", "redis:8.2.2").replace("redis:7.4", "redis:8.2"))?;
            }
        }
    }
    writeln!(output, "`--before HEAD` takes **{:.2}** times a plain `check`", compare_with_head(folder)?)
}

/// Does the same in an app of apps, for a new image of one application that has no Redis. Helm must be on `PATH`.
fn measure_charts(output: &mut impl Write) -> io::Result<()> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    Command::new("helm").arg("version").output().map_err(|error| io::Error::other(format!("helm: {error}")))?;
    write_chart(folder, "root", &include_str!("check/applications.yaml").replace("CHARTS", &CHARTS.to_string()), "")?;
    write_chart(folder, "library", "", "type: library")?;
    for number in 0..CHARTS {
        let namespace = "'{{ .Release.Namespace }}'";
        let mut objects = vec![deployment(namespace, number), service(namespace, number)];
        if number % 5 == 0 {
            objects.extend(release(namespace, number));
        }
        let library = "dependencies: [{name: library, version: 1.0.0, repository: 'file://../library'}]";
        write_chart(folder, &format!("app-{number}"), &objects.join("---\n"), library)?;
    }
    commit(folder)?;
    let template = folder.join("app-1/templates/all.yaml");
    fs::write(&template, fs::read_to_string(&template)?.replace(":1.4.2", ":1.5.0"))?;
    writeln!(output, "With {CHARTS} charts, it takes **{:.2}** times a plain `check`", compare_with_head(folder)?)
}

fn write_chart(top: &Path, name: &str, template: &str, field: &str) -> io::Result<()> {
    let folder = top.join(name);
    fs::create_dir_all(folder.join("templates"))?;
    fs::write(folder.join("Chart.yaml"), format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\n{field}\n"))?;
    fs::write(folder.join("templates/all.yaml"), template)
}

fn commit(folder: &Path) -> io::Result<()> {
    let commit = "git init -q && git add . && git -c user.name=a -c user.email=a@a.example -c gc.auto=0 commit -qm a && git gc -q";
    if !Command::new("sh").args(["-c", commit]).current_dir(folder).status()?.success() {
        return Err(io::Error::other("git could not commit the files"));
    }
    Ok(())
}

/// What was written.
#[derive(Default)]
struct Tree {
    files: usize,
    objects: usize,
    bytes: usize,
    /// All objects as the items of a List.
    items: String,
}

impl Tree {
    fn write(folder: &Path) -> io::Result<Self> {
        let mut tree = Self::default();
        for number in 0..RELEASES + PAIRS + SINGLES {
            // Redis is spread over all namespaces.
            let number = number * 7919 % (RELEASES + PAIRS + SINGLES);
            tree.write_file(folder, number)?;
        }
        Ok(tree)
    }

    fn write_file(&mut self, folder: &Path, number: usize) -> io::Result<()> {
        let team = self.files / FOLDER;
        let namespace = format!("team-{team}");
        let folder = folder.join(&namespace);
        if self.files.is_multiple_of(FOLDER) {
            fs::create_dir_all(&folder)?;
        }
        let objects = match number {
            0..RELEASES if (number / SERVERS.len()).is_multiple_of(2) => release(&namespace, number),
            0..RELEASES => scripted_release(&namespace, number),
            number if number < RELEASES + PAIRS => {
                vec![deployment(&namespace, number), service(&namespace, number)]
            }
            number if number % 3 == 0 => vec![deployment(&namespace, number)],
            number if number % 3 == 1 => vec![service(&namespace, number)],
            number => vec![config_map(&namespace, number)],
        };
        let text = objects.join("---\n");
        fs::write(folder.join(format!("app-{number}.yaml")), &text)?;
        for object in &objects {
            self.items.extend(["- ", &object.trim_end().replace('\n', "\n  "), "\n"]);
        }
        self.files += 1;
        self.objects += objects.len();
        self.bytes += text.len();
        Ok(())
    }
}

fn release(namespace: &str, number: usize) -> Vec<String> {
    let text = fill_in(SERVERS[number % SERVERS.len()], namespace, number);
    text.split("---\n").map(str::to_owned).collect()
}

fn scripted_release(namespace: &str, number: usize) -> Vec<String> {
    let mut text = SCRIPTED.to_owned();
    for (old, new) in WITHOUT_ANCHORS {
        text = text.replace(old, new);
    }
    let text = text.replace("shop", namespace).replace("orders", &format!("cache-{number}"));
    text.split("---\n").map(str::to_owned).collect()
}

fn fill_in(server: &str, namespace: &str, number: usize) -> String {
    server.replace("NAMESPACE", namespace).replace("NAME", &format!("cache-{number}"))
}

fn deployment(namespace: &str, number: usize) -> String {
    let text = include_str!("check/deployment.yaml");
    text.replace("NAMESPACE", namespace).replace("NAME", &format!("app-{number}"))
}

fn service(namespace: &str, number: usize) -> String {
    let text = include_str!("check/service.yaml");
    text.replace("NAMESPACE", namespace).replace("NAME", &format!("app-{number}"))
}

fn config_map(namespace: &str, number: usize) -> String {
    let text = include_str!("check/configmap.yaml");
    text.replace("NAMESPACE", namespace).replace("NAME", &format!("app-{number}"))
}
