{{- $component := list . "coordinator" }}
{{- $image := printf "%s@%s" .Values.image.repository .Values.image.digest }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-coordinator
  labels: {{- include "quorumseal.labels" $component | nindent 4 }}
data:
  coordinator.toml: | {{- include "quorumseal.settings" . | nindent 4 }}
---
# One coordinator is active. The other is a standby, which reports that it is not ready.
# There is no PodDisruptionBudget, because it would count the standby as unavailable and prevent nodes from being drained.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-coordinator
  labels: {{- include "quorumseal.labels" $component | nindent 4 }}
spec:
  replicas: 2
  strategy:
    type: Recreate # This does not wait for the standby, and prevents two versions from sharing the database.
  progressDeadlineSeconds: 2147483647 # Otherwise, a rollout is marked as failed after ten minutes, because the standby is not ready.
  selector:
    matchLabels: {{- include "quorumseal.labels" $component | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorumseal.labels" $component | nindent 8 }}
      annotations:
        checksum/settings: {{ include "quorumseal.settings" . | sha256sum | quote }} # New settings restart the pods.
        {{- range $name, $value := .Values.coordinator.podAnnotations }}
        {{ quote $name }}: {{ quote $value }}
        {{- end }}
    spec:
      {{- include "quorumseal.pod" $component | nindent 6 }}
      {{- with .Values.coordinator.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      nodeSelector: {{ toJson .Values.coordinator.nodeSelector }}
      tolerations: {{ toJson .Values.coordinator.tolerations }}
      shareProcessNamespace: true # As process 1, the coordinator would ignore signals during startup.
      terminationGracePeriodSeconds: 60
      initContainers:
        # This copies the Secret, because its files are group-readable and the coordinator rejects such keys. The
        # chart's coordinator.toml replaces any that is in the Secret.
        - name: data-directory
          image: {{ quote $image }}
          command:
            - sh
            - -ec
            - |
              umask 077
              mkdir -p "$QUORUMSEAL_DATA_DIR"
              cp -Lf /etc/quorumseal/keys/* "$QUORUMSEAL_DATA_DIR"
              cp -Lf /etc/quorumseal/settings/* "$QUORUMSEAL_DATA_DIR"
          resources: {{ toJson .Values.coordinator.initResources }}
          securityContext: {{- include "quorumseal.containerSecurity" list | nindent 12 }}
          volumeMounts:
            - {name: keys, mountPath: /etc/quorumseal/keys, readOnly: true}
            - {name: settings, mountPath: /etc/quorumseal/settings, readOnly: true}
            - {name: state, mountPath: /var/lib/quorumseal}
      containers:
        - name: coordinator
          image: {{ quote $image }}
          env:
            - name: PGPASSWORD
              valueFrom:
                secretKeyRef: {name: {{ quote .Values.database.existingSecret }}, key: password}
          {{- with .Values.s3.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: grpc, containerPort: 7443}
            - {name: metrics, containerPort: 7445}
          # There is no liveness probe. A coordinator that cannot continue exits, and one must keep running through a
          # database failover.
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            periodSeconds: 1
            failureThreshold: 1
          resources: {{ toJson .Values.coordinator.resources }}
          securityContext: {{- include "quorumseal.containerSecurity" list | nindent 12 }}
          volumeMounts:
            - {name: state, mountPath: /var/lib/quorumseal}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: keys
          secret: {secretName: {{ quote .Values.keys.existingSecret }}, defaultMode: 0440}
        - name: settings
          configMap: {name: {{ .Release.Name }}-coordinator}
        - {name: state, emptyDir: {}}
        - {name: scratch, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-coordinator
  labels: {{- include "quorumseal.labels" $component | nindent 4 }}
  annotations: {{ toJson .Values.coordinator.service.annotations }}
spec:
  type: {{ .Values.coordinator.service.type }}
  selector: {{- include "quorumseal.labels" $component | nindent 4 }}
  ports:
    - {name: grpc, port: {{ last (splitList ":" .Values.address) }}, targetPort: grpc}
---
# The metrics have no login, so they have a separate Service that is reachable only inside the cluster.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-metrics
  labels: {{- include "quorumseal.labels" (list . "metrics") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # Prometheus must also find the standby.
  selector: {{- include "quorumseal.labels" $component | nindent 4 }}
  ports:
    - {name: metrics, port: 7445, targetPort: metrics}
