# Three members, and a pod through which files are published. See "Kubernetes" in quorumfs(7).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [members.yaml, admin.yaml]
