# With cert-manager: an authority of Plimsoll's own, and from it the certificate in Secret plimsoll-tls, renewed in time.
# Plimsoll follows the mounted files; the CA injector fills caBundle where the configurations name the Certificate (docs/reference/certificates.md).
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: plimsoll-bootstrap
  namespace: plimsoll-system
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: plimsoll-authority
  namespace: plimsoll-system
spec:
  isCA: true
  commonName: plimsoll authority
  secretName: plimsoll-authority
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {kind: Issuer, name: plimsoll-bootstrap}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: plimsoll
  namespace: plimsoll-system
spec:
  ca: {secretName: plimsoll-authority}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: plimsoll-tls
  namespace: plimsoll-system
spec:
  secretName: plimsoll-tls
  duration: 2160h
  renewBefore: 720h
  dnsNames: [plimsoll.plimsoll-system.svc, plimsoll.plimsoll-system.svc.cluster.local]
  usages: [digital signature, server auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {kind: Issuer, name: plimsoll}
