//! A process that a benchmark started, as /proc shows it.

use std::fs;
use std::io;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The kernel counts a process's time in ticks of this length, on every Linux.
const TICK: Duration = Duration::from_millis(10);

/// A child of this process.
#[derive(Debug)]
pub(crate) struct Process {
    id: u32,
}

impl Process {
    /// The child that runs this program, or has this name in an argument.
    pub(crate) fn child(name: &str) -> Option<Self> {
        let parent = std::process::id().to_string();
        for entry in fs::read_dir("/proc").ok()?.flatten() {
            let Ok(id) = entry.file_name().to_string_lossy().parse::<u32>() else { continue };
            let is_child = fields(id).is_some_and(|fields| fields.get(1) == Some(&parent));
            if is_child && runs(id, name) {
                return Some(Self { id });
            }
        }
        None
    }

    /// The same of one that was just started: it has the name of its wrapper for a moment.
    pub(crate) fn await_child(name: &str) -> Self {
        let began = Instant::now();
        loop {
            if let Some(child) = Self::child(name) {
                return child;
            }
            assert!(began.elapsed() < Duration::from_mins(1), "{name} does not run");
        }
    }

    /// The processor time that it has used.
    pub(crate) fn cpu_time(&self) -> Duration {
        let Some(fields) = fields(self.id) else { return Duration::ZERO };
        // utime and stime: fields 14 and 15 of the line, of which the first two are cut off.
        let ticks = fields[11..=12].iter().filter_map(|field| field.parse::<u32>().ok()).sum::<u32>();
        TICK * ticks
    }

    /// The most bytes that it has held in memory at once; nothing once it has ended.
    pub(crate) fn peak_memory(&self) -> u64 {
        self.read_bytes("VmHWM:")
    }

    /// The bytes that it holds in memory now.
    pub(crate) fn resident_memory(&self) -> u64 {
        self.read_bytes("VmRSS:")
    }

    fn read_bytes(&self, field: &str) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.id)).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix(field));
        let kilobytes = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
        kilobytes.unwrap_or(0) * 1024
    }

    /// Asks it to end.
    pub(crate) fn terminate(&self) {
        self.signal("-TERM");
    }

    /// Ends it at once.
    pub(crate) fn kill(&self) {
        self.signal("-KILL");
    }

    fn signal(&self, signal: &str) {
        let status = Command::new("kill").args([signal, &self.id.to_string()]).status();
        assert!(status.is_ok_and(|status| status.success()), "process {} can't be ended", self.id);
    }
}

/// What a run of a command took.
pub(crate) struct Run {
    pub(crate) wall: Duration,
    pub(crate) processor: Duration,
    /// The most bytes at once.
    pub(crate) memory: u64,
}

impl Run {
    /// The headings of [`Self::cells`].
    pub(crate) const COLUMNS: &str = "wall s | CPU s | peak MB";

    /// Writes its figures for a table, each with its ratio to that of `first`.
    pub(crate) fn cells(&self, first: &Self) -> String {
        format!(
            "{:.2} ({:.2}) | {:.2} ({:.2}) | {:.0} ({:.2})",
            self.wall.as_secs_f64(),
            self.wall.div_duration_f64(first.wall),
            self.processor.as_secs_f64(),
            self.processor.div_duration_f64(first.processor),
            self.megabytes(),
            self.megabytes() / first.megabytes(),
        )
    }

    pub(crate) fn megabytes(&self) -> f64 {
        f64::from(u32::try_from(self.memory / 1000).unwrap_or(u32::MAX)) / 1000.0
    }
}

/// Runs the commands in turn several times, so that a noisy moment hits all. Returns the fastest run of each.
pub(crate) fn run_fastest(commands: &mut [Command], runs: u32) -> io::Result<Vec<Run>> {
    let mut fastest = commands.iter_mut().map(run_once).collect::<io::Result<Vec<Run>>>()?;
    for _ in 1..runs {
        for (command, best) in commands.iter_mut().zip(&mut fastest) {
            let run = run_once(command)?;
            if run.wall < best.wall {
                *best = run;
            }
        }
    }
    Ok(fastest)
}

fn run_once(command: &mut Command) -> io::Result<Run> {
    let (began, spent) = (Instant::now(), cpu_time_of_ended_children());
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    let process = Process { id: child.id() };
    let mut memory = 0;
    while child.try_wait()?.is_none() {
        memory = process.peak_memory().max(memory);
        std::thread::park_timeout(Duration::from_millis(10));
    }
    let status = child.wait()?;
    // `fix --diff` exits with 1 if it has a change to show.
    let has_diff = status.code() == Some(1) && command.get_args().any(|word| word == "--diff");
    assert!(status.success() || has_diff, "{status}");
    Ok(Run { wall: began.elapsed(), processor: cpu_time_of_ended_children().saturating_sub(spent), memory })
}

/// Unlike a sample of a running child, this includes its last moments, which are much of a short run.
fn cpu_time_of_ended_children() -> Duration {
    let Some(fields) = fields(std::process::id()) else { return Duration::ZERO };
    // cutime and cstime: fields 16 and 17.
    TICK * fields[13..=14].iter().filter_map(|field| field.parse::<u32>().ok()).sum::<u32>()
}

/// What follows the command's name in /proc/ID/stat: state, parent, ….
fn fields(id: u32) -> Option<Vec<String>> {
    let line = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
    let (_, fields) = line.rsplit_once(')')?;
    Some(fields.split_whitespace().map(str::to_owned).collect())
}

fn runs(id: u32, name: &str) -> bool {
    let line = fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default();
    line.split(['\0', '/']).any(|word| word == name)
}
