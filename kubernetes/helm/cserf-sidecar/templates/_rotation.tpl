{{/* A CronJob that runs `serf rotate-key` beside a short-lived member, like the kustomize component sidecar-key-rotation.
If a Job fails or is interrupted, the next one resumes the rotation. */}}
{{- define "cserf-sidecar.rotation" -}}
{{- $values := include "cserf-sidecar.values" . | fromJson }}
{{- $rotation := merge $values.encryption.rotation (include "cserf-sidecar.defaults" . | fromYaml).encryption.rotation }}
{{- $key := include "cserf-sidecar.encryption" . | fromJson }}
{{- if not $key.secret }}
{{- fail "cserf-sidecar.encryption.rotation needs the Secret that has the key; name it for SERF_AGENT_ENCRYPT_KEY in cserf-sidecar.extraEnv" }}
{{- end }}
{{- /* A CronJob's name is limited to 52 characters, because its Jobs append a suffix. */}}
{{- $name := include "cserf-sidecar.name" . }}
{{- if gt (len $name) 39 }}{{ $name = printf "%s-%s" (trunc 32 $name) (sha256sum $name | trunc 6) }}{{ end }}
{{- $name = printf "%s-key-rotation" $name }}
{{- $metadata := set (include "cserf-sidecar.metadata" (list . "") | fromYaml) "name" $name | toJson }}
{{- $pod := include "cserf-sidecar.rotationPod" (list . $rotation $key) | fromYaml }}
{{- $_ := set $pod "serviceAccountName" $name }}
{{- include "cserf-sidecar.mergePatch" (list $pod ($rotation.pod | default dict)) }}
{{- /* Other charts share this value. They use a list or a single entry, which is a name or a map with one. */}}
{{- $pullSecrets := (.Values.global).imagePullSecrets }}
{{- range kindIs "slice" $pullSecrets | ternary $pullSecrets (list $pullSecrets) }}
{{- $secret := (kindIs "map" . | ternary . (dict "name" .)).name }}
{{- if and $secret (not (kindIs "bool" $secret)) }}
{{- $_ := set $pod "imagePullSecrets" (append ($pod.imagePullSecrets | default list) (dict "name" (toString $secret)) | uniq) }}
{{- end }}
{{- end }}
{{- $start := toDate "2006-01-02" "2000-01-01" }}
{{- $end := $start | mustDateModify $rotation.settle | mustDateModify $rotation.wait }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ quote $key.secret }}], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}}
---
# Lets the Job reach the API server and all members, even in a namespace that denies egress. Its pod has no application.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ $metadata }}
spec:
  podSelector:
    matchLabels: {cserf/key-rotation: "true"}
  policyTypes: [Egress]
  egress: [{}]
---
apiVersion: batch/v1
kind: CronJob
metadata: {{ $metadata }}
spec:
  schedule: {{ quote $rotation.schedule }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      backoffLimit: 3
      # The two waits of the rotation, plus 45 minutes.
      activeDeadlineSeconds: {{ sub (unixEpoch $end | atoi) (unixEpoch $start | atoi) | add 2700 }}
      template:
        metadata:
          labels:
            {{- include "cserf-sidecar.labels" . | nindent 12 }}
            cserf/key-rotation: "true"
        spec:
          {{- toYaml $pod | nindent 10 }}
{{- end }}

{{/* Takes the root context, the rotation's values and the result of cserf-sidecar.encryption. The agent is the
application's sidecar, without what belongs to the application or needs its volumes. */}}
{{- define "cserf-sidecar.rotationPod" -}}
{{- $rotation := index . 1 }}
{{- $key := index . 2 }}
{{- $agent := include "cserf-sidecar.container" (index . 0) | fromYamlArray | first }}
{{- $volumes := include "cserf-sidecar.volumes" (index . 0) }}
{{- $own := dict "SERF_AGENT_TAG_PURPOSE" "key-rotation" "SERF_ONLY_TAGS" "namespace node purpose" "SERF_RPC_ADDR" "" }}
{{- range splitList " " "SERVICES CHECKS TAGS TAGS_FILE ROLE EVENT_HANDLERS HANDLER_DIR SNAPSHOT_PATH REJOIN_AFTER_LEAVE RPC_ADDR RPC_AUTH RPC_AUTH_FILE" }}
{{- $_ := set $own (print "SERF_AGENT_" .) "" }}
{{- end }}
{{- $env := list }}
{{- range $agent.env }}{{ if not (hasKey $own .name) }}{{ $env = append $env . }}{{ end }}{{ end }}
{{- range $variable, $value := $own }}{{ $env = append $env (dict "name" $variable "value" $value) }}{{ end }}
{{- $shared := pick $agent "image" "imagePullPolicy" "securityContext" "resources" }}
{{- $agent = merge (dict "env" $env) (pick $agent "name" "restartPolicy" "envFrom") $shared }}
{{- $_ := set $agent "startupProbe" (include "cserf-sidecar.defaultContainer" . | fromYaml).startupProbe }}
{{- if $volumes }}{{ $_ := set $agent "volumeMounts" (include "cserf-sidecar.keyringFields" . | fromYaml).volumeMounts }}{{ end }}
restartPolicy: Never
initContainers:
  - {{ toJson $agent }}
  # An agent that has not joined would resume a rotation without the other members.
  - name: join
    command: [/app/serf, wait, -alive=2, -timeout=2m]
    {{- toYaml $shared | nindent 4 }}
containers:
  - name: rotate
    command:
      - /app/serf
      - rotate-key
      - -secret={{ $key.secret }}
      - -key={{ $volumes | empty | ternary ($key.entry | default "SERF_AGENT_ENCRYPT_KEY") "keyring.json" }}
      - -settle={{ $rotation.settle }}
      - -wait={{ $rotation.wait }}
    {{- toYaml $shared | nindent 4 }}
{{- with $volumes }}
volumes:
  {{- . | nindent 2 }}
{{- end }}
{{- end }}
