apiVersion: v2
name: openlake-cluster
description: One OpenLakeCluster resource. Requires the openlake-operator chart
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.30.0-0"
keywords: [s3, object storage, erasure coding, nvme]
