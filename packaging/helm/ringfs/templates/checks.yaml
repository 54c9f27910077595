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
{{- with and $own (lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-server" $name)) }}
{{- $fewer := sub .spec.replicas (add $.Values.servers.count $.Values.servers.blockNodes) }}
{{- $count := dig "metadata" "annotations" "ringfs/count" "1" . }}
{{- if and (not (include "ringfs.isGuarded" $)) (or (gt $fewer 1) (lt (int $.Values.servers.count) (int $count))) }}
{{- fail "this would stop several servers, and no guard lets them drain first: upgrade with servers.guard and the present numbers, and lower them afterwards. The guard needs Kubernetes 1.30" }}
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

{{- $fixed := dict "externalServers" (ternary "unset" "set" $own) "volumes.root" .Values.volumes.root "volumes.reach" $reach "driver.name" .Values.driver.name }}
{{- $stored := (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-constants" $name)).data }}
{{- if and (not $stored) (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-fixed" $name)) }}
{{- fail "this namespace has the data of a chart before 0.4.0: upgrade to the chart of 0.4.0 first" }}
{{- end }}
{{- range $key, $old := $stored }}
{{- if ne $old (get $fixed $key) }}
{{- fail (printf "%s is fixed at %s, because stored data depends on it: keep that value, or install in a new namespace." $key $old) }}
{{- end }}
{{- end }}
# It outlives an uninstall, like the data. Tools that render without `lookup` fail at `immutable`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-constants
  namespace: {{ quote .Release.Namespace }}
  # Argo CD applies it first, and stops there.
  annotations: { helm.sh/resource-policy: keep, argocd.argoproj.io/sync-wave: '-1' }
immutable: true
data: {{ toJson $fixed }}
