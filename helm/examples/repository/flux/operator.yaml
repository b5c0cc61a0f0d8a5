# The operator, from the chart that push.sh has published. Only Flux reads this directory.
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: openlake-operator
  namespace: openlake
spec:
  interval: 1h
  url: oci://registry.example.com/openlake/openlake-operator
  ref:
    tag: "0.6.0"
  layerSelector:
    mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
    operation: copy
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: openlake-operator
  namespace: openlake
spec:
  interval: 10m
  releaseName: openlake-operator
  chartRef:
    kind: OCIRepository
    name: openlake-operator
  install:
    remediation: { retries: 3 }
