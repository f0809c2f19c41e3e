//! Resolves YAML scalars as kubectl does: with the booleans and octals of YAML 1.1, but without its timestamps and base
//! 60 numbers.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use serde_saphyr::granit_parser::{ScalarStyle, Tag};

use super::tree::float_to_json_integer_if_whole;

/// Returns the JSON value of a YAML scalar, or an error message if JSON can't represent it.
pub(super) fn resolve_scalar(text: Cow<str>, style: ScalarStyle, tag: Option<&Tag>) -> Result<Value, &'static str> {
    let is_resolved = match tag.map(|tag| tag.suffix_in_namespace("tag:yaml.org,2002:")) {
        None => style == ScalarStyle::Plain,
        Some(Some(name)) if name == "binary" => return decode_base64_scalar(&text),
        Some(name) => matches!(name.as_deref(), Some("bool" | "int" | "float" | "null")),
    };
    if !is_resolved {
        return Ok(Value::from(&*text));
    }
    Ok(match &*text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => Value::Bool(true),
        "n" | "N" | "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => Value::Bool(false),
        word if !word.starts_with(|letter: char| letter.is_ascii_digit() || "+-.".contains(letter)) => {
            Value::String(text.into_owned())
        }
        word if is_nan_or_infinity(word) => return Err("`.nan` and `.inf` are not numbers that a field can take"),
        word => parse_number(word).unwrap_or_else(|| Value::from(word)),
    })
}

fn decode_base64_scalar(text: &str) -> Result<Value, &'static str> {
    let letters: String = text.split_whitespace().collect();
    let bytes = STANDARD.decode(letters).map_err(|_| "a `!!binary` value is not valid base64")?;
    Ok(String::from_utf8_lossy(&bytes).into())
}

/// Returns true if an unquoted scalar certainly resolves to a string, and not to a boolean, a number or null.
pub(super) fn is_certainly_a_string(scalar: &str) -> bool {
    const RESOLVED: [&str; 9] = ["null", "y", "yes", "true", "on", "n", "no", "false", "off"];
    scalar.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && !RESOLVED.iter().any(|resolved| scalar.eq_ignore_ascii_case(resolved))
}

pub(super) fn is_nan_or_infinity(scalar: &str) -> bool {
    let unsigned = scalar.strip_prefix(['+', '-']).unwrap_or(scalar);
    matches!(scalar, ".nan" | ".NaN" | ".NAN") || matches!(unsigned, ".inf" | ".Inf" | ".INF")
}

/// Parses numbers such as `0755`, `0x1F`, `1_000` and `1e3`; `None` for `128Mi`, `-c` or `7.4.2`.
fn parse_number(scalar: &str) -> Option<Value> {
    if !scalar.bytes().all(|byte| byte.is_ascii_hexdigit() || b"+-._xXoO".contains(&byte)) {
        return None;
    }
    let digits = if scalar.starts_with('.') { scalar.to_owned() } else { scalar.replace('_', "") };
    parse_integer(&digits)
        .or_else(|| digits.parse::<f64>().ok().filter(|float| float.is_finite()).map(float_to_json_integer_if_whole))
}

fn parse_integer(scalar: &str) -> Option<Value> {
    let unsigned = scalar.strip_prefix(['+', '-']).unwrap_or(scalar);
    let (radix, digits) = match unsigned.split_at_checked(2) {
        Some(("0x" | "0X", digits)) => (16, digits),
        Some(("0o" | "0O", digits)) => (8, digits),
        Some(("0b" | "0B", digits)) => (2, digits),
        _ if unsigned.starts_with('0') => (8, unsigned),
        _ => (10, unsigned),
    };
    let size = u64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?;
    if scalar.starts_with('-') { 0_i64.checked_sub_unsigned(size).map(Value::from) } else { Some(size.into()) }
}
