apiVersion: v2
name: photos
version: 2.0.0
