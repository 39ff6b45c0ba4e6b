# Runs two coordinators that share one PostgreSQL database. One is active. The other is a standby, which reports that it
# is not ready. For setup instructions, see docs/how-to/deploy.md.
#
# There is no PodDisruptionBudget, because it would count the standby as unavailable and prevent nodes from being drained.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorumseal
spec:
  replicas: 2
  strategy:
    type: Recreate # This does not wait for the standby, and prevents two versions from sharing the database.
  progressDeadlineSeconds: 2147483647 # Otherwise, a rollout is marked as failed after ten minutes, because the standby is not ready.
  selector:
    matchLabels: &labels
      app.kubernetes.io/name: quorumseal
  template:
    metadata:
      labels: *labels
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: true # As process 1, the coordinator would ignore signals during startup.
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
            matchLabels: *labels
      terminationGracePeriodSeconds: 60
      initContainers:
        - name: directory # This copies the secret, because its files are group-readable and the coordinator rejects such keys.
          image: registry.acme.example/quorumseal
          command:
            - sh
            - -c
            - umask 077 && mkdir -p "$QUORUMSEAL_DATA_DIR" && cp -Lf /etc/quorumseal/* "$QUORUMSEAL_DATA_DIR"
          securityContext: &few-rights
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: settings
              mountPath: /etc/quorumseal
              readOnly: true
            - name: state
              mountPath: /var/lib/quorumseal
      containers:
        - name: coordinator
          image: registry.acme.example/quorumseal
          env:
            - name: PGPASSWORD
              valueFrom:
                secretKeyRef:
                  name: quorumseal-database
                  key: password
          ports:
            - name: grpc
              containerPort: 7443
          readinessProbe: # No liveness probe is needed, because a coordinator that cannot continue exits and is restarted.
            httpGet:
              path: /ready
              port: 7445
            periodSeconds: 1
            failureThreshold: 1
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext: *few-rights
          volumeMounts:
            - name: state
              mountPath: /var/lib/quorumseal
            - name: scratch
              mountPath: /tmp
      volumes:
        - name: settings
          secret:
            secretName: quorumseal
            defaultMode: 0440
        - name: state
          emptyDir: {}
        - name: scratch
          emptyDir: {}
---
apiVersion: v1
kind: Service
metadata:
  name: quorumseal
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: quorumseal
  ports:
    - name: grpc
      port: 7443
      targetPort: grpc
