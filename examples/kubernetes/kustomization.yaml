# Three members. Apply setup.yaml first. See quorumfs-kubernetes(7).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: quorumfs
resources: [members.yaml]
