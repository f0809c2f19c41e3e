//! Compares what the baseline and this build print for the same work.

use std::io;
use std::process::{Command, Stdio};

/// Runs the commands of two builds once more, untimed, and returns a line that says whether they print the same.
/// Returns no text for a single build.
pub(crate) fn compare(work: &str, commands: &mut [Command]) -> io::Result<String> {
    let [baseline, measured] = commands else { return Ok(String::new()) };
    let (old, new) = (capture(baseline)?, capture(measured)?);
    if old == new {
        return Ok(format!("{work}: both builds print the same {} lines\n", new.lines().count()));
    }
    let (old, new): (Vec<&str>, Vec<&str>) = (old.split('\n').collect(), new.split('\n').collect());
    let differing: Vec<usize> = (0..old.len().max(new.len())).filter(|&at| old.get(at) != new.get(at)).collect();
    let first = differing[0];
    Ok(format!(
        "{work}: THE OUTPUTS DIFFER in {} of {} lines; line {} was `{:.200}` and is `{:.200}`\n",
        differing.len(),
        old.len().max(new.len()),
        first + 1,
        old.get(first).copied().unwrap_or_default(),
        new.get(first).copied().unwrap_or_default(),
    ))
}

/// Returns the standard output, followed by the standard error.
fn capture(command: &mut Command) -> io::Result<String> {
    let output = command.stdout(Stdio::piped()).stderr(Stdio::piped()).output()?;
    Ok(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}
