apiVersion: v2
name: plimsoll
description: An admission webhook and continuous audit for Redis and Valkey on Kubernetes
type: application
version: 0.13.0
appVersion: 0.13.0
kubeVersion: ">=1.30.0-0"
keywords: [redis, valkey, admission-webhook, policy]
annotations:
  artifacthub.io/license: Apache-2.0
