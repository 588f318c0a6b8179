{{/* A node's file. Each pod replaces @NAME@ and @ZONE@. */}}

{{- define "quorate.nodeFile" -}}
{{- $config := fromToml .Values.config }}
{{- with $config.Error }}{{ fail (printf "config is not TOML: %s" .) }}{{ end }}
{{- $given := mergeOverwrite $config (deepCopy (default dict .Values.settings)) }}

{{- $host := printf "@NAME@.%s" (include "quorate.peersHost" .) }}
{{- $fixed := dict
  "node" (dict
    "name" "@NAME@"
    "data_dir" "/var/lib/quorate/node"
    "client_listen" "0.0.0.0:8080"
    "admin_listen" "0.0.0.0:8081"
    "unready_ms" (mul .Values.unreadySeconds 1000)
    "drain_ms" (mul .Values.drainSeconds 1000))
  "cluster" (dict
    "peer_listen" "0.0.0.0:7000"
    "peer_address" (printf "%s:7000" $host)
    "seeds" (include "quorate.seeds" . | fromJsonArray)
    "auto_join_secret_file" "/run/quorate/bootstrap/bootstrap-secret"
    "admin_key_file" "/run/quorate/admin/admin-token"
    "stateful_set" true) }}
{{- if or .Values.objects .Values.objectsConfigMap }}
{{- $_ := set $fixed "apply" (dict "file" "/etc/quorate-objects/objects.yaml" "prune" .Values.pruneObjects) }}
{{- end }}
{{- range $table, $keys := $fixed }}
{{- range $key, $_ := $keys }}
{{- if hasKey (default dict (get $given $table)) $key }}{{ fail (printf "%s.%s is set by the chart: see drainSeconds, unreadySeconds and objects in values.yaml" $table $key) }}{{ end }}
{{- end }}
{{- end }}

{{- $defaults := dict "node" (dict "zone" "@ZONE@" "admin_address" (printf "%s:8081" $host)) }}
{{- range $port := list "client" "admin" }}
{{- if (get $.Values.tls $port).enabled }}
{{- $files := dict "certificate_file" (printf "/run/quorate/tls/%s/tls.crt" $port) "key_file" (printf "/run/quorate/tls/%s/tls.key" $port) }}
{{- $defaults = merge $defaults (dict "tls" (dict $port $files)) }}
{{- end }}
{{- end }}

{{- $all := mergeOverwrite $defaults $given $fixed }}
{{- range $key, $value := $all }}
{{- if not (or (kindIs "map" $value) (kindIs "invalid" $value)) }}
{{ include "quorate.tomlPair" (list $key $value) }}
{{- end }}
{{- end }}
{{- range $table, $keys := $all }}
{{- if kindIs "map" $keys }}
[{{ $table }}]
{{- range $key, $value := $keys }}
{{- if not (kindIs "invalid" $value) }}
{{ include "quorate.tomlPair" (list $key $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* A new cluster needs all these pods. The Service finds those that were added by scaling. */}}
{{- define "quorate.seeds" -}}
{{- $seeds := list }}
{{- range until (int .Values.replicas) }}
{{- $seeds = append $seeds (printf "%s-%d.%s:7000" (include "quorate.name" $) . (include "quorate.peersHost" $)) }}
{{- end }}
{{- append $seeds (printf "%s:7000" (include "quorate.peersHost" .)) | toJson }}
{{- end }}

{{/* Helm's toToml would write the integers of a values file as floats. JSON's scalars are also TOML's. */}}
{{- define "quorate.tomlValue" -}}
{{- $items := list }}
{{- if kindIs "map" . }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}{{ $items = append $items (include "quorate.tomlPair" (list $key $value)) }}{{ end }}
{{- end }}
{{- printf "{ %s }" (join ", " $items) }}
{{- else if kindIs "slice" . }}
{{- range . }}{{ $items = append $items (include "quorate.tomlValue" .) }}{{ end }}
{{- printf "[%s]" (join ", " $items) }}
{{- else }}
{{- toRawJson . }}
{{- end }}
{{- end }}

{{- define "quorate.tomlPair" -}}
{{ ternary (first .) (toRawJson (first .)) (regexMatch "^[A-Za-z0-9_-]+$" (first .)) }} = {{ include "quorate.tomlValue" (last .) }}
{{- end }}
