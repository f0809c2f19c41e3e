//! Memory for people.

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// Bytes with at most one decimal: `768 MiB`, `1.5 GiB`.
pub(super) fn amount(bytes: u64) -> String {
    match bytes {
        0 => "0".to_owned(),
        bytes if bytes >= GIB => format!("{} GiB", format_tenths(bytes, GIB)),
        bytes if bytes >= MIB => format!("{} MiB", (bytes + MIB / 2) / MIB),
        _ => "less than 1 MiB".to_owned(),
    }
}

fn format_tenths(bytes: u64, unit: u64) -> String {
    let tenths = (u128::from(bytes) * 10 + u128::from(unit / 2)) / u128::from(unit);
    if tenths.is_multiple_of(10) { (tenths / 10).to_string() } else { format!("{}.{}", tenths / 10, tenths % 10) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_short() {
        for (bytes, text) in [
            (0, "0"),
            (1000, "less than 1 MiB"),
            (768 * MIB, "768 MiB"),
            (GIB, "1 GiB"),
            (1536 * MIB, "1.5 GiB"),
            (u64::MAX, "17179869184 GiB"),
        ] {
            assert_eq!(amount(bytes), text);
        }
    }
}
