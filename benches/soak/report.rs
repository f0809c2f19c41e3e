//! A row for each minute, and the summary of the run.

use std::io::{self, Write as _};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::events::{Outage, Timeline};
use crate::installation::{KILLED, STEADY};
use crate::process::Process;
use crate::tenant::{Outcome, Verdict};

/// Writes of each verdict that the summary shows in full.
const EXAMPLES: usize = 3;
const HEADINGS: [(Verdict, &str); 5] = [
    (Verdict::Wrong, "wrong answers"),
    (Verdict::Failed(None), "failed requests while all was up"),
    (Verdict::Failed(Some(Outage::Replica)), "failed requests while a dead replica was an endpoint"),
    (Verdict::Failed(Some(Outage::ApiServer)), "failed requests while the API server was down"),
    (Verdict::FailedOpen, "harmful edits that failed open"),
];

/// One write, with the steady replica's memory after it.
struct Sample {
    time: Duration,
    verdict: Verdict,
    latency: Duration,
    memory: u64,
    details: String,
}

pub(crate) struct Report {
    began: Instant,
    length: Duration,
    timeline: Arc<Mutex<Timeline>>,
    steady: Process,
    samples: Vec<Sample>,
    /// The minute of the next row, and the index of its first sample.
    minute: u64,
    row_start: usize,
}

impl Report {
    /// Starts the clock, and writes the head of the table.
    pub(crate) fn start(length: Duration, timeline: Arc<Mutex<Timeline>>) -> io::Result<Self> {
        let columns = "minute | writes | wrong | failed | p99 ms | steady replica MiB | killed replica MiB | events";
        writeln!(io::stdout(), "| {columns} |\n|{}", "---|".repeat(8))?;
        let steady = Process::await_child(STEADY);
        Ok(Self { began: Instant::now(), length, timeline, steady, samples: Vec::new(), minute: 1, row_start: 0 })
    }

    pub(crate) fn add(&mut self, outcome: Outcome) -> io::Result<()> {
        let time = self.began.elapsed();
        // The last row is written at the end, also if an event has made the run longer.
        if (Duration::from_mins(self.minute)..self.length).contains(&time) {
            self.write_row()?;
        }
        let Outcome { verdict, latency, details } = outcome;
        self.samples.push(Sample { time, verdict, latency, memory: self.steady.resident_memory(), details });
        Ok(())
    }

    /// Writes the last row and the summary. Returns true if no answer was wrong.
    pub(crate) fn finish(mut self) -> io::Result<bool> {
        self.write_row()?;
        let mut output = io::stdout().lock();
        writeln!(output, "\n{} writes, p99 {} ms", self.samples.len(), p99(&self.samples).as_millis())?;
        for (verdict, heading) in HEADINGS {
            let samples: Vec<&Sample> = self.samples.iter().filter(|sample| sample.verdict == verdict).collect();
            writeln!(output, "{heading}: **{}**", samples.len())?;
            for sample in samples.iter().take(EXAMPLES) {
                writeln!(output, "- at {} s: {}", sample.time.as_secs(), sample.details)?;
            }
        }
        let (second, last) = (self.mean_memory(2), self.mean_memory(6));
        writeln!(
            output,
            "the steady replica holds {second:.1} MiB in the second sixth of the run and {last:.1} MiB in the last: **{:.2}** times",
            last / second,
        )?;
        writeln!(output, "its peak is {:.1} MiB", mebibytes(self.steady.peak_memory()))?;
        Ok(self.samples.iter().all(|sample| sample.verdict != Verdict::Wrong))
    }

    fn write_row(&mut self) -> io::Result<()> {
        let samples = &self.samples[self.row_start..];
        let wrong = samples.iter().filter(|sample| sample.verdict == Verdict::Wrong).count();
        let right = samples.iter().filter(|sample| sample.verdict == Verdict::Right).count();
        writeln!(
            io::stdout(),
            "| {} | {} | {wrong} | {} | {} | {:.1} | {:.1} | {} |",
            self.minute,
            samples.len(),
            samples.len() - right - wrong,
            p99(samples).as_millis(),
            mebibytes(self.steady.resident_memory()),
            mebibytes(Process::child(KILLED).as_ref().map_or(0, Process::resident_memory)),
            self.take_events().join(", "),
        )?;
        self.minute += 1;
        self.row_start = self.samples.len();
        Ok(())
    }

    fn take_events(&self) -> Vec<&'static str> {
        std::mem::take(&mut self.timeline.lock().unwrap().unreported)
    }

    /// Returns the steady replica's mean memory in MiB, over one sixth of the run. The first sixth is 1.
    fn mean_memory(&self, sixth: u32) -> f64 {
        let span = self.length * (sixth - 1) / 6..self.length * sixth / 6;
        let (mut sum, mut count) = (0.0, 0.0);
        for sample in self.samples.iter().filter(|sample| span.contains(&sample.time)) {
            sum += mebibytes(sample.memory);
            count += 1.0;
        }
        sum / count
    }
}

/// Returns the 99th percentile of the latencies of the writes that got an answer.
fn p99(samples: &[Sample]) -> Duration {
    let answered = samples.iter().filter(|sample| !matches!(sample.verdict, Verdict::Failed(_)));
    let mut latencies: Vec<Duration> = answered.map(|sample| sample.latency).collect();
    latencies.sort_unstable();
    latencies.get(latencies.len() * 99 / 100).copied().unwrap_or_default()
}

fn mebibytes(bytes: u64) -> f64 {
    f64::from(u32::try_from(bytes >> 10).unwrap_or(u32::MAX)) / 1024.0
}
