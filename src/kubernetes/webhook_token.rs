//! The secret token in the path of Plimsoll's webhooks, as in `/mutate/TOKEN`.

/// The number of lower-case hex digits in a token.
pub(crate) const WEBHOOK_TOKEN_DIGITS: usize = 32;

pub(crate) fn is_webhook_token(text: &str) -> bool {
    text.len() == WEBHOOK_TOKEN_DIGITS && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

/// Hides the tokens in a message of the API server, which quotes the URL of a webhook that it failed to call.
pub(crate) fn hide_webhook_tokens(message: &str) -> String {
    let mut shown = String::new();
    for mut segment in message.split_inclusive('/') {
        if (shown.ends_with("/mutate/") || shown.ends_with("/validate/"))
            && let Some((token, rest)) = segment.split_at_checked(WEBHOOK_TOKEN_DIGITS)
            && is_webhook_token(token)
        {
            shown.push_str("TOKEN");
            segment = rest;
        }
        shown.push_str(segment);
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hides_every_token_and_nothing_else() {
        let message = r#"Post "https://p.s.svc:443/mutate/TOKEN?timeout=3s": EOF; /validate/TOKEN"#;
        assert_eq!(hide_webhook_tokens(&message.replace("TOKEN", &"0f".repeat(16))), message);
        for harmless in ["/mutate/", "/validate?timeout=3s", &format!("/mutate/a{}", "ü".repeat(20))] {
            assert_eq!(hide_webhook_tokens(harmless), harmless);
        }
        let layer = format!("/blobs/{}", "0f".repeat(16));
        assert_eq!(hide_webhook_tokens(&layer), layer);
    }
}
