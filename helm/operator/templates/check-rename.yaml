{{- /*
Refuses to rename the operator's ServiceAccount while that would lock out a team. Its keys survive only if the running operator has
recorded its RoleBinding (operator/tenants/recorded-bindings.ts). Renders nothing.

A refused lookup fails the upgrade. So without a rename, this reads only the chart's own Deployment, as Helm does anyway.
Where the chart is rendered without a cluster, as by Argo CD, it checks nothing.
*/ -}}
{{- if and .Release.IsUpgrade .Values.rbac.create (.Capabilities.APIVersions.Has "openlake.dev/v1alpha2/OpenLakeUser") }}
{{- $next := include "operator.serviceAccount" . }}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace (include "operator.fullname" .) }}
{{- $previous := dig "spec" "template" "spec" "serviceAccountName" $next $running }}

{{- if ne $previous $next }}
{{- $watched := include "operator.namespaces" . | fromJsonArray }}
{{- $listed := concat $watched (include "operator.tenantNamespaces" . | fromJsonArray) }}

{{- /* The namespaces whose users have access, and of which their cluster has no record. */ -}}
{{- $unrecorded := list }}
{{- $records := dict }}
{{- range $home := $watched }}
  {{- range (lookup "openlake.dev/v1alpha1" "OpenLakeCluster" $home "").items }}
    {{- $_ := set $records (printf "%s/%s" $home .metadata.name) (dig "annotations" "openlake.dev/tenant-bindings" "{}" .metadata | fromJson) }}
  {{- end }}
{{- end }}
{{- range (lookup "openlake.dev/v1alpha2" "OpenLakeUser" "" "").items }}
  {{- $team := .metadata.namespace }}
  {{- $cluster := printf "%s/%s" (default $team .spec.clusterRef.namespace) .spec.clusterRef.name }}
  {{- $hasAccess := dig "status" "accessKeyId" "" . }}
  {{- range dig "status" "conditions" (list) . }}
    {{- if has .reason (list "NamespaceNotAllowed" "NamespaceNotEnabled") }}{{ $hasAccess = false }}{{ end }}
  {{- end }}
  {{- if and $hasAccess (hasKey $records $cluster) (not (has $team $listed)) }}
    {{- if not (hasKey (get $records $cluster) $team) }}{{ $unrecorded = append $unrecorded $team }}{{ end }}
  {{- end }}
{{- end }}

{{- /* Those of them in which only the previous account has a RoleBinding. The chart's own bindings follow its values. */ -}}
{{- $endangered := list }}
{{- range $team := uniq $unrecorded | sortAlpha }}
  {{- $accounts := list }}
  {{- range (lookup "rbac.authorization.k8s.io/v1" "RoleBinding" $team "").items }}
    {{- if ne (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name }}
      {{- range .subjects }}
        {{- if and (eq .kind "ServiceAccount") (eq (default "" .namespace) $.Release.Namespace) }}{{ $accounts = append $accounts .name }}{{ end }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if and (has $previous $accounts) (not (has $next $accounts)) }}{{ $endangered = append $endangered $team }}{{ end }}
{{- end }}

{{- if $endangered }}
{{- $hazard := printf "Renaming the operator's ServiceAccount from %s to %s would lock out the users of these namespaces: %s" $previous $next (join ", " $endangered) }}
{{- $cause := "The running operator has not recorded their RoleBindings yet" }}
{{- $remedy := printf "Upgrade without the rename first, and rename once the new operator runs. Or first add the ServiceAccount %s to the subjects of those RoleBindings" $next }}
{{- fail (printf "%s. %s. %s." $hazard $cause $remedy) }}
{{- end }}
{{- end }}
{{- end }}
