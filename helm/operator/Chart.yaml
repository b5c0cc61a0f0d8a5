apiVersion: v2
name: openlake-operator
description: The operator that runs OpenLakeCluster resources as storage pods
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.29.0-0"
keywords: [s3, object storage, erasure coding, nvme]
