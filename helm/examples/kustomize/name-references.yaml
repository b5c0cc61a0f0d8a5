# Lets Kustomize's namePrefix and nameSuffix follow the references to buckets and users. List this file under `configurations`.
nameReference:
  - group: openlake.dev
    kind: OpenLakeBucket
    fieldSpecs:
      - { kind: OpenLakeUser, path: spec/buckets/name }
  # A user's Secret has the user's name by default.
  - group: openlake.dev
    kind: OpenLakeUser
    fieldSpecs:
      - { kind: OpenLakeUser, path: spec/secretName }
      - { kind: Pod, path: spec/containers/envFrom/secretRef/name }
      - { kind: Pod, path: spec/containers/env/valueFrom/secretKeyRef/name }
      - { kind: Pod, path: spec/initContainers/envFrom/secretRef/name }
      - { kind: Pod, path: spec/initContainers/env/valueFrom/secretKeyRef/name }
      - { kind: Pod, path: spec/volumes/secret/secretName }
      - { kind: Pod, path: spec/volumes/projected/sources/secret/name }
      # Jobs, Deployments and other workloads with a pod template.
      - { path: spec/template/spec/containers/envFrom/secretRef/name }
      - { path: spec/template/spec/containers/env/valueFrom/secretKeyRef/name }
      - { path: spec/template/spec/initContainers/envFrom/secretRef/name }
      - { path: spec/template/spec/initContainers/env/valueFrom/secretKeyRef/name }
      - { path: spec/template/spec/volumes/secret/secretName }
      - { path: spec/template/spec/volumes/projected/sources/secret/name }
      - { kind: CronJob, path: spec/jobTemplate/spec/template/spec/containers/envFrom/secretRef/name }
      - { kind: CronJob, path: spec/jobTemplate/spec/template/spec/containers/env/valueFrom/secretKeyRef/name }
      - { kind: CronJob, path: spec/jobTemplate/spec/template/spec/initContainers/envFrom/secretRef/name }
      - { kind: CronJob, path: spec/jobTemplate/spec/template/spec/initContainers/env/valueFrom/secretKeyRef/name }
      - { kind: CronJob, path: spec/jobTemplate/spec/template/spec/volumes/secret/secretName }
      - { kind: CronJob, path: spec/jobTemplate/spec/template/spec/volumes/projected/sources/secret/name }
