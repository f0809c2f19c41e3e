//! For a chart with the labels and keys of OpsTree's, `fix` and the advice name Helm values.

use super::deployed::read;
use crate::support::repository::Repository;

const TEMPLATE: &str = r#"{{- $own := .Values.redisStandalone }}
{{- $config := dict }}
{{- if and $own.dynamicConfig DYNAMIC }}{{ $_ := set $config "dynamicConfig" $own.dynamicConfig }}{{ end }}
{{- if .Values.externalConfig.enabled }}{{ $_ := set $config "additionalRedisConfig" "cache-lines" }}
apiVersion: v1
kind: ConfigMap
metadata: {name: cache-lines}
data: {redis-additional.conf: {{ quote .Values.externalConfig.data }} }
{{- end }}
---
apiVersion: redis.redis.opstreelabs.in/v1beta2
kind: Redis
metadata:
  name: cache
  labels: {helm.sh/chart: {{ .Chart.Name }}-0.16.9, app.kubernetes.io/component: middleware}
spec:
  kubernetesConfig: {image: "quay.io/opstree/redis:v7.0.15", resources: {{ toJson $own.resources }} }
  {{- with $config }}
  redisConfig: {{ toJson . }}
  {{- end }}
"#;

#[test]
fn advice_and_fix_use_the_values_that_the_charts_version_has() {
    for (has_dynamic, key) in [(true, "redisStandalone.dynamicConfig"), (false, "externalConfig.data")] {
        let template = TEMPLATE.replace("DYNAMIC", &has_dynamic.to_string());
        let dynamic = if has_dynamic { ", dynamicConfig: []" } else { "" };
        let defaults =
            format!("redisStandalone: {{resources: {{}}{dynamic}}}\nexternalConfig: {{enabled: false, data: hz 77}}\n");
        let files = [
            ("vendor/redis/Chart.yaml", "apiVersion: v2\nname: redis\nversion: 0.16.9\n"),
            ("vendor/redis/values.yaml", &defaults),
            ("vendor/redis/templates/redis.yaml", &template),
            ("prod.yaml", "redisStandalone:\n  resources: {limits: {memory: 512Mi}, requests: {memory: 64Mi}}\n"),
        ];
        let Some(repository) = Repository::with_tools("fix::opstree", &files) else { return };
        let repository = repository.committed();
        let advice = repository.check(". --values prod.yaml --all").out;
        assert!(advice.contains(&format!("`maxmemory 238mb` to {key}")), "{advice}");
        assert!(advice.contains("redisStandalone.resources") && advice.contains("(Helm values of redis)"), "{advice}");
        assert_eq!(
            advice.contains(&format!("238mb` to {key}; also set externalConfig.enabled to true")),
            !has_dynamic,
            "{advice}"
        );
        assert!(!advice.contains("spec.kubernetesConfig") && !advice.contains("spec.redisConfig"), "{advice}");

        let said = repository.plimsoll("fix . --values prod.yaml --new --unsafe").out;
        assert!(!said.contains("spec.kubernetesConfig") && !said.contains("spec.redisConfig"), "{said}");
        assert_eq!(read(&repository, "prod.yaml").contains("dynamicConfig"), has_dynamic, "{said}");
        let rendered = repository.shell("helm template vendor/redis -f prod.yaml");
        assert!(
            rendered.contains("maxmemory 238mb") && rendered.contains("client-output-buffer-limit"),
            "{said}{rendered}"
        );
        assert!(!rendered.contains("64Mi") && !rendered.contains("hz 77"), "{said}{rendered}");
    }
}
