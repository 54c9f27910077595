{{- if include "ringfs.hasGuard" . }}
{{- $name := include "ringfs.name" . }}
{{- $set := printf "%s-server" $name }}
{{- $guard := include "ringfs.guardName" . }}
{{- $metadata := printf "{ name: %s, labels: { %s }, annotations: { argocd.argoproj.io/sync-wave: '-1' } }" $guard (include "ringfs.labels" (list . "server")) }}
# Every change of the release ends in a request to delete a server's pod, whichever tool made it.
# The API server refuses that request, and the controller deletes the pod when the cluster can spare
# it. docs/internals/kubernetes.md has the reasons.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{ $metadata }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} } }
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [DELETE], resources: [pods] }
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods/eviction] }
      - { apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets] }
  matchConditions:
    - name: concerns-ringfs
      expression: >-
        request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ $name }}-controller' ||
        (has(request.name) && request.name.matches('^{{ $set }}(-[0-9]+)?$'))
  variables:
    - name: isServer
      expression: request.resource.resource == 'pods' && has(request.name) && request.name.matches('^{{ $set }}-[0-9]+$')
    # Where Kubernetes' controllers share one user, the set's is the one that sends no options.
    # The API server has filled in the grace period by now.
    - name: isOfSet
      expression: >-
        request.userInfo.username == 'system:serviceaccount:kube-system:statefulset-controller' ||
        (!request.userInfo.username.startsWith('system:serviceaccount:') &&
        !has(request.options.propagationPolicy) && !has(request.options.preconditions) &&
        request.options.?gracePeriodSeconds.orValue(0) == dyn(oldObject).spec.terminationGracePeriodSeconds &&
        !dyn(oldObject).status.conditions.exists(each, each.type == 'DisruptionTarget' && each.status == 'True'))
    - name: isToFormerChart
      expression: >-
        request.operation == 'UPDATE' && 'ringfs/count' in oldObject.metadata.?annotations.orValue({}) &&
        !('ringfs/count' in object.metadata.?annotations.orValue({}))
  validations:
    - expression: >-
        request.operation != 'DELETE' || !variables.isServer || dyn(oldObject).status.phase != 'Running' ||
        has(oldObject.metadata.deletionTimestamp) || !variables.isOfSet
      reason: Forbidden
      message: the controller of RingFS stops this server when the cluster can spare it; the events of {{ $set }} say what it waits for
    - expression: request.operation != 'DELETE' || variables.isServer || !request.userInfo.username.endsWith(':{{ $name }}-controller')
      reason: Forbidden
      message: the controller of RingFS may delete only the pods of its servers
    # The set would not make this pod again, and the disruption budget does not count it.
    - expression: >-
        request.operation != 'CREATE' || !variables.isServer ||
        int(request.name.substring({{ add1 (len $set) }})) < {{ add .Values.servers.count .Values.servers.blockNodes }}
      reason: Forbidden
      message: this server of RingFS is handing over its data, and stops by itself; repeat the drain then
    - expression: '!variables.isToFormerChart'
      reason: Forbidden
      message: a chart of RingFS before 0.4.0 has no guard, and cannot run this cluster; return to the later chart
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{ $metadata }}
spec: { policyName: {{ $guard }}, validationActions: [Deny] }
{{- end }}
