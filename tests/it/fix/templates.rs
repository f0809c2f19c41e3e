//! The repository's own charts: their values, and the literals in their templates.

use super::edits_marked;

const CHART: (&str, &str) = ("Chart.yaml", "apiVersion: v2\nname: shop\nversion: 0.1.0\n");

/// Makes the template of a Deployment whose container goes on with these lines.
fn deployment(container: &str) -> String {
    let head = "\
{{- /* The cache:
  one Pod. */}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-cache
spec:
  template:
    spec:
      containers:
        - name: redis
          image: redis:8.6.6
";
    format!("{head}{container}")
}

const ARGS: &str = "«¦          args:\n            - --maxmemory\n            - {{ include \"shop.maxmemoryOfLimit\" \
    (dict \"limit\" (($.Values.redis.resources).limits).memory \"share\" 0.75) }}\n»";
const RESOURCES: &str = "          resources: {{ toJson .Values.redis.resources }}\n";
const VALUES: &str = "\
web:
  resources:
    requests: {memory: 64Mi}
    limits: {memory: 256Mi}
redis:
  resources:
    requests: {memory: 64Mi} # small
    limits: {memory: 256Mi}
";

/// Marks the helper that is added to the end of a file.
fn helper() -> String {
    format!("«¦{}»", include_str!("../../../src/fix/helm/maxmemory.tpl").replace("NAME", "shop.maxmemoryOfLimit"))
}

#[test]
fn maxmemory_follows_the_limit_and_a_default_request_rises_only_with_unsafe() {
    let template = deployment(&format!("{ARGS}{RESOURCES}"));
    let helpers = format!("{{{{/* Names. */}}}}\n{}", helper());
    for (arguments, request, said) in [
        (".", "64Mi", "a release with a lower limit would be refused"),
        (". --unsafe", "«64Mi¦256Mi»", "with redis.resources.requests.memory, in ./values.yaml"),
    ] {
        let values = VALUES.replace("64Mi} #", &format!("{request}}} #"));
        let files = [
            CHART,
            ("values.yaml", &values),
            ("templates/redis.yaml", &template),
            ("templates/_helpers.tpl", &helpers),
        ];
        let arguments = format!("{arguments} --rule maxmemory-missing,memory-request-below-limit");
        let Some(answer) = edits_marked("fix::maxmemory_follows", &arguments, &files) else { return };
        assert!(answer.code == 0 && answer.out.contains(said), "{}", answer.out);
    }
}

