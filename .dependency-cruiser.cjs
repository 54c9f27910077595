// The import boundaries of ARCHITECTURE.md, enforced. base <- gen <- core <- ports <- everything else;
// only the composition roots (src/cli, src/library) may reach adapters (src/io).
const forbid = (name, comment, from, to) => ({ name, comment, severity: 'error', from, to });

module.exports = {
  forbidden: [
    forbid('no-circular', 'A cycle has no layer.', { pathNot: '^src/gen' }, { circular: true }),
    forbid('base-imports-nothing', 'base is vocabulary.', { path: '^src/base' }, { pathNot: '^src/base' }),
    forbid(
      'core-is-pure',
      'core sees base and gen only, and the wire format that gen is written with.',
      { path: '^src/core' },
      { pathNot: '^(src/(core|base|gen)|node_modules/@bufbuild/protobuf)(/|$)' },
    ),
    forbid(
      'ports-are-interfaces',
      'ports see core, base, gen.',
      { path: '^src/ports' },
      { pathNot: '^src/(ports|core|base|gen)' },
    ),
    forbid(
      'adapters-only-in-roots',
      'meta, block, client, vfs, gateway meet the world through ports; only src/cli and src/library wire adapters in.',
      { path: '^(src/(meta|block|client|pool|vfs|files|fsck|gateway|mcp)|mount/(devfuse|fuse-native))' },
      { path: '^src/(io|cli|library)/' },
    ),
    forbid(
      'io-does-not-import-up',
      'adapters implement ports and nothing else.',
      { path: '^src/io' },
      { path: '^(src/(meta|block|client|pool|vfs|fsck|gateway|cli)/|mount)' },
    ),
    forbid(
      'vfs-knows-no-wire',
      'vfs speaks ports.',
      { path: '^src/vfs' },
      { path: '(^mount|@grpc|fuse-native|^src/(client|pool|meta|block))' },
    ),
    forbid(
      'roles-are-separate',
      'meta and block meet only through ports.',
      { path: '^src/meta' },
      { path: '^src/block' },
    ),
    forbid(
      'roles-are-separate-2',
      'meta and block meet only through ports.',
      { path: '^src/block' },
      { path: '^src/meta' },
    ),
    forbid(
      'pool-serves-clients-and-servers',
      'so it knows neither.',
      { path: '^src/pool' },
      { pathNot: '^src/(pool|ports|core|base|gen)/' },
    ),
    forbid(
      'gateway-is-a-user',
      'of the VFS and of the ports; nothing but cli knows it, and it knows neither front ends nor servers.',
      { path: '^src/(gateway|mcp)' },
      { path: '^(mount|src/(meta|block|client|pool|fsck)/)' },
    ),
    forbid(
      'files-are-a-user',
      'of the VFS and of the ports. All doors except the mount reach files through it.',
      { path: '^src/files' },
      { pathNot: '^src/(files|vfs|ports|core|base|gen)/' },
    ),
    forbid(
      'sync-is-a-user',
      'of the files and of the ports. Disks are for src/io/folder.',
      { path: '^src/sync' },
      { pathNot: '^(src/(sync|files|ports|gen|base)/|node_modules/ignore/|crypto$)' },
    ),
    forbid(
      'nothing-below-knows-the-gateway',
      '',
      { path: '^(src|mount)', pathNot: '^src/(gateway|mcp|cli)' },
      { path: '^src/(gateway|mcp)' },
    ),
    forbid(
      'redis-is-a-user',
      'of files and of the ports, beside the gateway.',
      { path: '^src/redis' },
      { pathNot: '^src/(redis|files|vfs|ports|core|base|gen)/' },
    ),
    forbid(
      'nothing-below-knows-redis',
      '',
      { path: '^(src|mount)', pathNot: '^src/(redis|cli)' },
      { path: '^src/redis' },
    ),
    forbid(
      'http-library-stays-in-its-adapter',
      'The gateway says what requests mean; which library serves them is for src/io/http.',
      { pathNot: '^(src/io/http|node_modules)' },
      { path: 'node_modules/fastify/' },
    ),
    forbid('clients-do-not-import-servers', '', { path: '^src/client' }, { path: '^src/(meta|block|vfs)' }),
    forbid('production-does-not-import-tests', '', { path: '^(src|mount)' }, { path: '^(test|docker)' }),
    forbid(
      'native-packages-stay-in-their-adapter',
      '',
      { pathNot: '^(src/io|mount/fuse-native|mount/devfuse/descriptor-socket|src/gen|test)' },
      { path: 'node_modules/(rocksdb|fuse-native|koffi|@grpc|prom-client)/' },
    ),
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      extensions: ['.ts', '.js'],
      exportsFields: ['exports'],
      conditionNames: ['import', 'node'],
    },
  },
};
