//! Names Helm values in the findings on an operator's resource that a known chart rendered, since its user edits those.

use serde_json::Value;

use crate::rules::{Finding, FixSideEffect, ViolationRemark};
use crate::workload::{OpsTreeChart, ParentChart};

const FILE_FIELD: &str = "additionalRedisConfig";

pub(crate) struct OperatorChartMessages<'a> {
    chart: OpsTreeChart,
    parent: Option<&'a ParentChart>,
}

impl<'a> OperatorChartMessages<'a> {
    /// Returns `None` unless a known chart rendered `resource`.
    pub(crate) fn for_resource(
        resource: &Value,
        parent: Option<&'a ParentChart>,
        values: Option<&Value>,
    ) -> Option<Self> {
        let chart = OpsTreeChart::recognise(resource, parent.map_or("", |parent| &parent.prefix), values)?;
        Some(Self { chart, parent })
    }

    pub(crate) fn rewrite(&self, violation: &mut Finding) {
        let advice = violation.fix.as_ref().map(|fix| fix.description.clone()).unwrap_or_default();
        let fields: Vec<&str> = split_at_fields(&advice).into_iter().filter(|piece| is_field(piece)).collect();
        violation.rewrite_texts(|text| self.name_values(text));
        if fields.iter().any(|field| self.chart.takes_file_for(field)) {
            // A server reads the file at its start, under every version of the operator.
            violation.remarks.retain(|remark| {
                !matches!(
                    remark,
                    ViolationRemark::Condition { .. } | ViolationRemark::Cost(FixSideEffect::AppliedAfterStart(_))
                )
            });
        }
        if fields.iter().any(|field| self.chart.find_key_to_advise(field).is_some()) {
            let mut clauses = vec![self.name_values(&advice)];
            clauses.extend(fields.iter().filter_map(|field| self.chart.describe_companion_values(field)));
            clauses.dedup();
            let installed = self.parent.map_or(self.chart.name, |parent| &parent.name);
            let advice = format!("{} (Helm values of {installed})", clauses.join("; "));
            violation.set_helm_values_advice(advice, violation.options().to_vec());
        }
        if let Some(field) = fields.iter().find(|field| self.chart.find_key_to_advise(field).is_none()) {
            violation
                .remarks
                .push(ViolationRemark::Caveat(format!("chart {} has no value for {field}", self.chart.name)));
        }
    }

    /// Returns `text` with the chart's value in place of each field of the resource that has one.
    pub(crate) fn name_values(&self, text: &str) -> String {
        let mut named = String::new();
        for piece in split_at_fields(text) {
            let key = if is_field(piece) { self.chart.find_key_to_advise(piece) } else { None };
            named.push_str(key.as_deref().unwrap_or(piece));
        }
        named
    }
}

fn is_field(piece: &str) -> bool {
    piece.starts_with("spec.") || piece == FILE_FIELD
}

/// Splits a text into its words and paths, such as `spec.env[0].name`, and the characters between them.
fn split_at_fields(text: &str) -> Vec<&str> {
    let mut pieces = Vec::new();
    for word in text.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric() && !".[]".contains(letter)) {
        let path = word.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric() && letter != ']');
        pieces.extend(<[&str; 2]>::from(word.split_at(path.len())));
    }
    pieces
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::OperatorChartMessages;
    use crate::workload::ParentChart;

    #[test]
    fn names_the_values_of_an_aliased_dependency() {
        let labels = json!({"helm.sh/chart": "cache-0.17.4", "app.kubernetes.io/component": "middleware"});
        let resource = json!({"apiVersion": "redis.redis.opstreelabs.in/v1beta2", "kind": "RedisCluster", "metadata": {"labels": labels}});
        assert!(OperatorChartMessages::for_resource(&resource, None, None).is_none());
        let parent = ParentChart { name: "shop".to_owned(), prefix: "cache.".to_owned() };
        let chart = OperatorChartMessages::for_resource(&resource, Some(&parent), None).unwrap();
        assert_eq!(
            chart.name_values("spec.redisLeader.pdb.enabled, spec.port (é) and spec.redisConfig.dynamicConfig."),
            "cache.redisCluster.leader.pdb.enabled, spec.port (é) and cache.externalConfig.data."
        );
    }
}
