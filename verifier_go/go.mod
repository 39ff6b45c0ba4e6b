module quorumseal.dev/verifier

go 1.27.0

require filippo.io/edwards25519 v1.2.0
