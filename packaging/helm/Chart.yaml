apiVersion: v2
name: yr
description: A cluster of yr, with masters on persistent volumes and agents that run the work
version: 0.6.0
kubeVersion: ">=1.25.0-0"
