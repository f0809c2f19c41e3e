apiVersion: v2
name: shop
version: 1.0.0
dependencies:
  - {name: postgresql, version: 15.5.38, repository: "https://charts.example.com"}
