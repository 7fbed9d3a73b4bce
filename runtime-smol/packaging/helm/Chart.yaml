apiVersion: v2
name: lode
description: An object store for S3 clients, on one machine or many
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.25.0-0"
