apiVersion: v2
name: photos
version: 0.1.0
dependencies:
  - {name: photos, version: 2.0.0, repository: "https://charts.example.com"}
