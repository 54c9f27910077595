{{- $alerts := .Values.alerts | default dict }}
{{- $backups := .Values.backups | default dict }}
{{- $hasAlerts := or $alerts.mailTo $alerts.secret }}
{{- if ne (empty $alerts.mailTo) (empty $alerts.smtp) }}
{{- fail "mail needs both alerts.mailTo and alerts.smtp" }}
{{- end }}

{{- /* Takes a section of the values, and its keys that are flags. */}}
{{- define "ringfs.flags" -}}
{{- $flags := list }}
{{- range $key := rest . }}
{{- $value := get (first $) $key }}
{{- if kindIs "slice" $value }}{{ $value = join "," $value }}{{ end }}
{{- if not (or (kindIs "invalid" $value) (eq (toString $value) "")) }}
{{- $flags = append $flags (printf "--%s=%v" (kebabcase $key) $value) }}
{{- end }}
{{- end }}
{{- toJson $flags }}
{{- end }}

{{- define "ringfs.settingsContainer" -}}
{{ include "ringfs.containerSpec" (list . "keys") }}
env:
  - { name: RINGFS_SERVERS, value: {{ include "ringfs.servers" . | quote }} }
  - { name: RINGFS_KEY_FILE, value: /keys/cluster.key }
  - { name: HOME, value: /tmp }
volumeMounts:
  - { name: key, mountPath: /keys }
  - { name: tmp, mountPath: /tmp }
{{- end }}

{{- define "ringfs.settingsPod" -}}
{{- $alerts := .Values.alerts | default dict }}
{{- $backups := .Values.backups | default dict -}}
metadata:
  {{- include "ringfs.podMetadata" (list . "keys") | nindent 2 }}
spec:
  {{- include "ringfs.podSpec" (list . "keys") | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: OnFailure
  containers:
    {{- if or $alerts.mailTo $alerts.secret }}
    - name: alerts
      {{- include "ringfs.settingsContainer" . | nindent 6 }}
      {{- with $alerts.secret }}
        - { name: alerts, mountPath: /alerts }
      {{- end }}
      command:
        - sh
        - -ec
        - |
          [ ! -e /alerts/password ] || set -- "$@" --password-file=/alerts/password
          for way in webhook heartbeat; do
            [ ! -e /alerts/$way ] || set -- "$@" "--$way=`cat /alerts/$way`"
          done
          exec ringfs alert set "$@"
        - alerts
      args: {{ include "ringfs.flags" (list $alerts "mailTo" "smtp" "mailFrom" "name" "delay") }}
    {{- end }}
    {{- with $backups.place }}
    - name: backups
      {{- include "ringfs.settingsContainer" $ | nindent 6 }}
      {{- with $backups.secret }}
      envFrom: [{ secretRef: { name: {{ quote . }} } }]
      {{- end }}
      command: [ringfs, backup, schedule, {{ quote . }}]
      args: {{ include "ringfs.flags" (list $backups "endpoint" "region" "at" "zone" "keepDaily" "keepWeekly" "keepMonthly" "verifyDays") }}
    {{- end }}
  volumes:
    - {{ include "ringfs.keyVolume" . }}
    - { name: tmp, emptyDir: {} }
    {{- with $alerts.secret }}
    - { name: alerts, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
    {{- end }}
{{- end }}

{{- if or $hasAlerts $backups.place }}
{{- $pod := include "ringfs.settingsPod" . }}
# The cluster keeps these settings itself. The job gives them with the commands of an administrator.
apiVersion: batch/v1
kind: Job
metadata:
  # A job cannot be changed, so each form has its own name.
  name: {{ include "ringfs.name" . }}-settings-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ quote .Release.Namespace }}
  labels: { {{ include "ringfs.labels" (list . "settings") }} }
spec:
  backoffLimit: 10000
  template:
    {{- $pod | nindent 4 }}
{{- end }}
