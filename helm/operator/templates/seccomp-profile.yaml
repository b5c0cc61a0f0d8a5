{{- /* Puts files/seccomp.json where kubelets look for profiles, for clusters with pod.seccompProfile: Localhost. */ -}}
{{- if .Values.seccompProfile.install }}
{{- $name := printf "%s-seccomp" (include "operator.fullname" .) }}
{{- $profile := .Files.Get "files/seccomp.json" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
data:
  node.json: |
    {{- $profile | fromJson | toJson | nindent 4 }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: openlake-seccomp
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: openlake-seccomp
        app.kubernetes.io/instance: {{ .Release.Name }}
      annotations:
        checksum/profile: {{ sha256sum $profile }}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      securityContext:
        # The folder belongs to root.
        runAsUser: 0
        {{- with .Values.seccompProfile.seLinuxOptions }}
        seLinuxOptions:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: copy
          image: {{ include "operator.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # The rename is atomic, so no container starts with a partial profile. The process then waits until it is terminated.
          command:
            - node
            - -e
            - |
              const { copyFileSync, renameSync } = require('node:fs');
              copyFileSync('/profile/node.json', '/host/node.json.new');
              renameSync('/host/node.json.new', '/host/node.json');
              Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
          resources:
            requests:
              cpu: 1m
              memory: 48Mi
            limits:
              memory: 96Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: profile
              mountPath: /profile
              readOnly: true
            - name: host
              mountPath: /host
      volumes:
        - name: profile
          configMap:
            name: {{ $name }}
        - name: host
          hostPath:
            path: {{ .Values.seccompProfile.folder }}/openlake
            type: DirectoryOrCreate
      {{- with .Values.seccompProfile.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.seccompProfile.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
