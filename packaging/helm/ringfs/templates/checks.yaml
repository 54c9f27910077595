{{- $name := include "ringfs.name" . }}
{{- $reach := include "ringfs.reach" . }}
{{- $own := not .Values.externalServers }}
{{- if not .Values.image.repository }}
{{- fail "image.repository is missing: build the image with docker/image.sh, push it, and name it here" }}
{{- end }}
{{- if gt (len $name) 40 }}
{{- fail "the name of the release is too long for the names of its pods: use at most 33 characters" }}
{{- end }}
{{- if not (or $own .Values.keySecret) }}
{{- fail "externalServers needs keySecret: kubectl create secret generic NAME --from-file=cluster.key=FILE" }}
{{- end }}
{{- if not (hasPrefix (printf "%s/" (trimSuffix "/" $reach)) (printf "%s/" .Values.volumes.root)) }}
{{- fail "volumes.root is outside of volumes.reach: choose a reach that contains it" }}
{{- end }}
{{- if and $own (or (eq .Values.servers.storageClass .Values.storageClass.name) (and .Values.storageClass.isDefault (not .Values.servers.storageClass))) }}
{{- fail "the servers would store their data in RingFS itself: set servers.storageClass to a class of disks" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-server" $name) }}
{{- if gt (sub .spec.replicas (add $.Values.servers.count $.Values.servers.blockNodes)) 1 }}
{{- fail "this would stop several servers, which may have all copies of a block: keep servers.count, and lower servers.blockNodes by one after ringfs node drain" }}
{{- end }}
{{- end }}
{{- $secret := include "ringfs.keySecret" . }}
{{- if and (lookup "v1" "Secret" .Release.Namespace (printf "%s-node-key" $name)) (not (lookup "v1" "Secret" .Release.Namespace $secret)) }}
{{- fail (printf "the Secret %s is missing: set keySecret to the one with this cluster's key" $secret) }}
{{- end }}
{{- $class := .Values.storageClass }}
{{- with and $class.create (lookup "storage.k8s.io/v1" "StorageClass" "" $class.name) }}
{{- if or (ne .reclaimPolicy $class.reclaimPolicy) (ne (toJson (.parameters | default dict)) (toJson ($class.parameters | default dict))) }}
{{- fail (printf "Kubernetes cannot change a StorageClass: run kubectl delete storageclass %s first; its volumes stay" $class.name) }}
{{- end }}
{{- end }}

{{- $count := ternary (toString .Values.servers.count) "external" $own }}
{{- $fixed := dict "servers.count" $count "volumes.root" .Values.volumes.root "volumes.reach" $reach "driver.name" .Values.driver.name }}
{{- range $key, $old := (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-fixed" $name)).data }}
{{- if ne $old (get $fixed $key) }}
{{- $advice := ternary " For more space, raise servers.blockNodes. Only ringfs cluster add and remove change the members." "" (eq $key "servers.count") }}
{{- fail (printf "%s is fixed at %s, because stored data depends on it: keep that value, or install in a new namespace.%s" $key $old $advice) }}
{{- end }}
{{- end }}
# It outlives an uninstall, like the data. Tools that render without `lookup` fail at `immutable`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-fixed
  namespace: {{ quote .Release.Namespace }}
  annotations: { helm.sh/resource-policy: keep }
immutable: true
data: {{ toJson $fixed }}
