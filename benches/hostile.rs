//! What a tenant's worst objects cost: for each known attack the time and the memory of one whole review, beside those of an
//! honest Redis.
#![expect(clippy::unwrap_used, reason = "a benchmark may end at an error")]

use std::cmp::Reverse;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use peak_alloc::PeakAlloc;
use plimsoll::admission::Reviewer;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::MemoryLookups;
use plimsoll::policy::Policies;
use serde_json::json;

use self::attacks::{Attack, attacks, honest};
use self::growths::grown_pairs;

#[path = "../tests/it/support/attacks.rs"]
mod attacks;
#[path = "../tests/it/support/growths.rs"]
mod growths;

/// Counts what is allocated.
#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// How often each is measured; the fastest counts, since neighbours only ever add.
const ROUNDS: usize = 2;
/// How many of the slowest pairs are shown, and of the largest.
const WORST: usize = 3;

/// What a review cost.
struct Cost {
    name: String,
    /// Bytes of its body.
    size: usize,
    time: Duration,
    /// Bytes at once, beside those of its body.
    memory: usize,
}

fn main() -> io::Result<()> {
    let mut output = io::stdout().lock();
    writeln!(output, "| object | size | ms | MB |")?;
    writeln!(output, "|---|---|---|---|")?;
    // `cargo bench -- WORDS`: only the rows that hold one of them.
    let words: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with("--")).collect();
    let is_wanted = |name: &str| words.is_empty() || words.iter().any(|word| name.contains(word.as_str()));
    for attack in [vec![honest()], attacks()].concat().iter().filter(|attack| is_wanted(attack.name)) {
        measure(attack.name, attack).write(&mut output)?;
    }
    let mut pairs = Vec::new();
    for (name, attack) in grown_pairs().filter(|(name, _)| is_wanted(name)) {
        let cost = measure(&name, &attack);
        if words.is_empty() { pairs.push(cost) } else { cost.write(&mut output)? }
    }
    pairs.sort_by_key(|cost| Reverse(cost.time));
    pairs.iter().take(WORST).try_for_each(|cost| cost.write(&mut output))?;
    pairs.sort_by_key(|cost| Reverse(cost.memory));
    pairs.iter().take(WORST).try_for_each(|cost| cost.write(&mut output))
}

impl Cost {
    fn write(&self, output: &mut impl Write) -> io::Result<()> {
        let (millis, hundredths) = (self.time.as_secs_f64() * 1e3, self.memory / 10_000);
        let (whole, rest) = (hundredths / 100, hundredths % 100);
        writeln!(output, "| {} | {} KB | {millis:.1} | {whole}.{rest:02} |", self.name, self.size / 1000)
    }
}

/// The review of an object as it is created, with look-ups in memory, at the hook where it costs more.
fn measure(name: &str, attack: &Attack) -> Cost {
    let body = review(attack);
    let mut cost = Cost { name: name.to_owned(), size: body.len(), time: Duration::ZERO, memory: 0 };
    for hook in [Hook::Mutate, Hook::Validate] {
        let (time, memory) = (0..ROUNDS).map(|_| answer(hook, attack, &body)).min().unwrap();
        (cost.time, cost.memory) = (cost.time.max(time), cost.memory.max(memory));
    }
    cost
}

/// The time and the bytes that a reviewer takes who has not seen the object before.
fn answer(hook: Hook, attack: &Attack, body: &[u8]) -> (Duration, usize) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let lookups = MemoryLookups::new(attack.surroundings.iter().cloned().map(Arc::new).collect());
    let policies = Policies::parse(&[("policy.yaml".to_owned(), include_str!("policy.yaml").to_owned())]).unwrap();
    let reviewer = Reviewer::new(policies, Arc::new(lookups));
    let before = ALLOCATOR.current_usage();
    ALLOCATOR.reset_peak_usage();
    let began = Instant::now();
    let answer = runtime.block_on(reviewer.answer(hook, body, Duration::from_mins(1))).unwrap();
    let time = began.elapsed();
    assert!(String::from_utf8_lossy(&answer).contains("\"uid\""), "{}", attack.name);
    (time, ALLOCATOR.peak_usage().saturating_sub(before))
}

fn review(attack: &Attack) -> Vec<u8> {
    let review = json!({
        "kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1",
        "request": {
            "uid": "u", "kind": {"group": "apps", "version": "v1", "kind": "StatefulSet"},
            "name": "a", "namespace": "shop", "operation": "CREATE", "userInfo": {"username": "jane"},
            "object": attack.set,
        },
    });
    serde_json::to_vec(&review).unwrap()
}
