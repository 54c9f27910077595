{{- if and .Values.page.enabled (not .Values.externalServers) }}
{{- $labels := include "ringfs.labels" (list . "page") }}
{{- $host := printf "%s-page" (include "ringfs.name" .) }}
{{- $hosts := list $host (printf "%s.%s" $host .Release.Namespace) (printf "%s.%s.svc" $host .Release.Namespace) }}
{{- $tls := .Values.page.tlsSecret }}
{{- /* kubectl port-forward reaches the loopback of a pod, through an encrypted connection. */}}
{{- $address := ternary "127.0.0.1" "0.0.0.0" (not (or $tls .Values.page.insecure)) }}
apiVersion: v1
kind: Service
metadata: {{ include "ringfs.metadata" (list . "page") }}
spec:
  selector: { {{ $labels }} }
  ports: [{ name: http, port: 8080 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "ringfs.metadata" (list . "page") }}
spec:
  selector: { matchLabels: { {{ $labels }} } }
  template:
    metadata:
      {{- include "ringfs.podMetadata" (list . "page") | nindent 6 }}
    spec:
      {{- include "ringfs.podSpec" (list . "page") | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: page
          {{- include "ringfs.containerSpec" (list . "page") | nindent 10 }}
          command: [ringfs, server, --id=page, --roles=gateway, --http-login, '--http-listen={{ $address }}:8080']
          args: [--http-hosts, {{ concat $hosts .Values.page.hosts | join "," | quote }}]
          env:
            - { name: RINGFS_SERVERS, value: {{ include "ringfs.servers" . | quote }} }
            - { name: RINGFS_KEY_FILE, value: /keys/cluster.key }
            - { name: RINGFS_METRICS_LISTEN, value: '0.0.0.0:7480' }
            {{- if $tls }}
            - { name: RINGFS_HTTP_CERT, value: /tls/tls.crt }
            - { name: RINGFS_HTTP_KEY, value: /tls/tls.key }
            {{- else if .Values.page.insecure }}
            - { name: RINGFS_INSECURE, value: 'yes' }
            {{- end }}
          ports: [{ name: http, containerPort: 8080 }, { name: metrics, containerPort: 7480 }]
          # The page must stay reachable while the cluster is unhealthy.
          readinessProbe: { tcpSocket: { port: {{ ternary "metrics" "http" (eq $address "127.0.0.1") }} }, periodSeconds: 5 }
          volumeMounts:
            - { name: key, mountPath: /keys }
            - { name: tmp, mountPath: /tmp }
            {{- if $tls }}
            - { name: tls, mountPath: /tls }
            {{- end }}
      volumes:
        - {{ include "ringfs.keyVolume" . }}
        - { name: tmp, emptyDir: {} }
        {{- if $tls }}
        - { name: tls, secret: { secretName: {{ quote $tls }}, defaultMode: 288 } }
        {{- end }}
{{- end }}
