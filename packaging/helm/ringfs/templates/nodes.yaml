{{- $driver := .Values.driver }}
{{- $pods := printf "%s/pods" $driver.kubeletDir | quote }}
# Both pods hold the kernel's connection of the mount, so either may go without harm to a volume.
apiVersion: apps/v1
kind: DaemonSet
metadata: {{ include "ringfs.metadata" (list . "mount") }}
spec:
  selector: { matchLabels: { {{ include "ringfs.labels" (list . "mount") }} } }
  # The old pod serves until the new one has taken over. So a bad image changes nothing.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  template:
    metadata: { labels: { {{ include "ringfs.labels" (list . "mount") }} } }
    spec:
      {{- include "ringfs.nodePod" . | nindent 6 }}
      containers:
        - name: mount
          {{- include "ringfs.container" . | nindent 10 }}
          securityContext: { privileged: true }
          command: [ringfs, csi, keeper, /run/csi/mnt, --state-file=/state/mount]
          args: [{{ range .Values.mount.options }}-o, {{ quote . }}, {{ end }}]
          env:
            - { name: RINGFS_SERVERS, value: {{ include "ringfs.servers" . | quote }} }
            - { name: RINGFS_KEY_FILE, value: /keys/node.key }
            - { name: RINGFS_RUN_DIR, value: /run/csi }
            - { name: RINGFS_UNSENT_DIR, value: /var/lib/ringfs/unsent }
            - { name: RINGFS_METRICS_LISTEN, value: '0.0.0.0:7480' }
          ports: [{ name: metrics, containerPort: 7480 }]
          # The output of a failed probe becomes an event of the pod.
          readinessProbe:
            exec: { command: [sh, -c, 'cat /state/mount && grep -qx ready /state/mount'] }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: { requests: {{ toJson .Values.mount.requests }} }
          volumeMounts:
            - { name: run, mountPath: /run/csi, mountPropagation: Bidirectional }
            # `ringfs restore --replace` spares the directories whose bind mounts the mount sees.
            - { name: pods, mountPath: {{ $pods }}, mountPropagation: HostToContainer }
            - { name: disk, mountPath: /var/lib/ringfs }
            - { name: key, mountPath: /keys }
            - { name: state, mountPath: /state }
      volumes:
        - { name: run, hostPath: { path: /run/{{ $driver.name }}, type: DirectoryOrCreate } }
        - { name: pods, hostPath: { path: {{ $pods }}, type: Directory } }
        - { name: disk, hostPath: { path: /var/lib/{{ $driver.name }}, type: DirectoryOrCreate } }
        - { name: key, secret: { secretName: {{ include "ringfs.name" . }}-node-key, defaultMode: 256 } }
        - { name: state, emptyDir: { medium: Memory } }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {{ include "ringfs.metadata" (list . "plugin") }}
spec:
  selector: { matchLabels: { {{ include "ringfs.labels" (list . "plugin") }} } }
  template:
    metadata: { labels: { {{ include "ringfs.labels" (list . "plugin") }} } }
    spec:
      {{- include "ringfs.nodePod" . | nindent 6 }}
      containers:
        - name: plugin
          {{- include "ringfs.container" . | nindent 10 }}
          securityContext: { privileged: true }
          command: [ringfs, csi, node, /run/csi/mnt]
          args:
            - --socket=/registry/{{ $driver.name }}.sock
            - --name={{ $driver.name }}
            - --node-id=$(NODE)
            - --hold={{ .Values.mount.holdSeconds }}
            - {{ printf "--root=%s" .Values.volumes.root | quote }}
            - {{ printf "--reach=%s" (include "ringfs.reach" .) | quote }}
          env:
            - { name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: RINGFS_RUN_DIR, value: /run/csi }
          # The socket appears when the plugin holds the connection.
          startupProbe:
            exec: { command: [test, -S, /registry/{{ $driver.name }}.sock] }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          resources: { requests: { cpu: 10m, memory: 96Mi } }
          volumeMounts:
            - { name: run, mountPath: /run/csi, mountPropagation: HostToContainer }
            - { name: pods, mountPath: {{ $pods }}, mountPropagation: Bidirectional }
            - { name: registry, mountPath: /registry }
      volumes:
        - { name: run, hostPath: { path: /run/{{ $driver.name }}, type: DirectoryOrCreate } }
        - { name: pods, hostPath: { path: {{ $pods }}, type: Directory } }
        - { name: registry, hostPath: { path: {{ printf "%s/plugins_registry" $driver.kubeletDir | quote }}, type: Directory } }
