apiVersion: v2
name: quorumseal
description: Two Quorumseal coordinators on PostgreSQL and object storage, and a web server for the published files
type: application
version: 1.0.0-rc.14
appVersion: "1.0.0rc14"
kubeVersion: ">=1.25.0-0"
