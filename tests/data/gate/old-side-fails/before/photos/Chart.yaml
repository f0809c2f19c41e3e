apiVersion: v2
name: photos
version: 0.1.0
dependencies:
  - {name: photos, version: 1.0.0, repository: "https://charts.example.com"}
