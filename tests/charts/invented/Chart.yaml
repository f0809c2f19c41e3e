apiVersion: v2
name: tidepool
version: 1.0.0
home: https://charts.example
