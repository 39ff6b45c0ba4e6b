# An example of the values that every installation needs. Replace all of them, including both digests.
organization: acme
address: coordinator.acme.example:7443
database:
  url: postgresql://quorumseal@db.acme.example/quorumseal
image:
  repository: registry.acme.example/quorumseal
  digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
s3:
  endpoint: https://s3.acme.example
  region: eu-1
  artifacts: acme-private/artifacts
  published: acme-public/bundles
web:
  bucketUrl: https://s3.acme.example/acme-public/bundles
  image:
    digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
  ingress:
    host: releases.acme.example
    tlsSecret: releases-tls
