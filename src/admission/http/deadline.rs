//! Computes the time limit of a review: the API server's `?timeout=` parameter, minus a margin for sending the
//! response.

use std::time::Duration;

/// The API server's default webhook timeout, used if the URL has no valid `timeout` parameter.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest timeout that the API server accepts in a webhook configuration.
const MAX_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum part of the timeout that is reserved for encoding and sending the response.
const MAX_RESPONSE_MARGIN: Duration = Duration::from_millis(300);

/// Returns the time that a review may take: the `timeout` in the URL's query string, minus a margin for the response.
#[must_use]
pub(crate) fn review_timeout_from_query(query: Option<&str>) -> Duration {
    let timeout_parameter = query.unwrap_or_default().split('&').find_map(|pair| pair.strip_prefix("timeout="));
    let timeout = timeout_parameter.and_then(parse_go_duration).unwrap_or(DEFAULT_TIMEOUT).min(MAX_TIMEOUT);
    timeout.saturating_sub(MAX_RESPONSE_MARGIN.min(timeout / 10))
}

/// Parses a duration in Go's format, such as `3s`, `1m30s`, `1.5s` or `300ms`. Returns `None` if the text is malformed,
/// or if the duration is zero or overflows.
fn parse_go_duration(text: &str) -> Option<Duration> {
    let mut seconds = 0.0_f64;
    let mut rest = text;
    while !rest.is_empty() {
        let number_end = rest.find(|letter: char| !letter.is_ascii_digit() && letter != '.')?;
        let (digits, tail) = rest.split_at(number_end);
        let unit_end = tail.find(|letter: char| letter.is_ascii_digit() || letter == '.').unwrap_or(tail.len());
        let (unit, tail) = tail.split_at(unit_end);
        let scale = match unit {
            "h" => 3600.0,
            "m" => 60.0,
            "s" => 1.0,
            "ms" => 1e-3,
            "us" | "µs" | "%C2%B5s" => 1e-6,
            "ns" => 1e-9,
            _ => return None,
        };
        seconds += digits.parse::<f64>().ok()? * scale;
        rest = tail;
    }
    if seconds > 0.0 { Duration::try_from_secs_f64(seconds).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn parses_go_durations() {
        let cases = [("3s", 3000), ("1m30s", 90_000), ("1.5s", 1500), ("300ms", 300), ("1h2m3s", 3_723_000)];
        for (text, milliseconds) in cases {
            assert_eq!(parse_go_duration(text), Some(Duration::from_millis(milliseconds)), "{text}");
        }
        for text in ["", "3", "s", "-3s", "3x", "0s", "1..2s", "99999999999999999999h"] {
            assert_eq!(parse_go_duration(text), None, "{text}");
        }
    }

    #[test]
    fn subtracts_a_margin_from_the_timeout() {
        assert_eq!(review_timeout_from_query(Some("timeout=3s")), Duration::from_millis(2700));
        assert_eq!(review_timeout_from_query(Some("x=1&timeout=1s")), Duration::from_millis(900));
        assert_eq!(review_timeout_from_query(Some("timeout=1h")), Duration::from_millis(29_700));
        assert_eq!(review_timeout_from_query(None), review_timeout_from_query(Some("timeout=nonsense")));
    }

    proptest! {
        #[test]
        fn any_query_gives_at_most_the_maximum_timeout(query in ".*") {
            let query = format!("timeout={query}");
            prop_assert!(review_timeout_from_query(Some(&query)) <= MAX_TIMEOUT);
        }
    }
}
