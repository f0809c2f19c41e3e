apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: apps, namespace: argocd}
spec:
  goTemplate: true
  generators:
    - list:
        elements: [{name: photos}]
  template:
    metadata: {name: "{{ .name }}"}
    spec:
      project: default
      source: {repoURL: "https://git.example.com/ops.git", path: "{{ .name }}"}
      destination: {server: "https://kubernetes.default.svc", namespace: "{{ .name }}"}
