//! The growth of `check` and `fix` with the servers of one Kustomize overlay. The times include those of Kustomize.

use std::fs;
use std::io::{self, Write};
use std::process::Command;

use crate::builds::Build;
use crate::process::run_fastest;
use crate::{RUNS, build_command, crowd, outputs};

/// Writes a row for each command and build, if Kustomize is on `PATH`. Returns the comparison of the builds' outputs.
pub(crate) fn measure_overlay(output: &mut impl Write) -> io::Result<String> {
    let (builds, mut comparisons) = (Build::all(), String::new());
    if Command::new("kustomize").arg("version").output().is_err() {
        return Ok(comparisons);
    }
    let top = tempfile::tempdir()?;
    let folders = crowd::SERVERS.map(|servers| top.path().join(servers.to_string()));
    for (folder, servers) in folders.iter().zip(crowd::SERVERS) {
        // The clients are left out, because Kustomize's own time grows with the square of the objects.
        let mut objects = crowd::build_objects("team", servers);
        objects.retain(|object| object["metadata"]["name"].as_str().is_some_and(|name| name.starts_with("redis")));
        fs::create_dir(folder)?;
        fs::write(folder.join("all.yaml"), objects.iter().map(|one| format!("---\n{one}\n")).collect::<String>())?;
        fs::write(folder.join("kustomization.yaml"), "resources: [all.yaml]\n")?;
    }
    for (work, words) in
        [("`check`, one overlay", "check --no-exit-codes"), ("`fix --diff --new`, one overlay", "fix --diff --new")]
    {
        let [mut few, mut many] = folders
            .each_ref()
            .map(|folder| builds.iter().map(|build| build_command(build, words, folder)).collect::<Vec<Command>>());
        let (few_runs, many_runs) = (run_fastest(&mut few, RUNS)?, run_fastest(&mut many, 1)?);
        for (index, build) in builds.iter().enumerate() {
            writeln!(output, "{}", crowd::format_row(work, &build.name, &few_runs[index], &many_runs[index]))?;
        }
        comparisons += &outputs::compare(work, &mut few)?;
    }
    Ok(comparisons)
}
