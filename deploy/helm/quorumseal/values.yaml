# For instructions, see docs/how-to/kubernetes.md. This file contains no secrets, only the names of existing Secrets.

# Required. These three values must match the coordinator.toml that "quorumseal coordinator init" wrote.
organization: ""
address: "" # HOST:PORT. The coordinators' Service listens on this port.
database:
  url: "" # postgresql://USER@HOST/NAME, without a password
  existingSecret: quorumseal-database # The key "password" contains the password.

# Required. A digest is used instead of a tag, so that whoever controls the registry cannot replace the image.
image:
  repository: ""
  digest: "" # sha256:...
imagePullSecrets: [] # Names of existing Secrets.

keys:
  existingSecret: quorumseal-keys # The files of the data directory, including log.key, tls.key, and certificate.pem.
  logKeys: [log.key] # The log_key setting. It lists two files during a key rotation.

s3:
  endpoint: "" # Leave this empty for Amazon S3.
  region: ""
  artifacts: "" # Required: BUCKET/PREFIX, in a private bucket.
  published: "" # Required: BUCKET/PREFIX, in a bucket from which the web server can read without credentials.
  # The Secret contains AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. To use a role instead, set this to "".
  existingSecret: quorumseal-s3

# Further tables for coordinator.toml, such as [artifacts] or [notifications]. They are stored in a ConfigMap, so put
# secrets into files in keys.existingSecret instead.
extraTables: ""

coordinator:
  serviceAccountName: ""
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  service:
    type: LoadBalancer # A load balancer must pass TLS through.
    annotations: {}
  resources:
    requests: {cpu: 100m, memory: 256Mi, ephemeral-storage: 1Gi}
    limits: {cpu: "2", memory: 1Gi}
  initResources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {cpu: 200m, memory: 64Mi}

# Caddy serves the published files under /bundles/. It has no keys or credentials.
web:
  enabled: true # Set this to false if a CDN serves the bucket.
  bucketUrl: "" # Required: the URL of s3.published, such as https://s3.acme.example/acme-public/bundles
  image:
    repository: docker.io/library/caddy
    digest: "" # Required: the digest of Caddy 2.8 or later.
  ingress:
    host: "" # If this is set, the chart creates an Ingress.
    className: ""
    tlsSecret: "" # If this is empty, the ingress controller uses its default certificate.
    annotations: {}
  resources:
    requests: {cpu: 20m, memory: 64Mi}
    limits: {cpu: 500m, memory: 256Mi}
