{{- if not .Values.externalServers }}
{{- $name := include "ringfs.name" . }}
{{- $labels := include "ringfs.labels" (list . "server") }}
{{- $servers := .Values.servers }}
apiVersion: v1
kind: Service
metadata: { name: {{ $name }}, namespace: {{ quote .Release.Namespace }}, labels: { {{ $labels }} } }
spec:
  clusterIP: None
  # A server is ready only after it has found its peers.
  publishNotReadyAddresses: true
  selector: { {{ $labels }} }
  ports: [{ name: ringfs, port: 7400 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ include "ringfs.metadata" (list . "server") }}
spec:
  maxUnavailable: 1
  selector: { matchLabels: { {{ $labels }} } }
---
# One set has both kinds of servers, so that an upgrade stops only one server at a time.
apiVersion: apps/v1
kind: StatefulSet
metadata: {{ include "ringfs.metadata" (list . "server") }}
spec:
  serviceName: {{ $name }}
  replicas: {{ add $servers.count $servers.blockNodes }}
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector: { matchLabels: { {{ $labels }} } }
  template:
    metadata: { labels: { {{ $labels }} } }
    spec:
      {{- include "ringfs.userPod" . | nindent 6 }}
      automountServiceAccountToken: false
      nodeSelector: {{ toJson $servers.nodeSelector }}
      tolerations: {{ toJson $servers.tolerations }}
      affinity:
        podAntiAffinity:
          {{- $term := printf "{ topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { %s } } }" $labels }}
          {{- if eq $servers.spread "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ $term }} }]
          {{- end }}
      containers:
        - name: server
          {{- include "ringfs.container" . | nindent 10 }}
          {{- include "ringfs.confined" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              if [ "${POD##*-}" -lt {{ $servers.count }} ]; then
                role='--peers {{ include "ringfs.peers" . }}'
              else
                role='--roles block --join {{ include "ringfs.servers" . }}'
              fi
              # A failure domain has at most 63 characters.
              exec ringfs server --id "$POD" $role --domain "$(printf %.63s "$NODE")" --data /data/ringfs \
                --listen 0.0.0.0:7400 --advertise "$POD{{ include "ringfs.suffix" . }}" "$@"
            - server
          args: {{ toJson $servers.args }}
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: RINGFS_KEY_FILE, value: /keys/cluster.key }
            - { name: RINGFS_METRICS_LISTEN, value: '0.0.0.0:7480' }
          ports: [{ name: ringfs, containerPort: 7400 }, { name: metrics, containerPort: 7480 }]
          # No liveness probe: a restart does not help a server that lacks a leader.
          readinessProbe: { httpGet: { path: /healthz, port: metrics }, periodSeconds: 5, timeoutSeconds: 5 }
          resources: {{ toJson $servers.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: key, mountPath: /keys }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - {{ include "ringfs.keyVolume" . }}
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ $servers.size }} } }
        {{- with $servers.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}
