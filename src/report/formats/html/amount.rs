//! Formats amounts of memory in MiB and GiB.

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// Formats bytes with at most one decimal, such as `768 MiB` or `1.5 GiB`.
pub(super) fn format_bytes(bytes: u64) -> String {
    match bytes {
        0 => "0".to_owned(),
        bytes if bytes >= GIB => format!("{} GiB", format_in_unit_with_one_decimal(bytes, GIB)),
        bytes if bytes >= MIB => format!("{} MiB", (bytes + MIB / 2) / MIB),
        _ => "less than 1 MiB".to_owned(),
    }
}

fn format_in_unit_with_one_decimal(bytes: u64, unit_bytes: u64) -> String {
    let tenths = (u128::from(bytes) * 10 + u128::from(unit_bytes / 2)) / u128::from(unit_bytes);
    if tenths.is_multiple_of(10) { (tenths / 10).to_string() } else { format!("{}.{}", tenths / 10, tenths % 10) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_bytes_to_mib_or_gib() {
        for (bytes, text) in [
            (0, "0"),
            (1000, "less than 1 MiB"),
            (768 * MIB, "768 MiB"),
            (GIB, "1 GiB"),
            (1536 * MIB, "1.5 GiB"),
            (u64::MAX, "17179869184 GiB"),
        ] {
            assert_eq!(format_bytes(bytes), text);
        }
    }
}
