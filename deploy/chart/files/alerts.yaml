# Prometheus alerts for Plimsoll's own webhook (docs/monitoring.md). `plimsoll generate alerts --webhook` prints them too.
groups:
  - name: plimsoll-webhook
    rules:
      - alert: PlimsollDown
        expr: absent(plimsoll_ready{job="plimsoll"} == 1)
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: No replica of the Plimsoll webhook is ready
          description: >-
            Under enforce, Redis workloads can't be created or changed; under observe and warn they pass unchecked.
            Check Plimsoll's Pods and their logs.
      - alert: PlimsollReplicaNotReady
        expr: up{job="plimsoll"} == 0 or plimsoll_ready{job="plimsoll"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A Plimsoll replica is not ready
          description: "{{ $labels.instance }} is not ready or can't be scraped. Read its log."
      # Only the API server knows of calls that never arrive.
      - alert: PlimsollCallsFailing
        expr: |-
          sum by(name) (rate(apiserver_admission_webhook_fail_open_count{name=~".+[.]plimsoll[.]dev"}[5m])) > 0
          or sum by(name) (rate(apiserver_admission_webhook_rejection_count{name=~".+[.]plimsoll[.]dev", error_type="calling_webhook_error"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The API server's calls to Plimsoll fail
          description: >-
            Calls to {{ $labels.name }} get no answer. The API server's log says why; check the caBundle, and any NetworkPolicy
            or firewall between the control plane and the Pods.
      - alert: PlimsollReviewsFailing
        expr: |-
          (sum(rate(plimsoll_reviews_total{job="plimsoll", result="error"}[5m])) or vector(0))
          + (sum(rate(plimsoll_requests_refused_total{job="plimsoll", code=~"5.."}[5m])) or vector(0))
          > 0.05 * (sum(rate(plimsoll_reviews_total{job="plimsoll"}[5m])) or vector(0))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Plimsoll's reviews end without a verdict
          description: >-
            More than 5% of the reviews fail or are refused for overload. Look for errors in the log; under overload, add replicas
            or memory.
      - alert: PlimsollLookupsFailing
        expr: |-
          sum(rate(plimsoll_lookups_total{job="plimsoll", result=~"unknown|late"}[5m]))
          / sum(rate(plimsoll_lookups_total{job="plimsoll"}[5m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Plimsoll can't read the objects around workloads
          description: >-
            {{ $value | humanizePercentage }} of the look-ups fail, so new servers must try again, or are not fully checked.
            Check Plimsoll's RBAC and the API server's latency.
      - alert: PlimsollSlow
        expr: histogram_quantile(0.99, sum by(hook, le) (rate(plimsoll_review_duration_seconds_bucket{job="plimsoll"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Plimsoll answers slowly
          description: >-
            The slowest 1% of the calls to /{{ $labels.hook }} take {{ $value | humanizeDuration }}, and the API server waits 3s.
            Check the Pods' CPU and the API server's latency.
      # The metric is 0 until a replica has a certificate.
      - alert: PlimsollCertificateExpiring
        expr: min(plimsoll_certificate_expiry_timestamp_seconds{job="plimsoll"} > 0) - time() < 7 * 24 * 3600
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: Plimsoll's certificate expires within a week
          description: >-
            It has {{ $value | humanizeDuration }} left; after that the API server can't call the webhook. Renew it, or read in
            the log why the renewal fails.
      - alert: PlimsollCertificateProblem
        expr: |-
          plimsoll_certificate_problem{job="plimsoll"} == 1
          or increase(plimsoll_certificate_reload_failures_total{job="plimsoll"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Plimsoll's certificate needs attention
          description: >-
            The Secret, the files or a caBundle are missing or wrong, so a new replica may not become ready. The log of
            {{ $labels.instance }} says what to do.
      - alert: PlimsollPolicyInvalid
        expr: max(plimsoll_policies_refused{job="plimsoll"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A RedisPolicy or RedisPolicyException has an error
          description: >-
            The last valid policies stay in force until a replica restarts. Read the status in
            `kubectl get redispolicies,redispolicyexceptions -A -o yaml`.
      - alert: PlimsollWatchFailing
        expr: plimsoll_watches_failing{job="plimsoll"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Plimsoll's policies may be stale
          description: "{{ $labels.instance }} can't watch policies, exceptions, quotas or namespaces. Its log names which."
