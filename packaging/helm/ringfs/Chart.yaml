apiVersion: v2
name: ringfs
description: A distributed file system with ReadWriteMany volumes
version: 0.5.0
appVersion: 0.5.0
# The kubelet leaves fsGroup to the driver from this version on.
kubeVersion: ">=1.26.0-0"
