{{- if .Values.redis }}{{ fail "The Redis subchart is gone; use valkey." }}{{ end }}
