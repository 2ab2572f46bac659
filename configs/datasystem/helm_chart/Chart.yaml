apiVersion: v2
name: datasystem
description: A worker of the data system on every node of a Kubernetes cluster
type: application
version: 0.6.0
