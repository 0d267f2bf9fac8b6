{{/* The cluster's key. Unless the values say otherwise, it is in the Secret CLUSTER-serf-sidecar-key, and reaches the agent
in a variable, so the pod needs no volume. Only a chart that sees the cluster generates that Secret. If it is only rendered,
every lookup is empty, and the pods wait for the Secret.

A library cannot find the workloads that include it, so two annotations on the release's headless Service record what
they use, for the next upgrade and for other releases of the same cluster:

  cserf/key-secret        the name of that Secret, unless the values supply the key
  cserf/encryption-step   0 without a key, or 1 to 3 as in the table of docs/encryption.md; absent if it is not known */}}

{{/* JSON with `setting`, the agent's setting `encryption`; `secret` and `entry`, where the key is, as far as that is
known; and `isDefault`, which is true if the chart has chosen that Secret. */}}
{{- define "cserf-sidecar.encryption" -}}
{{- $values := include "cserf-sidecar.values" . | fromJson }}
{{- $settings := $values.settings | default dict }}
{{- $key := dict "setting" $settings.encryption "secret" ($values.encryption).keyringSecret }}
{{- $keyVariable := "\"\\w*(ENCRYPT_KEY|ENCRYPT_KEY_FILE|KEYRING_FILE)\"" }}
{{- $hasKey := or $key.secret $settings.keyring_file $settings.encrypt_key_file }}
{{- range $values.extraEnv }}
{{- if eq .name "SERF_AGENT_ENCRYPTION" }}{{ $_ := set $key "setting" (.value | default "required") }}{{ end }}
{{- if and (hasPrefix "SERF_AGENT_" .name) (regexMatch $keyVariable (quote .name)) }}{{ $hasKey = true }}{{ end }}
{{- if eq .name "SERF_AGENT_ENCRYPT_KEY" }}
{{- with (.valueFrom).secretKeyRef }}{{ $key = merge $key (dict "secret" .name "entry" .key) }}{{ end }}
{{- end }}
{{- end }}
{{- if and $hasKey (eq (toString $key.setting) "disabled") }}
{{- fail "cserf-sidecar.settings.encryption=disabled cannot be combined with a key; remove one of them" }}
{{- end }}
{{- range $values.extraEnvFrom }}
{{- $source := lookup "v1" (hasKey . "secretRef" | ternary "Secret" "ConfigMap") $.Release.Namespace (.secretRef | default .configMapRef).name }}
{{- if not $source }}{{ $_ := set $key "hasMissingSource" true }}{{ end }}
{{- if and (not $hasKey) (regexMatch $keyVariable (toJson $source.data)) }}{{ $hasKey = true }}{{ $_ := set $key "secret" (.secretRef).name }}{{ end }}
{{- end }}
{{- if not (or $hasKey $key.setting) }}
{{- with include "cserf-sidecar.defaultSecret" . }}{{ $key = merge $key (dict "secret" . "isDefault" true) }}{{ end }}
{{- end }}
{{- if or $hasKey $key.isDefault }}{{ $key = merge $key (dict "setting" "required") }}{{ end }}
{{- toJson $key }}
{{- end }}

{{/* The Secret for a release whose values say nothing about the key, or nothing if it already runs without one. */}}
{{- define "cserf-sidecar.defaultSecret" -}}
{{- $cluster := include "cserf-sidecar.cluster" . }}
{{- $own := lookup "v1" "Service" .Release.Namespace (printf "%s-members" (include "cserf-sidecar.name" .)) }}
{{- $services := list }}
{{- range (lookup "v1" "Service" .Release.Namespace "").items }}
{{- if and (eq (include "cserf-sidecar.clusterOf" .) $cluster) (not (include "cserf-sidecar.isHook" .)) }}{{ $services = append $services . }}{{ end }}
{{- end }}
{{- /* The release's own record counts, unless it is moving into another cluster that already runs. */}}
{{- $staysAsItIs := and $own (or (not $services) (eq (include "cserf-sidecar.clusterOf" $own) $cluster)) }}
{{- $secret := "" }}
{{- range $staysAsItIs | empty | ternary $services (list $own) }}{{ $secret = dig "metadata" "annotations" "cserf/key-secret" $secret . }}{{ end }}
{{- if $secret }}{{ $secret }}
{{- else if not (or $own $services) }}{{ $cluster }}-serf-sidecar-key
{{- else if or (not $staysAsItIs) (ne (dig "metadata" "annotations" "cserf/encryption-step" "0" $own) "0") }}
{{- fail (printf "the cluster %s already runs, but not with a key that the chart has chosen. Name its Secret for SERF_AGENT_ENCRYPT_KEY in cserf-sidecar.extraEnv, or set cserf-sidecar.settings.encryption=disabled if it has no key" $cluster) }}
{{- end }}
{{- end }}

