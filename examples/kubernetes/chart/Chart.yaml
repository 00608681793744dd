apiVersion: v2
name: quorumfs
description: A small directory tree that is the same on several machines, for configuration and service addresses
version: 0.12.0
appVersion: 0.12.0
kubeVersion: ">=1.29.0-0"
