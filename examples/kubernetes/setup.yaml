# What members.yaml, readers.yaml and admin.yaml need. It is in no kustomization, because deleting a
# Namespace deletes its volume claims. The annotations keep Argo CD and Flux from pruning one.
apiVersion: v1
kind: Namespace
metadata:
  name: quorumfs
  labels: {pod-security.kubernetes.io/enforce: restricted}
  annotations: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", kustomize.toolkit.fluxcd.io/prune: disabled}
---
apiVersion: v1
kind: Namespace
metadata:
  name: quorumfs-mounts
  labels: {pod-security.kubernetes.io/enforce: privileged}
  annotations: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", kustomize.toolkit.fluxcd.io/prune: disabled}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: quorumfs
  annotations: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", kustomize.toolkit.fluxcd.io/prune: disabled}
value: 1000000
description: Pods cannot start without the files that quorumfs keeps.
