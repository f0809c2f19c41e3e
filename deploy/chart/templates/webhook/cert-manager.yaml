{{- if and .Values.webhook.enabled (eq .Values.certificates.source "cert-manager") }}
{{- $name := include "plimsoll.name" . }}
{{- $issuer := .Values.certificates.certManager.issuerRef }}
{{- if not $issuer }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "-bootstrap") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "-authority") | nindent 2 }}
spec:
  isCA: true
  commonName: plimsoll authority
  secretName: {{ $name }}-authority
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {kind: Issuer, name: {{ $name }}-bootstrap}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "") | nindent 2 }}
spec:
  ca: {secretName: {{ $name }}-authority}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "-tls") | nindent 2 }}
spec:
  secretName: {{ $name }}-tls
  duration: 2160h
  renewBefore: 720h
  dnsNames: [{{ $name }}.{{ .Release.Namespace }}.svc, {{ $name }}.{{ .Release.Namespace }}.svc.cluster.local]
  usages: [digital signature, server auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {{ $issuer | default (dict "kind" "Issuer" "name" $name) | toJson }}
{{- end }}
