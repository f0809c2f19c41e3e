//! `plimsoll report --combine` of twenty audits of 500 workloads, beside showing each of them.

#[expect(dead_code, reason = "the other benchmarks use the rest")]
mod builds;
#[expect(dead_code, reason = "the other benchmarks use the rest")]
mod process;

use std::fs;
use std::io::{self, Write};
use std::process::Command;

use builds::Build;
use process::run_fastest;

const CLUSTERS: usize = 20;
const WORKLOADS: usize = 500;
const RUNS: u32 = 2;

fn main() -> io::Result<()> {
    let (build, folder) = (Build::current(), tempfile::tempdir()?);
    let mut manifests = Vec::new();
    for number in 0..WORKLOADS {
        let manifest = include_str!("check/redis.yaml").replace("NAMESPACE", &format!("team-{}", number % 10));
        manifests.push(manifest.replace("NAME", &format!("cache-{number}")));
    }
    let dump = folder.path().join("dump.yaml");
    fs::write(&dump, manifests.join("\n---\n"))?;
    let audit = Command::new(&build.program)
        .args(["audit", "-A", "-o", "json", "--from-dump"])
        .arg(dump)
        .args(build.options())
        .output()?;
    let files: Vec<_> = (0..CLUSTERS).map(|number| folder.path().join(format!("cluster-{number}.json"))).collect();
    for file in &files {
        fs::write(file, &audit.stdout)?;
    }

    let mut output = io::stdout().lock();
    writeln!(output, "| format | combined s | sum of each s | ratio | peak MB |\n|---|---|---|---|---|")?;
    for format in ["text", "markdown", "csv", "html"] {
        let mut commands = Vec::new();
        for shown in [files.as_slice()].into_iter().chain(files.chunks(1)) {
            let mut command = Command::new(&build.program);
            command.args(["report", "-o", format]).args(shown);
            commands.push(command);
        }
        commands[0].arg("--combine");
        let runs = run_fastest(&mut commands, RUNS)?;
        let combined = runs[0].wall.as_secs_f64();
        let sum: f64 = runs[1..].iter().map(|run| run.wall.as_secs_f64()).sum();
        writeln!(
            output,
            "| {format} | {combined:.1} | {sum:.1} | **{:.2}** | {} |",
            combined / sum,
            runs[0].memory / 1_000_000
        )?;
    }
    Ok(())
}
