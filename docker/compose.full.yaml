# Three meta servers, five block nodes, two mounts and a gateway:
#   docker compose -f docker/compose.full.yaml up -d
# Survives the loss of one meta server and one block node, and of a second block node after the
# repair.
x-ringfs: &ringfs
  image: ${RINGFS_IMAGE:-ringfs:local}
  build:
    context: ..
    dockerfile: docker/Dockerfile
  init: true
  read_only: true
  tmpfs: ["/tmp:size=16m"]
  cap_drop: [ALL]
  restart: unless-stopped
  networks: [ringfs]
  # Metrics and health at a free port of this machine: docker compose -f FILE port SERVICE 7480
  ports: ["127.0.0.1::7480"]

x-server: &server
  <<: *ringfs
  command: [server, --listen=0.0.0.0:7400, --data=/data]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  depends_on: { key: { condition: service_completed_successfully } }

x-meta: &meta
  RINGFS_ROLES: meta
  RINGFS_KEY_FILE: /keys/cluster.key
  RINGFS_PEERS: &peers "m1=m1:7400,m2=m2:7400,m3=m3:7400"

x-block: &block
  RINGFS_ROLES: block
  RINGFS_KEY_FILE: /keys/cluster.key
  RINGFS_PEERS: *peers

x-mount: &mount
  <<: *ringfs
  command: [mount, "m1:7400,m2:7400,m3:7400", /mnt/ringfs, --foreground]
  environment: { RINGFS_KEY_FILE: /keys/cluster.key }
  volumes: ["keys:/keys:ro"]
  # Mounting needs root, this capability, the device, and an AppArmor profile that allows mount(2):
  # docker/README.md.
  user: root
  cap_add: [SYS_ADMIN]
  devices: ["/dev/fuse:/dev/fuse"]
  security_opt: ["apparmor:unconfined", "no-new-privileges:true"]
  # /run has the intent log, with which the mount outlives its worker. It takes only what it uses.
  tmpfs: ["/tmp:size=16m", "/run:size=256m"]
  # Gives programs that use the mount time to end.
  stop_grace_period: 60s
  # Does not require their health: the mount waits for a leader itself, and does not need all
  # servers.
  depends_on: [m1, m2, m3, b1, b2, b3, b4, b5]

services:
  # Makes the key of the cluster once. Servers read it as its owner, and mounts as its group.
  key:
    <<: *ringfs
    user: "7400:0"
    restart: "no"
    ports: []
    healthcheck: { disable: true }
    entrypoint: [sh, -ec]
    command: ["[ -s /keys/cluster.key ] || ringfs key new > /keys/cluster.key; chmod 640 /keys/cluster.key"]
    volumes: ["keys:/keys"]
  m1:
    <<: *server
    environment: { <<: *meta, RINGFS_ID: m1, RINGFS_ADVERTISE: "m1:7400" }
    volumes: ["m1:/data", "keys:/keys:ro"]
  m2:
    <<: *server
    environment: { <<: *meta, RINGFS_ID: m2, RINGFS_ADVERTISE: "m2:7400" }
    volumes: ["m2:/data", "keys:/keys:ro"]
  m3:
    <<: *server
    environment: { <<: *meta, RINGFS_ID: m3, RINGFS_ADVERTISE: "m3:7400" }
    volumes: ["m3:/data", "keys:/keys:ro"]
  b1:
    <<: *server
    environment: { <<: *block, RINGFS_ID: b1, RINGFS_ADVERTISE: "b1:7400" }
    volumes: ["b1:/data", "keys:/keys:ro"]
  b2:
    <<: *server
    environment: { <<: *block, RINGFS_ID: b2, RINGFS_ADVERTISE: "b2:7400" }
    volumes: ["b2:/data", "keys:/keys:ro"]
  b3:
    <<: *server
    environment: { <<: *block, RINGFS_ID: b3, RINGFS_ADVERTISE: "b3:7400" }
    volumes: ["b3:/data", "keys:/keys:ro"]
  b4:
    <<: *server
    environment: { <<: *block, RINGFS_ID: b4, RINGFS_ADVERTISE: "b4:7400" }
    volumes: ["b4:/data", "keys:/keys:ro"]
  b5:
    <<: *server
    environment: { <<: *block, RINGFS_ID: b5, RINGFS_ADVERTISE: "b5:7400" }
    volumes: ["b5:/data", "keys:/keys:ro"]
  mount:
    <<: *mount
  mount2:
    <<: *mount
  # The web page, and files over HTTP. These commands print its address and a token:
  #   docker compose -f FILE port gateway 8080
  #   docker compose -f FILE exec gateway ringfs client add admin --root --token
  gateway:
    <<: *server
    command: [server]
    ports: ["127.0.0.1::7480", "127.0.0.1::8080"]
    volumes: ["keys:/keys:ro"]
    environment:
      RINGFS_ID: gateway
      RINGFS_KEY_FILE: /keys/cluster.key
      RINGFS_ROLES: gateway
      RINGFS_SERVERS: "m1:7400,m2:7400,m3:7400"
      RINGFS_HTTP_LISTEN: "0.0.0.0:8080"
      RINGFS_HTTP_LOGIN: "yes"
      # Plain HTTP is enough, because the port is published on this machine only. Before you publish
      # it further, replace this line with RINGFS_HTTP_CERT and RINGFS_HTTP_KEY.
      RINGFS_INSECURE: "yes"
    # Does not require their health: the gateway waits for a leader itself.
    depends_on: [m1, m2, m3, b1, b2, b3, b4, b5]

networks:
  ringfs: {}

volumes:
  keys: {}
  m1: {}
  m2: {}
  m3: {}
  b1: {}
  b2: {}
  b3: {}
  b4: {}
  b5: {}
