//! Each key in `docs/reference/helm-values.md` is set by some advice that the law follows, or has a reason why not.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::workload::HelmValueEdit;

const PAGE: &str = include_str!("../../docs/reference/helm-values.md");

/// An entry of `without proof` in `tests/charts/advice.yaml`.
#[derive(Deserialize)]
pub(super) struct Reason {
    why: String,
    /// The starts of the charts' titles on the page.
    charts: Vec<String>,
    keys: Vec<String>,
}

/// The keys that advice has set, by the folder of their chart.
#[derive(Default)]
pub(super) struct ProvedKeys(BTreeMap<String, BTreeSet<String>>);

impl ProvedKeys {
    pub(super) fn add(&mut self, folder: &str, edits: &[HelmValueEdit]) {
        self.0
            .entry(folder.to_owned())
            .or_default()
            .extend(edits.iter().map(|edit| edit.dotted_values_key().to_owned()));
    }

    /// Lists the keys of the page that have neither a proof nor a reason, and the reasons that no key needs.
    pub(super) fn list_faults(&self, reasons: &[Reason]) -> Vec<String> {
        let mut faults = Vec::new();
        let mut needed = BTreeSet::new();
        for row in PAGE.lines().filter(|line| line.starts_with("| ")).skip(1) {
            let cells: Vec<&str> = row.split('|').map(str::trim).collect();
            let (title, versions) = (cells[1], cells[2]);
            for key in row.split('`').skip(1).step_by(2).filter(|key| !self.has(title, versions, key)) {
                match reasons.iter().find(|reason| reason.covers(title, key)) {
                    Some(reason) => _ = needed.insert((reason.why.as_str(), key)),
                    None => faults.push(format!("{title}: no advice has set {key}")),
                }
            }
        }
        for Reason { why, keys, .. } in reasons {
            let spare = keys.iter().filter(|key| !needed.contains(&(why.as_str(), key.as_str())));
            faults.extend(spare.map(|key| format!("{key} needs no reason: {why}")));
        }
        faults
    }

    /// Returns true if this key, or one below it, was set in one of a chart's versions.
    fn has(&self, title: &str, versions: &str, key: &str) -> bool {
        let id = title.split(',').next().unwrap().to_lowercase().replace(' ', "-");
        let mut proved = versions.split(", ").filter_map(|version| self.0.get(&format!("{id}-{version}"))).flatten();
        proved.any(|set| set == key || set.starts_with(&format!("{key}.")))
    }
}

impl Reason {
    fn covers(&self, title: &str, key: &str) -> bool {
        self.charts.iter().any(|start| title.starts_with(start)) && self.keys.iter().any(|own| own == key)
    }
}

#[test]
fn chart_key_must_be_set_by_tested_advice_or_have_an_exemption() {
    let reason =
        |key: &str| Reason { why: "why".to_owned(), charts: vec!["Harbor".to_owned()], keys: vec![key.into()] };
    let mut proved = ProvedKeys::default();
    let limit = HelmValueEdit::Set { key: "redis.internal.resources.limits.memory".to_owned(), value: "1Gi".into() };
    proved.add("harbor-1.4.0-dev", &[limit]);
    let mut faults = proved.list_faults(&[reason("persistence.enabled"), reason("redis.internal.resources")]);
    faults.retain(|fault| fault.starts_with("Harbor") || fault.ends_with("why"));
    let expected = [
        "Harbor: no advice has set redis.internal.livenessProbe",
        "Harbor: no advice has set persistence.persistentVolumeClaim.redis.size",
        "redis.internal.resources needs no reason: why",
    ];
    assert_eq!(faults, expected);
}
