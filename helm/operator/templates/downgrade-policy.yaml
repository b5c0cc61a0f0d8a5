{{- /*
Refuses to replace the CRDs by ones that drop unknown fields, as a rollback to a chart with such CRDs would. The API server would then erase
every newer field from all resources. The policy outlives the release, as the CRDs do.
*/ -}}
{{- if .Values.crds.enabled }}
{{- $name := printf "%s-%s-crd-downgrade" .Release.Namespace (include "operator.fullname" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  {{- if .Values.crds.keep }}
  annotations:
    {{- include "operator.kept" . | nindent 4 }}
  {{- end }}
spec:
  {{- /* With its defaults, because server-side apply compares it as a whole. */}}
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: [v1]
        resources: [customresourcedefinitions]
        resourceNames: [openlakebuckets.openlake.dev, openlakeclusters.openlake.dev, openlakeusers.openlake.dev]
        operations: [UPDATE]
        scope: "*"
  variables:
    - name: preserves
      expression: |-
        [dyn(oldObject), dyn(object)].map(crd, crd.spec.versions.all(version,
          'x-kubernetes-preserve-unknown-fields' in version.schema.openAPIV3Schema.properties.spec))
  validations:
    - expression: "!variables.preserves[0] || variables.preserves[1]"
      message: >-
        this older CRD would erase newer fields from all resources: install the older chart with crds.enabled=false, as "Go back to the
        previous chart" in docs/operating/upgrading.md describes
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  {{- if .Values.crds.keep }}
  annotations:
    {{- include "operator.kept" . | nindent 4 }}
  {{- end }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
