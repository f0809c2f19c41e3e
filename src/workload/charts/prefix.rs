//! Turns advice on the values of a subchart into advice on those of the chart that holds it.

/// Follows the keys in every piece of advice, before the name of the chart.
const ENDING: &str = " (Helm values of ";
/// Precede the advice where other words come first.
const OPENINGS: [&str; 2] = ["; see ", "; if it has no "];

/// Puts `prefix` before each key in a text that ends with advice, and names `chart`; `None` for any other text.
pub(crate) fn prefix_keys(text: &str, prefix: &str, chart: &str) -> Option<String> {
    let (before, ending) = text.rsplit_once(ENDING)?;
    let (_, rest) = ending.split_once(')')?;
    let (start, advice) = before.split_at(OPENINGS.iter().filter_map(|words| before.rfind(words)).max().unwrap_or(0));
    let words: Vec<&str> = advice.split(' ').collect();
    let (mut whole, mut is_quoted) = (Vec::new(), false);
    for (index, word) in words.iter().enumerate() {
        let previous = index.checked_sub(1).and_then(|index| words.get(index)).copied().unwrap_or_default();
        let is_named = match (previous, words.get(index + 1)) {
            ("see" | "in", None) => true,
            ("set", Some(next)) => *next == "to",
            ("in", _) => index.checked_sub(2).and_then(|index| words.get(index)).is_some_and(|it| it.ends_with('`')),
            _ => false,
        };
        let is_key = !is_quoted && (is_named || looks_like_key(word.trim_end_matches([',', ')', ':'])));
        whole.push(if is_key { format!("{prefix}.{word}") } else { (*word).to_owned() });
        is_quoted ^= word.matches('`').count() % 2 == 1;
    }
    Some(format!("{start}{}{ENDING}{chart}){rest}", whole.join(" ")))
}

/// Returns true for a word with a dot or a capital inside, unless it is a file, a host or a global value.
fn looks_like_key(word: &str) -> bool {
    word.starts_with(|letter: char| letter.is_ascii_lowercase())
        && word.chars().all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '-'))
        && word.trim_end_matches('.').contains(|letter: char| letter == '.' || letter.is_ascii_uppercase())
        && !word.starts_with("global.")
        && !matches!(word.rsplit('.').next(), Some("conf" | "sh" | "io"))
}
