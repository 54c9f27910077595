{{- $class := .Values.storageClass }}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: { name: {{ quote .Values.driver.name }} }
spec: { attachRequired: false, fsGroupPolicy: File }
{{- if $class.create }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote $class.name }}
  annotations: { storageclass.kubernetes.io/is-default-class: {{ quote $class.isDefault }} }
provisioner: {{ quote .Values.driver.name }}
allowVolumeExpansion: true
reclaimPolicy: {{ $class.reclaimPolicy }}
{{- with $class.parameters }}
parameters: {{ toJson . }}
{{- end }}
{{- if include "ringfs.snapshots" . }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: { name: {{ quote $class.name }} }
driver: {{ quote .Values.driver.name }}
deletionPolicy: {{ $class.reclaimPolicy }}
{{- end }}
{{- end }}
