# Two coordinators on one PostgreSQL.  One writes; the other stands by, and is never ready.
# How to begin: docs/manuals/deploying.md.
#
# There is no PodDisruptionBudget: it would count the standby as missing, and let no node be drained.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorumseal
spec:
  replicas: 2
  strategy:
    type: Recreate # waits for no standby, and lets no two versions use one database
  progressDeadlineSeconds: 2147483647 # else a rollout "fails" after ten minutes, for want of a ready standby
  selector:
    matchLabels: &labels
      app.kubernetes.io/name: quorumseal
  template:
    metadata:
      labels: *labels
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: true # as process 1 it would not hear a signal while it starts
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints: # a node may die
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *labels
      terminationGracePeriodSeconds: 60
      initContainers:
        - name: directory # a secret is its group's to read, and the coordinator opens no key that is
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
          readinessProbe: # no liveness probe: a coordinator that cannot go on ends, and is started again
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
