{{/* The labels that select one component's pods. The argument is a list of the root context and the component. */}}
{{- define "quorumseal.labels" -}}
app.kubernetes.io/name: quorumseal
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* What all pods have in common, including their part of the "restricted" Pod Security Standard. */}}
{{- define "quorumseal.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  seccompProfile:
    type: RuntimeDefault
topologySpreadConstraints: # Spread the pods across nodes, in case a node fails.
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "quorumseal.labels" . | nindent 8 }}
{{- end }}

{{/* A container's part of the "restricted" Pod Security Standard. The argument lists the capabilities to keep. */}}
{{- define "quorumseal.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
  {{- with . }}
  add: {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The file coordinator.toml. JSON strings and lists are also valid TOML. */}}
{{- define "quorumseal.settings" -}}
{{- if eq (first (splitList "/" .Values.s3.artifacts)) (first (splitList "/" .Values.s3.published)) }}
{{- fail "s3.artifacts and s3.published must be in different buckets, so that unreleased files cannot become public." }}
{{- end -}}
organization = {{ toJson .Values.organization }}
address = {{ toJson .Values.address }}
listen = "0.0.0.0:7443"
metrics = "0.0.0.0:7445"
log_format = "json"
database = {{ toJson .Values.database.url }}
log_key = {{ toJson .Values.keys.logKeys }}
high_water_mark = "high-water-mark"
tls_certificate = "certificate.pem"
tls_key = "tls.key"

[s3]
{{- range $name, $value := omit .Values.s3 "existingSecret" }}
{{- if $value }}
{{ $name }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .Values.extraTables }}

{{ . }}
{{- end }}
{{- end }}

{{/* The web server's configuration. */}}
{{- define "quorumseal.caddyfile" -}}
{{- $bucket := urlParse (trimSuffix "/" .Values.web.bucketUrl) -}}
{
  admin off
  persist_config off
}

:8080 {
  respond /health 200

  # Only downloads of single files are forwarded, without their query. A client therefore cannot list or change the
  # bucket, or reach another bucket on the same server through path traversal.
  @file {
    method GET HEAD
    path_regexp file ^/bundles((/[^/.?#%\\{}][^/?#%\\{}]*)+)$
  }
  route @file {
    rewrite * {{ $bucket.path }}{re.file.1}?
    # Amazon S3 reads a plus sign in a path as a space, and versions can contain plus signs.
    uri replace + %2B
    reverse_proxy {{ $bucket.scheme }}://{{ $bucket.host }} {
      header_up Host {upstream_hostport}
      header_up -Authorization
      header_up -Cookie
      # A cache must not keep serving a status file from before a revocation.
      header_down Cache-Control no-cache
      # S3 answers 403 for a missing file if the bucket cannot be listed. Its error pages also name the bucket.
      @missing status 403 404
      handle_response @missing {
        respond 404
      }
    }
  }
  respond 404
}
{{- end }}
