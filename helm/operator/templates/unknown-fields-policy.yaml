{{- /*
Refuses a write that adds an unknown field to a spec. The CRDs preserve such fields, so neither kubectl nor the API server does.

The policy compares the resource with the schema of the installed CRD, which is its parameter. A field that the resource already has is
accepted, because a later release may have written it. If the policy fails, the operator still reports the field.
*/ -}}
{{- if or .Values.crds.enabled .Values.rbac.create }}
{{- $name := printf "%s-%s-unknown-fields" .Release.Namespace (include "operator.fullname" .) }}

{{- /*
A line "PATH <tab> KEY <tab> KNOWN KEYS" for each unknown field of `at`, which is an object with its schema and path. CEL has no recursion, so
the expression is inserted into itself, once for each level of objects that a spec can have.
*/}}
{{- $level := `at.value.map(key, !(key in at.schema.properties)
  ? string(at.path) + '\t' + key + '\t' + at.schema.properties.filter(name,
      !at.schema.properties[name].?description.orValue('').startsWith('Not supported.')).join(' ') + '\n'
  : [at.schema.properties[key].?items.orValue(at.schema.properties[key])].filter(schema, has(schema.properties)).map(schema,
      (type(at.value[key]) == list
        ? variables.positions.filter(i, i < size(at.value[key])).map(i,
            {'value': dyn(at.value[key][i]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key + '[' + string(i) + ']')})
        : [{'value': dyn(at.value[key]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key)}]
      ).filter(at, type(at.value) == map).map(at, NEXT).join()).join()).join()` }}
{{- $search := "NEXT" }}
{{- range until 6 }}{{ $search = replace "NEXT" $level $search }}{{ end }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind: { apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition }
  {{- /* With its defaults, because server-side apply compares it as a whole. */}}
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [openlake.dev], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE], scope: "*" }
  matchConditions:
    - name: spec-changes
      expression: oldObject == null || object.spec != oldObject.spec
  variables:
    # As many as the longest list of objects has entries.
    - name: positions
      expression: {{ until 256 | toJson | quote }}
    - name: schema
      expression: params.spec.versions.filter(version, version.name == request.kind.version)[0].schema.openAPIV3Schema.properties.spec
    # For the new spec, and in an update also for the old one: a list of [path, key, known keys].
    - name: unknown
      expression: |-
        (oldObject == null ? [object] : [object, oldObject])
          .map(resource, {'value': dyn(resource.spec), 'schema': dyn(variables.schema), 'path': dyn('spec')})
          .map(at, {{ replace "NEXT" "''" $search | indent 8 | trim }})
          .map(text, text.split('\n').filter(line, line != '').map(line, line.split('\t')))
    - name: added
      expression: |-
        variables.unknown[0].filter(field,
          oldObject == null || !variables.unknown[1].exists(old, old[0] == field[0] && old[1] == field[1]))
    - name: key
      expression: variables.added[0][1]
    - name: known
      expression: variables.added[0][2].split(' ')
    # The letters that only one of the two names has, and the difference in length.
    - name: distances
      expression: |-
        [string(variables.key).lowerAscii()].map(key, variables.known.map(name, string(name).lowerAscii()).map(name,
          size(key.split('').filter(letter, !name.contains(letter))) + size(name.split('').filter(letter, !key.contains(letter))) +
          [size(key) - size(name), size(name) - size(key)].max()))[0]
    - name: nearest
      expression: variables.known[variables.distances.indexOf(variables.distances.min())]
  validations:
    - expression: size(variables.added) == 0
      message: the spec has an unknown field
      messageExpression: |-
        'unknown field "' + variables.added[0][0] + '.' + variables.key + '": expected ' + (
          !variables.key.matches('^[ -~]*$') ? 'a name in ASCII, without a character such as a no-break space'
          : variables.distances.min() <= 2 + size(variables.nearest) / 3 ? variables.nearest + ' (the nearest known field)'
          : 'one of ' + variables.known.join(', '))
{{- range $plural := list "openlakebuckets" "openlakeclusters" "openlakeusers" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-{{ $plural }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  paramRef: { name: {{ $plural }}.openlake.dev, parameterNotFoundAction: Allow }
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [openlake.dev], apiVersions: ["*"], resources: [{{ $plural }}], operations: [CREATE, UPDATE], scope: "*" }
{{- end }}
{{- end }}
