# Three servers and a mount: docker compose -f docker/compose.replicated.yaml up -d Survives the
# loss of any one server.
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
  command:
    - server
    - --listen=0.0.0.0:7400
    - --data=/data
    - --peers=s1=s1:7400,s2=s2:7400,s3=s3:7400
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  depends_on: { key: { condition: service_completed_successfully } }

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
  s1:
    <<: *server
    environment: { RINGFS_ID: s1, RINGFS_ADVERTISE: "s1:7400", RINGFS_KEY_FILE: /keys/cluster.key }
    volumes: ["s1:/data", "keys:/keys:ro"]
  s2:
    <<: *server
    environment: { RINGFS_ID: s2, RINGFS_ADVERTISE: "s2:7400", RINGFS_KEY_FILE: /keys/cluster.key }
    volumes: ["s2:/data", "keys:/keys:ro"]
  s3:
    <<: *server
    environment: { RINGFS_ID: s3, RINGFS_ADVERTISE: "s3:7400", RINGFS_KEY_FILE: /keys/cluster.key }
    volumes: ["s3:/data", "keys:/keys:ro"]
  mount:
    <<: *ringfs
    command: [mount, "s1:7400,s2:7400,s3:7400", /mnt/ringfs, --foreground]
    environment: { RINGFS_KEY_FILE: /keys/cluster.key }
    volumes: ["keys:/keys:ro"]
    # Mounting needs root, this capability, the device, and an AppArmor profile that allows
    # mount(2): docker/README.md.
    user: root
    cap_add: [SYS_ADMIN]
    devices: ["/dev/fuse:/dev/fuse"]
    security_opt: ["apparmor:unconfined", "no-new-privileges:true"]
    # /run has the intent log, with which the mount outlives its worker. It takes only what it uses.
    tmpfs: ["/tmp:size=16m", "/run:size=256m"]
    # Gives programs that use the mount time to end.
    stop_grace_period: 60s
    # Does not require their health: the mount waits for a leader itself, and two of three servers
    # are enough.
    depends_on: [s1, s2, s3]

networks:
  ringfs: {}

volumes:
  keys: {}
  s1: {}
  s2: {}
  s3: {}
