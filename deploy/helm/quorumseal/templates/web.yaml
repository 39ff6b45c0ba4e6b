{{- if .Values.web.enabled }}
{{- $component := list . "web" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-web
  labels: {{- include "quorumseal.labels" $component | nindent 4 }}
data:
  Caddyfile: | {{- include "quorumseal.caddyfile" . | nindent 4 }}
---
# The web server reads from the bucket, so users can still verify releases while no coordinator runs.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-web
  labels: {{- include "quorumseal.labels" $component | nindent 4 }}
spec:
  replicas: 2
  selector:
    matchLabels: {{- include "quorumseal.labels" $component | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorumseal.labels" $component | nindent 8 }}
      annotations:
        checksum/settings: {{ include "quorumseal.caddyfile" . | sha256sum | quote }}
    spec:
      {{- include "quorumseal.pod" $component | nindent 6 }}
      containers:
        - name: caddy
          image: "{{ .Values.web.image.repository }}@{{ .Values.web.image.digest }}"
          command: [caddy, run, --config, /etc/caddy/Caddyfile]
          env:
            - {name: XDG_DATA_HOME, value: /tmp}
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /health, port: http}
          resources: {{ toJson .Values.web.resources }}
          # The program in Caddy's image has this file capability, so Linux refuses to start it without the capability.
          securityContext: {{- include "quorumseal.containerSecurity" (list "NET_BIND_SERVICE") | nindent 12 }}
          volumeMounts:
            - {name: settings, mountPath: /etc/caddy, readOnly: true}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: settings
          configMap: {name: {{ .Release.Name }}-web}
        - {name: scratch, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-web
  labels: {{- include "quorumseal.labels" $component | nindent 4 }}
spec:
  selector: {{- include "quorumseal.labels" $component | nindent 4 }}
  ports:
    - {name: http, port: 80, targetPort: http}
{{- with .Values.web.ingress }}
{{- if .host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $.Release.Name }}-web
  labels: {{- include "quorumseal.labels" $component | nindent 4 }}
  annotations: {{ toJson .annotations }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote .host }}]
      {{- with .tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /bundles
            pathType: Prefix
            backend:
              service:
                name: {{ $.Release.Name }}-web
                port: {name: http}
{{- end }}
{{- end }}
{{- end }}
