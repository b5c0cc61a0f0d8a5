apiVersion: v2
name: openlake-operator
description: Kubernetes operator for OpenLake, an S3-compatible, erasure-coded object store
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.30.0-0"
keywords: [s3, object storage, erasure coding, nvme]
