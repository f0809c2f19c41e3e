# Reports of openreports.io, in which `plimsoll audit --watch` keeps its findings. For clusters that no other tool has given them.
#
# The fields of github.com/openreports/reports-api (config/crd, v1alpha1; Apache License 2.0), without their descriptions.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: reports.openreports.io
spec:
  group: openreports.io
  scope: Namespaced
  names: {kind: Report, listKind: ReportList, plural: reports, singular: report, shortNames: [reps]}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {}
    additionalPrinterColumns:
      - {name: Kind, type: string, jsonPath: .scope.kind, priority: 1}
      - {name: Name, type: string, jsonPath: .scope.name, priority: 1}
      - {name: Pass, type: integer, jsonPath: .summary.pass}
      - {name: Fail, type: integer, jsonPath: .summary.fail}
      - {name: Warn, type: integer, jsonPath: .summary.warn}
      - {name: Error, type: integer, jsonPath: .summary.error}
      - {name: Skip, type: integer, jsonPath: .summary.skip}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          configuration:
            type: object
            required: [limits]
            properties:
              limits:
                type: object
                properties:
                  maxResults: {type: integer}
                  statusFilter: {type: array, items: {type: string, enum: [pass, fail, warn, error, skip]}}
          source: {type: string}
          scope: &reference
            type: object
            x-kubernetes-map-type: atomic
            properties:
              apiVersion: {type: string}
              fieldPath: {type: string}
              kind: {type: string}
              name: {type: string}
              namespace: {type: string}
              resourceVersion: {type: string}
              uid: {type: string}
          scopeSelector: &selector
            type: object
            x-kubernetes-map-type: atomic
            properties:
              matchExpressions:
                type: array
                items:
                  type: object
                  required: [key, operator]
                  properties:
                    key: {type: string}
                    operator: {type: string}
                    values: {type: array, items: {type: string}}
              matchLabels: {type: object, additionalProperties: {type: string}}
          summary:
            type: object
            properties:
              error: {type: integer}
              fail: {type: integer}
              pass: {type: integer}
              skip: {type: integer}
              warn: {type: integer}
          results:
            type: array
            items:
              type: object
              required: [policy]
              properties:
                category: {type: string}
                message: {type: string}
                policy: {type: string}
                properties: {type: object, additionalProperties: {type: string}}
                resourceSelector: *selector
                resources: {type: array, items: *reference}
                result: {type: string, enum: [pass, fail, warn, error, skip]}
                rule: {type: string}
                scored: {type: boolean}
                severity: {type: string, enum: [critical, high, medium, low, info]}
                source: {type: string}
                timestamp:
                  type: object
                  required: [nanos, seconds]
                  properties:
                    nanos: {type: integer, format: int32}
                    seconds: {type: integer, format: int64}
---
# Plimsoll writes no ClusterReport. Policy Reporter waits for this kind once its group is served, and does not start without it.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterreports.openreports.io
spec:
  group: openreports.io
  scope: Cluster
  names: {kind: ClusterReport, listKind: ClusterReportList, plural: clusterreports, singular: clusterreport, shortNames: [creps]}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {}
    additionalPrinterColumns:
      - {name: Kind, type: string, jsonPath: .scope.kind, priority: 1}
      - {name: Name, type: string, jsonPath: .scope.name, priority: 1}
      - {name: Pass, type: integer, jsonPath: .summary.pass}
      - {name: Fail, type: integer, jsonPath: .summary.fail}
      - {name: Warn, type: integer, jsonPath: .summary.warn}
      - {name: Error, type: integer, jsonPath: .summary.error}
      - {name: Skip, type: integer, jsonPath: .summary.skip}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          configuration:
            type: object
            required: [limits]
            properties:
              limits:
                type: object
                properties:
                  maxResults: {type: integer}
                  statusFilter: {type: array, items: {type: string, enum: [pass, fail, warn, error, skip]}}
          source: {type: string}
          scope: &clusterReference
            type: object
            x-kubernetes-map-type: atomic
            properties:
              apiVersion: {type: string}
              fieldPath: {type: string}
              kind: {type: string}
              name: {type: string}
              namespace: {type: string}
              resourceVersion: {type: string}
              uid: {type: string}
          scopeSelector: &clusterSelector
            type: object
            x-kubernetes-map-type: atomic
            properties:
              matchExpressions:
                type: array
                items:
                  type: object
                  required: [key, operator]
                  properties:
                    key: {type: string}
                    operator: {type: string}
                    values: {type: array, items: {type: string}}
              matchLabels: {type: object, additionalProperties: {type: string}}
          summary:
            type: object
            properties:
              error: {type: integer}
              fail: {type: integer}
              pass: {type: integer}
              skip: {type: integer}
              warn: {type: integer}
          results:
            type: array
            items:
              type: object
              required: [policy]
              properties:
                category: {type: string}
                message: {type: string}
                policy: {type: string}
                properties: {type: object, additionalProperties: {type: string}}
                resourceSelector: *clusterSelector
                resources: {type: array, items: *clusterReference}
                result: {type: string, enum: [pass, fail, warn, error, skip]}
                rule: {type: string}
                scored: {type: boolean}
                severity: {type: string, enum: [critical, high, medium, low, info]}
                source: {type: string}
                timestamp:
                  type: object
                  required: [nanos, seconds]
                  properties:
                    nanos: {type: integer, format: int32}
                    seconds: {type: integer, format: int64}