#[test]
fn literals_are_changed_and_added_outside_conditions() {
    let template = deployment(
        "          args:
            - --appendonly
            - 'no'
            {{- if .Values.quiet }}
            - --loglevel
            - {{ .Values.level }}
            {{- end }}
«¦            - --maxmemory
            - {{ include \"shop.maxmemoryOfLimit\" (dict \"limit\" $.Values.redis.memoryLimit \"share\" 0.75) }}
»          readinessProbe:
            tcpSocket: {port: {{ .Values.port }}}
            {{- with .Values.period }}
            periodSeconds: {{ . }}
            {{- end }}
«¦            timeoutSeconds: 5
»          {{- with .Values.livenessProbe }}
          livenessProbe:
            {{- toYaml . | nindent 12 }}
          {{- end }}
«¦          resources:
            limits:
              memory: {{ $.Values.redis.memoryLimit }}
            requests:
              memory: {{ $.Values.redis.memoryLimit }}
»      restartPolicy: Always
",
    ) + &helper();
    let values = "port: 6379\nperiod: 9\nquiet: true\nlevel: warning\n\
                  livenessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 30, timeoutSeconds: «1¦5»}\n«¦redis:\n  memoryLimit: 512Mi\n»";
    let files = [CHART, ("values.yaml", values), ("templates/redis.yaml", &template)];
    edits_marked("fix::literals_are_changed", ". --memory 512Mi", &files);
}

#[test]
fn maxmemory_goes_into_the_configuration_that_the_server_reads() {
    let server = deployment(
        "          args: [/conf/redis.conf]
          resources: {limits: {memory: 256Mi}}
          volumeMounts: [{name: conf, mountPath: /conf}]
      volumes: [{name: conf, configMap: {name: conf}}]
",
    )
    .replace("args: [/conf/redis.conf]", "command: [sh, -c, 'exec redis-server /conf/redis.conf']");
    let head = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: conf}\ndata:\n  redis.conf: |\n";
    for (lines, values, file) in [
        ("    maxmemory {{ .Values.size }}\n", "size: «'0'¦'192mb'»\n", ""),
        ("    maxmemory «0¦192mb»\n    {{- if .Values.aof }}\n    appendonly yes\n    {{- end }}\n", "aof: true\n", ""),
        ("    {{- .Files.Get \"redis.conf\" | nindent 4 }}\n", "", "# Ours.\nmaxmemory «0¦192mb»\n"),
    ] {
        let config = format!("{head}{lines}");
        let templates = [("templates/redis.yaml", server.as_str()), ("templates/config.yaml", &config)];
        let files = [&templates[..], &[CHART, ("values.yaml", values), ("redis.conf", file)]].concat();
        edits_marked("fix::maxmemory_goes_into", ".", &files);
    }
}

#[test]
fn chart_default_is_not_written_if_it_does_not_fit_another_values_file() {
    let template = deployment(&format!("          args: [--maxmemory, '{{{{ .Values.size }}}}']\n{RESOURCES}"));
    let values = format!("{VALUES}size: '0'\n");
    let large = "redis: {resources: {requests: {memory: 8Gi}, limits: {memory: 8Gi}}}\n";
    let files = [CHART, ("values.yaml", &values), ("values-large.yaml", large), ("templates/redis.yaml", &template)];
    let Some(answer) = edits_marked("fix::a_values_file_beside", ".", &files) else { return };
    assert!(answer.out.contains("values-large.yaml reads the same file"), "{}", answer.out);
}

#[test]
fn value_shared_with_another_workload_is_not_changed() {
    let web = "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\n\
               spec: {template: {spec: {containers: [{name: web, image: nginx, resources: {{ toJson .Values.resources }} }]}}}\n";
    let template = deployment(&format!("          resources: {{{{ toJson .Values.resources }}}}\n{web}"));
    let values = "resources: {requests: {memory: 64Mi}, limits: {memory: 256Mi}}\n";
    let files = [CHART, ("values.yaml", values), ("templates/all.yaml", &template)];
    let Some(answer) =
        edits_marked("fix::a_value_that_another", ". --unsafe --rule memory-request-below-limit", &files)
    else {
        return;
    };
    assert!(answer.out.contains("requests/memory of Deployment default/web"), "{}", answer.out);
}

#[test]
fn a_limit_is_not_written_without_its_maxmemory() {
    let template = format!("# Code generated by a script. DO NOT EDIT.\n{}", deployment(RESOURCES));
    let files = [CHART, ("values.yaml", "redis: {resources: {}}\n"), ("templates/redis.yaml", &template)];
    let Some(answer) = edits_marked("fix::a_limit_is_not_written", ". --memory 512Mi", &files) else { return };
    assert!(answer.out.contains("it is generated") && answer.out.contains("only written together"), "{}", answer.out);
    assert!(answer.out.contains("docs/adopt.md#a-limit-that") && !answer.out.contains("pipe"), "{}", answer.out);
}

#[test]
fn limit_is_raised_in_a_chart_that_takes_no_maxmemory() {
    let template = format!("# Code generated by a script. DO NOT EDIT.\n{}", deployment(RESOURCES));
    let values = "redis:\n  resources:\n    requests: {memory: «16Mi¦512Mi»}\n    limits: {memory: «64Mi¦512Mi»}\n";
    let files = [
        CHART,
        ("values.yaml", "redis: {resources: {}}\n"),
        ("templates/redis.yaml", &template),
        ("mine.yaml", values),
    ];
    let arguments = ". --values mine.yaml --release-name shop --workload shop-cache --memory 512Mi";
    let Some(answer) = edits_marked("fix::limit_is_raised_in_a_chart", arguments, &files) else { return };
    assert!(answer.out.contains("deploy the raised limit, and then run `plimsoll adopt`"), "{}", answer.out);
}

#[test]
fn limit_is_not_written_if_another_release_would_get_no_maxmemory() {
    let template = deployment(&format!("          args: {{{{ toJson .Values.args }}}}\n{RESOURCES}"));
    let values = [("values.yaml", "args: []\nredis: {resources: {}}\n"), ("values-large.yaml", "args: [--save, '']\n")];
    let files = [CHART, values[0], values[1], ("templates/redis.yaml", &template)];
    let Some(answer) = edits_marked(
        "fix::a_limit_does_not_reach",
        ". --memory 512Mi --unsafe --rule memory-limit-missing,maxmemory-missing",
        &files,
    ) else {
        return;
    };
    assert!(answer.out.contains("only written together"), "{}", answer.out);
}

#[test]
fn a_diff_shows_a_template_without_its_passwords() {
    let container = "          env:\n          - name: REDIS_PASSWORD\n            value: hunter2\n\
                     {{- /* Sized. */}}\n          resources: {limits: {memory: 256Mi}}\n";
    let files = [CHART, ("templates/redis.yaml", &deployment(container))];
    let Some(answer) = edits_marked("fix::a_diff_shows_a_template", "--diff .", &files) else { return };
    assert!(answer.out.contains("+            - 192mb") && answer.out.contains("REDIS_PASSWORD"), "{}", answer.out);
    assert!(answer.code == 1 && !answer.out.contains("hunter2"), "{}", answer.out);
}

#[test]
fn value_that_only_a_declined_edit_would_read_is_not_offered() {
    let files = [
        CHART,
        ("values.yaml", include_str!("../../data/queue-chart/values.yaml")),
        ("values.dev.yaml", include_str!("../../data/queue-chart/values.dev.yaml")),
        ("templates/queue.yaml", include_str!("../../data/queue-chart/templates/queue.yaml")),
        ("mine.yaml", "{}\n"),
    ];
    let arguments = ". --values mine.yaml --release-name queue --workload queue --memory 2176Mi";
    let Some(answer) = edits_marked("fix::value_that_only_a_declined", arguments, &files) else { return };
    assert!(answer.out.contains("not written") && !answer.out.contains("memoryLimit"), "{}", answer.out);
}
