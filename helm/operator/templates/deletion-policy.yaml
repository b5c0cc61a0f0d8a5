{{- /*
Refuses to delete a namespace, CRD or PriorityClass with the label openlake.dev/protected, as `kubectl delete -f install.yaml` would.

That command deletes this policy too, and no policy can protect a policy. So it has a finalizer, with which it stays in effect, and a second
run is refused like the first.
*/ -}}
{{- if .Values.deletionProtection }}
{{- $name := printf "%s-%s-deletion" .Release.Namespace (include "operator.fullname" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    {{- include "operator.kept" . | nindent 4 }}
  finalizers: [openlake.dev/protection]
spec:
  {{- /* With its defaults, because server-side apply compares it as a whole. */}}
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels: { openlake.dev/protected: "true" }
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], resources: [namespaces], operations: [DELETE], scope: "*" }
      - { apiGroups: [apiextensions.k8s.io], apiVersions: [v1], resources: [customresourcedefinitions], operations: [DELETE], scope: "*" }
      - { apiGroups: [scheduling.k8s.io], apiVersions: [v1], resources: [priorityclasses], operations: [DELETE], scope: "*" }
  validations:
    - expression: "false"
      reason: Forbidden
      messageExpression: >-
        'it is kept, because OpenLake clusters or their master keys depend on it. To delete it, first run: kubectl label ' +
        request.resource.resource + ' ' + oldObject.metadata.name + ' openlake.dev/protected-'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    {{- include "operator.kept" . | nindent 4 }}
  finalizers: [openlake.dev/protection]
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
