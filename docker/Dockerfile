# One image for all commands of RingFS, such as `ringfs server`, `ringfs mount` and `ringfs status`.
# If node:26-bookworm-slim cannot be pulled, docker/base-image.sh makes an equivalent image.
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS system
RUN apt-get update && apt-get install -y --no-install-recommends libfuse2 fuse3 mount

# Compiles. The image takes only /opt/ringfs, which has the same files as the archive.
FROM system AS build
RUN apt-get update && apt-get install -y --no-install-recommends binutils
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
COPY scripts/prepare.sh scripts/rocksdb-binary.sh scripts/
# Of the tools for development, the bundle needs only two.
RUN npm pkg set --json devDependencies="$(node -p "JSON.stringify(require('./package.json').devDependencies, ['esbuild', 'lua-redis-wasm'])")" \
 && npm install --no-save --no-audit --no-fund --loglevel=error
COPY tsconfig.json tsconfig.base.json tsconfig.core.json ./
COPY src src
COPY mount mount
COPY scripts/bundle.mjs scripts/native-packages.mjs scripts/
RUN node scripts/bundle.mjs
COPY ringfs mount.ringfs umount.ringfs LICENSE ./
COPY scripts/assemble.mjs scripts/
RUN node scripts/assemble.mjs /opt/ringfs

# The system without documentation and build tools. The database of dpkg stays for security scanners
# and Dockerfile.rig.
FROM system AS runtime
RUN groupadd --gid 7400 ringfs \
 && useradd --uid 7400 --gid 7400 --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin ringfs \
 && mkdir -p /data /keys /mnt/ringfs \
 && chown ringfs:ringfs /data /keys \
 && rm -rf /opt/yarn* /usr/local/include /usr/local/lib/node_modules /usr/local/bin/npm /usr/local/bin/npx \
      /usr/local/bin/corepack /usr/local/bin/yarn /usr/local/bin/yarnpkg /usr/local/share/doc /usr/local/share/man \
      /usr/share/doc /usr/share/man /usr/share/info /usr/share/locale /usr/share/i18n /usr/share/lintian \
      /var/lib/apt/lists/* /var/cache/apt /var/cache/debconf /var/log/* /tmp/* /root/.npm /root/.cache
# A base image can have the package sources, proxies and authorities of the builder's machine.
RUN rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf /etc/apt/apt.conf.d/* /etc/apt/auth.conf* \
      /usr/local/share/ca-certificates/* /usr/local/etc/npmrc /root/.npmrc \
 && . /etc/os-release && mkdir -p /etc/apt/sources.list.d \
 && printf 'Types: deb\nURIs: http://deb.debian.org/%s\nSuites: %s\nComponents: main\n\n' \
      debian "$VERSION_CODENAME $VERSION_CODENAME-updates" debian-security "$VERSION_CODENAME-security" \
      >/etc/apt/sources.list.d/debian.sources
COPY --from=build /opt/ringfs /opt/ringfs
RUN ln -sf /opt/ringfs/ringfs /opt/ringfs/node/bin/node /usr/local/bin/

# A single layer: files that a later layer deletes would still be part of the image.
FROM scratch
ARG VERSION=0.5.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="RingFS" \
      org.opencontainers.image.description="A distributed filesystem that you mount as a local directory" \
      org.opencontainers.image.licenses="MIT" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
COPY --from=runtime / /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin NODE_ENV=production
# Address of metrics and health (docs/operate/metrics.md). Change it with this variable and not with a flag,
# because the health check reads the variable.
ENV RINGFS_METRICS_LISTEN=0.0.0.0:7480
# A server needs only its volume. A mount must run as root, see docker/README.md.
# This is the user ringfs. Kubernetes accepts only a number for runAsNonRoot.
USER 7400:7400
WORKDIR /data
VOLUME /data
EXPOSE 7400 7480 8080
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s --retries=3 CMD ["node", "--inspect-port=[ff00::]:0", "/opt/ringfs/dist/cli/health-check.js"]
ENTRYPOINT ["ringfs"]
CMD ["--help"]
