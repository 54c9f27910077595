{{- $name := include "ringfs.name" . }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "labels" .Values.monitoring.labels | toJson }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ $metadata }}
spec:
  selector: { matchLabels: { app.kubernetes.io/name: ringfs, app.kubernetes.io/instance: {{ quote .Release.Name }} } }
  podMetricsEndpoints: [{ port: metrics }]
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ $metadata }}
spec:
  {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ quote .Release.Namespace }}
  labels: {{ merge (dict) .Values.monitoring.labels (dict "grafana_dashboard" "1") | toJson }}
data:
  ringfs.json: {{ .Files.Get "files/grafana.json" | toJson }}
{{- end }}
