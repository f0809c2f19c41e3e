//! Reading a saved report.

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::undated::add_missing_fields;
use super::{SavedReport, VERSION};

/// Why a text is not a saved report.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// It is something else, or is cut off.
    #[error("is not a report of `plimsoll check` or `plimsoll audit` with `-o json`")]
    Other(#[from] serde_json::Error),
    /// This program does not know its shape.
    #[error("has version {0} of the format; this Plimsoll reads version {VERSION}")]
    Version(u32),
}

#[derive(Deserialize)]
struct Versioned {
    version: u32,
    time: Option<IgnoredAny>,
}

impl SavedReport {
    /// Reads what `-o json` printed.
    ///
    /// # Errors
    /// When it is something else.
    pub fn read(text: &[u8]) -> Result<Self, ReadError> {
        // Of another version nothing but that number can be trusted.
        match serde_json::from_slice(text)? {
            Versioned { version: VERSION, time: Some(_) } => Ok(serde_json::from_slice(text)?),
            Versioned { version: VERSION, time: None } => {
                let mut report = serde_json::from_slice(text)?;
                add_missing_fields(&mut report);
                Ok(serde_json::from_value(Value::Object(report))?)
            }
            Versioned { version, .. } => Err(ReadError::Version(version)),
        }
    }
}
