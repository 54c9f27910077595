# docs/start/kubernetes.md has the guide. "Fixed" values cannot change after the installation.
#
# The sections servers, mount, plugin, controller, keys and page each describe a kind of pod, and take:
#   resources, priorityClassName, podAnnotations, podLabels
#   podSecurityContext, securityContext    fields that replace the chart's; null removes one
#   nodeSelector, tolerations              but mount and plugin run wherever driver.nodeSelector says

image:
  # Required. Build the image with docker/image.sh, and push it to your registry.
  repository: ""
  # Default: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Metadata servers of a cluster outside, as host:port. The chart then runs no servers.
externalServers: []
# A Secret whose entry cluster.key has the key of the cluster. Default: a job makes one.
keySecret: ""

servers:
  # Servers with metadata and blocks: 1, 3 or 5.
  count: 3
  # Further servers, with only blocks. Servers hand over their blocks before they go.
  blockNodes: 0
  # An admission policy lets a server stop only when the cluster can spare it. Needs Kubernetes 1.30.
  guard: true
  # The claim of each server. Fixed; expand the claims themselves.
  size: 20Gi
  # Its class, which must not be RingFS. Default: the default class. Fixed.
  storageClass: ""
  # With `required`, a server waits rather than share a node with another.
  spread: preferred
  # On a node that is drained or shut down, a server waits this long for that node's pods with volumes.
  lingerSeconds: 60
  # More flags of `ringfs server`.
  args: []
  resources: { requests: { cpu: 100m, memory: 512Mi } }
  nodeSelector: {}
  tolerations: []

volumes:
  # The directory of the tree that has the volumes. Fixed.
  root: /volumes
  # The directory that the key of the nodes opens. It contains `root` and all static volumes.
  # Default: `root`. Fixed.
  reach: ""

driver:
  # Each installation in one Kubernetes needs its own. Fixed.
  name: csi.ringfs
  # The kubelet's --root-dir, without symbolic links. k0s has /var/lib/k0s/kubelet, and MicroK8s
  # has /var/snap/microk8s/common/var/lib/kubelet.
  kubeletDir: /var/lib/kubelet
  # For mount and plugin. Default: a class of the chart, which never preempts. The servers have one too.
  # priorityClassName: system-node-critical
  nodeSelector: { kubernetes.io/os: linux }

# The one mount of each node.
mount:
  # As for `ringfs mount -o`. `cache-dir=/var/lib/ringfs/cache` gives a cache on the node's disk.
  # `async` makes small files faster, but `sync` in a pod then does not wait for them.
  # Some, such as `locks`, take effect on a node only when no pod there has a volume.
  options: []
  # Pods wait this long for a mount whose pod is gone. Then their calls fail.
  holdSeconds: 120
  # At a shutdown of its node, the mount serves pods for this time, and then saves what is unsent.
  # Keep it 5 s below the time that the kubelet gives ordinary pods.
  lingerSeconds: 10
  # The memory budget is the option `memory=`, else the limit, else the request, else 512Mi. Without
  # a request of memory, the pod requests the budget. A kill at a limit stalls all volumes of the node.
  # The older `mount.requests` overrides these requests.
  resources: { requests: { cpu: 100m } }

plugin:
  resources: { requests: { cpu: 10m, memory: 96Mi } }

# The jobs that make the keys and give the settings. They have the controller's nodeSelector and
# tolerations, like the page.
keys:
  resources: { requests: { cpu: 10m, memory: 128Mi } }

controller:
  resources: { requests: { cpu: 10m, memory: 128Mi } }
  sidecarResources: { requests: { cpu: 10m, memory: 32Mi } }
  replicas: 1
  nodeSelector: {}
  tolerations: []
  provisionerImage: registry.k8s.io/sig-storage/csi-provisioner:v6.0.0
  resizerImage: registry.k8s.io/sig-storage/csi-resizer:v2.0.0
  snapshotterImage: registry.k8s.io/sig-storage/csi-snapshotter:v8.4.0

storageClass:
  create: true
  # Also the name of the VolumeSnapshotClass.
  name: ringfs
  isDefault: false
  reclaimPolicy: Delete
  # files, uid, gid and mode, as texts.
  parameters: {}

# true, false, or `auto`: if Kubernetes has the resource VolumeSnapshot.
snapshots: auto

# The web page, with a login. Only with the chart's own servers.
page:
  enabled: true
  # Without one of these two, only kubectl port-forward reaches the page.
  # A Secret of the type kubernetes.io/tls. The Service then speaks HTTPS.
  tlsSecret: ""
  # The Service speaks plain HTTP, as behind an Ingress with TLS. The login stays.
  insecure: false
  # Further names under which browsers reach it.
  hosts: []
  resources: { requests: { cpu: 10m, memory: 128Mi } }

# As for `ringfs alert set`. They are set if mailTo or secret is. Empty values change nothing.
alerts:
  mailTo: []
  smtp: ""
  mailFrom: ""
  name: ""
  delay: ""
  # A Secret with any of these entries: password (of the user in smtp), webhook and heartbeat (URLs).
  secret: ""

# As for `ringfs backup schedule`. A server needs 512Mi more while it makes a backup.
backups:
  # s3://BUCKET/PREFIX
  place: ""
  endpoint: ""
  region: ""
  at: "02:30"
  zone: UTC
  keepDaily: 14
  keepWeekly: 8
  keepMonthly: 12
  verifyDays: 30
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. RINGFS_BACKUP_PASSWORD encrypts the place.
  secret: ""

monitoring:
  # These two need the Prometheus operator.
  podMonitor: false
  rules: false
  # A ConfigMap with the label grafana_dashboard.
  dashboard: false
  # By which your Prometheus selects them.
  labels: {}