{{/* The annotations of the headless Service, as JSON. Refuses an upgrade that they show to be unsafe. */}}
{{- define "cserf-sidecar.encryptionRecord" -}}
{{- $key := include "cserf-sidecar.encryption" . | fromJson }}
{{- $record := $key.isDefault | empty | ternary dict (dict "cserf/key-secret" $key.secret) }}
{{- $step := eq (toString $key.setting) "required" | ternary 3 0 }}
{{- range include "cserf-sidecar.env" . | fromYamlArray }}
{{- if and $step (hasPrefix "SERF_AGENT_ENCRYPT_VERIFY_" .name) (has (toString .value | lower) (list "false" "0")) }}{{ $step = sub $step 1 }}{{ end }}
{{- end }}
{{- if or $key.setting (not (include "cserf-sidecar.values" . | fromJson).extraEnvFrom) }}{{ $_ := set $record "cserf/encryption-step" (toString $step) }}{{ end }}
{{- $running := lookup "v1" "Service" .Release.Namespace (printf "%s-members" (include "cserf-sidecar.name" .)) }}
{{- $from := dig "metadata" "annotations" "cserf/encryption-step" "" $running }}
{{- if and $from (hasKey $record "cserf/encryption-step") (eq (include "cserf-sidecar.clusterOf" $running) (include "cserf-sidecar.cluster" .)) }}
{{- $override := printf "If no pods run, or a split cluster is acceptable during the rollout, first run `kubectl --namespace %s annotate service %s cserf/encryption-step-`" .Release.Namespace $running.metadata.name }}
{{- if not (has (sub $step (atoi $from) | int) (list -1 0 1)) }}
{{- fail (printf "old and new pods would disagree about encryption; change it in three upgrades with cserf-sidecar.settings.encrypt_verify_incoming and encrypt_verify_outgoing (see \"Encrypt a running cluster\" in the manual). %s" $override) }}
{{- end }}
{{- $oldSecret := index $running.metadata.annotations "cserf/key-secret" }}
{{- if and $oldSecret $step }}
{{- $oldKey := dig "data" "SERF_AGENT_ENCRYPT_KEY" "" (lookup "v1" "Secret" .Release.Namespace $oldSecret) | b64dec | splitList "," | first | trim }}
{{- $newKeys := "" }}
{{- with $key.secret }}{{ range (lookup "v1" "Secret" $.Release.Namespace .).data }}{{ $newKeys = print $newKeys (b64dec .) }}{{ end }}{{ end }}
{{- if not (contains $oldKey $newKeys) }}
{{- fail (printf "the running pods use the key in the Secret %s, so copy it into the Secret that the new values name. %s" $oldSecret $override) }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $record }}
{{- end }}

{{/* The default Secret with a new key, if the cluster is visible and lacks it. A hook is not part of the release, so no
upgrade or rollback restores a key that has been rotated, and the cluster's releases can share it. */}}
{{- define "cserf-sidecar.keySecret" -}}
{{- $key := include "cserf-sidecar.encryption" . | fromJson }}
{{- $services := lookup "v1" "Service" .Release.Namespace "" }}
{{- if and $key.isDefault $services (not (lookup "v1" "Secret" .Release.Namespace $key.secret)) }}
{{- $values := include "cserf-sidecar.values" . | fromJson }}
{{- $settings := $values.settings | default dict }}
{{- $hasSeeds := or $settings.retry_join $settings.start_join $settings.discover (regexMatch "SERF_AGENT_(RETRY|START)_JOIN" (toJson $values.extraEnv)) }}
{{- $reason := and $hasSeeds "the pods have seed nodes, which might belong to a running cluster" }}
{{- if $key.hasMissingSource }}{{ $reason = "a source in cserf-sidecar.extraEnvFrom does not exist yet, and might contain one" }}{{ end }}
{{- /* Users paste the command in a refusal, so it must not generate a key. */}}
{{- $kubectl := printf "kubectl --namespace %s" .Release.Namespace }}
{{- $create := printf "%s create secret generic %s --from-literal=SERF_AGENT_ENCRYPT_KEY=KEY" $kubectl $key.secret }}
{{- range $services.items }}
{{- if eq (dig "metadata" "annotations" "cserf/key-secret" "" .) $key.secret }}
{{- $list := printf "%s exec service/%s -c serf -- serf keys -list" $kubectl .metadata.name }}
{{- fail (printf "the Secret %s is missing, and pods with a new key could not join the running ones. List their key, and restore it:\n  %s\n  %s\nIf there are several keys, separate them by commas. Only if no pod runs, use a new key from `openssl rand -base64 32`." $key.secret $list $create) }}
{{- end }}
{{- end }}
{{- with $reason }}
{{- fail (printf "no key is generated, because %s. Store the key that `serf keys -list` shows on a running member:\n  %s\nFor a new cluster, use a key from `openssl rand -base64 32`. If the cluster runs without a key, set cserf-sidecar.settings.encryption=disabled." . $create) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $key.secret }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "cserf-sidecar.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    # Before the application's own hooks, whose pods may have the sidecar.
    helm.sh/hook-weight: "-1000"
stringData:
  SERF_AGENT_ENCRYPT_KEY: {{ randBytes 32 | quote }}
{{- end }}
{{- end }}
