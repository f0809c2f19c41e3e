{{- if .Values.valkey.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: photos-valkey}
spec:
  selector: {matchLabels: {app: valkey}}
  template:
    metadata: {labels: {app: valkey}}
    spec:
      containers: [{name: valkey, image: "valkey/valkey:9.1.0"}]
{{- end }}
