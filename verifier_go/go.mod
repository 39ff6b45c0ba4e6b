module quorumseal.dev/verifier

go 1.25.0

require (
	filippo.io/edwards25519 v1.2.0
	filippo.io/mldsa v1.0.0
)
