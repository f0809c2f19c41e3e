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
    /// The child that runs this program, or this command of a program.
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
        let status = fs::read_to_string(format!("/proc/{}/status", self.id)).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kilobytes = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
        kilobytes.unwrap_or(0) * 1024
    }

    /// Asks it to end.
    pub(crate) fn terminate(&self) {
        let status = Command::new("kill").args(["-TERM", &self.id.to_string()]).status();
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

/// Runs a command several times, and returns the fastest run.
pub(crate) fn run_fastest(command: &mut Command, runs: u32) -> io::Result<Run> {
    let mut fastest = run_once(command)?;
    for _ in 1..runs {
        fastest = std::cmp::min_by_key(fastest, run_once(command)?, |run| run.wall);
    }
    Ok(fastest)
}

fn run_once(command: &mut Command) -> io::Result<Run> {
    let began = Instant::now();
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    let process = Process { id: child.id() };
    let (mut processor, mut memory) = (Duration::ZERO, 0);
    while child.try_wait()?.is_none() {
        processor = process.cpu_time().max(processor);
        memory = process.peak_memory().max(memory);
        std::thread::park_timeout(Duration::from_millis(2));
    }
    let status = child.wait()?;
    assert!(status.success(), "{status}");
    Ok(Run { wall: began.elapsed(), processor, memory })
}

/// What follows the command's name in /proc/ID/stat: state, parent, ….
fn fields(id: u32) -> Option<Vec<String>> {
    let line = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
    let (_, fields) = line.rsplit_once(')')?;
    Some(fields.split_whitespace().map(str::to_owned).collect())
}

fn runs(id: u32, name: &str) -> bool {
    let line = fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default();
    let mut words = line.split('\0').take(2);
    words.any(|word| word.rsplit('/').next() == Some(name))
}
