{{- /* A template, because Helm never upgrades a chart's crds/ directory. `npm run generate` copies files/crds from crds/. */ -}}
{{- if .Values.crds.enabled }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $text := $.Files.Get $path }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: {{ ($text | fromYaml).metadata.name }}
  labels:
    {{- include "operator.protectedLabels" $ | nindent 4 }}
  {{- if $.Values.crds.keep }}
  annotations:
    {{- include "operator.kept" $ | nindent 4 }}
  {{- end }}
{{ regexFind "(?s)\nspec:\n.*" $text | trim }}
{{- end }}
{{- end }}
