// The import boundaries of ARCHITECTURE.md, enforced.
const forbid = (name, comment, from, to) => ({ name, comment, severity: 'error', from, to });

// A room imports only from those behind it.
const ROOMS = [
  'src/cli',
  'src/setup',
  'src/migrate',
  'src/volumes',
  'src/daemon',
  'src/admin',
  'src/text',
  'mount',
  'src/library',
  'src/protocols',
  'src/sync',
  'src/backup',
  'src/mirror',
  'src/client/files',
  'src/client/tree',
  'src/client/vfs',
  'src/client/(?!files|tree|vfs)[^/]+',
  'src/server',
  'src/io',
  'src/content',
  'src/ports',
  'src/core',
  'src/gen',
  'src/base',
];
const META_ROOMS = [
  '(meta-server|watched-replica).ts',
  'streams',
  'handlers',
  'admin',
  'invitations',
  'paths',
  'access',
  'usage',
  'requests',
  'leader',
  'grace',
  'voters',
  'repair',
  'maintenance',
  'raft',
  'replica',
].map((room) => `src/server/meta/${room}`);
const anyOf = (rooms) => `^(${rooms.join('|')})(/|$)`;
const downwards = (rooms) =>
  rooms
    .slice(1)
    .map((room, above) =>
      forbid('imports-go-down', '', { path: anyOf([room]) }, { path: anyOf(rooms.slice(0, above + 1)) }),
    );

const POLICY = 'src/(server/meta/leader/coherence|client/meta/write-behind)/policy/';

module.exports = {
  forbidden: [
    ...downwards(ROOMS),
    ...downwards(META_ROOMS),
    forbid('no-circular', 'A cycle has no layer.', { pathNot: '^src/(gen|cli)/' }, { circular: true }),
    forbid(
      'no-circular-commands',
      'A definition loads its work when it runs, and the work has the type of its flags from there.',
      { path: '^src/cli/' },
      { circular: true, viaOnly: { dependencyTypesNot: ['dynamic-import'] } },
    ),
    forbid(
      'every-file-has-a-room',
      'Add the new folder to ROOMS and to ARCHITECTURE.md.',
      { path: '^src/', pathNot: anyOf(ROOMS) },
      {},
    ),
    forbid(
      'base-imports-nothing',
      'base is vocabulary. Its libraries are pure.',
      { path: '^src/base' },
      { pathNot: '^(src/base|node_modules/(iconv-lite|@date-fns/tz)/)' },
    ),
    forbid(
      'core-is-pure',
      'core sees base and gen only, and the wire format that gen is written with.',
      { path: '^src/core' },
      { pathNot: '^(src/(core|base|gen)|node_modules/@bufbuild/protobuf)(/|$)' },
    ),
    forbid('ports-are-interfaces', '', { path: '^src/ports' }, { pathNot: '^src/' }),
    forbid(
      'adapters-only-in-roots',
      'The parts meet the world through ports. Commands, daemons and the library wire adapters in.',
      { path: '^(src/(protocols|sync|backup|mirror|client|server|admin/fsck)|mount/(devfuse|fuse-native))/' },
      { path: '^src/(io|library)/' },
    ),
    forbid(
      'servers-are-reached-over-the-wire',
      '',
      { path: '^(mount|src/(library|protocols|sync|backup|mirror|client))/' },
      { path: '^src/server/' },
    ),
    forbid(
      'roles-are-separate',
      'The metadata server and the block node meet only through ports.',
      { path: '^src/server/([^/]+)/' },
      { path: '^src/server/', pathNot: '^src/server/$1/' },
    ),
    forbid(
      'policy-only-advises',
      'A policy sees only LeaderView or HolderFacts, so it cannot change the state of the protocol.',
      { path: `^${POLICY}` },
      { pathNot: `^(${POLICY}|src/(base/|gen/|core/namespace/|ports/clock|(server/meta|client)/limits))` },
    ),
    forbid(
      'policy-is-replaceable',
      'The protocol knows only the interface, so it cannot rely on a heuristic.',
      { path: '^src/', pathNot: `^${POLICY}` },
      { path: `^${POLICY}`, pathNot: `^${POLICY}(default-)?policy\\.ts$` },
    ),
    forbid(
      'files-know-no-wire',
      'The VFS, and all above it, reach the cluster through ports.',
      { path: '^src/(protocols|sync|client/(files|tree|vfs))/' },
      { path: '^src/(client/(?!files|tree|vfs|state)|content/ring)' },
    ),
    forbid(
      'state-owns-the-records',
      'What survives a worker is declared through src/client/state. Its types are in kinds.ts.',
      { path: '^(src|mount)/', pathNot: '^src/(client/state|gen)/' },
      {
        path: '^src/(gen/ringfs/v1/(kernel_)?intents|client/state/(record-store|segment|segment-pool|table))\\.ts$',
      },
    ),
    forbid(
      'one-supervisor',
      'A process that is restarted runs under children/supervisor.ts. `detach` and a backup start theirs once.',
      { path: '^(src|mount)/', pathNot: '/(children/supervisor|detach|backups/backup-process)\\.ts$' },
      { path: '^src/daemon/children/child\\.ts$', dependencyTypesNot: ['type-only'] },
    ),
    forbid(
      'protocols-are-separate',
      'S3 is HTTP, and uses its parts.',
      { path: '^src/protocols/([^/]+)/' },
      { path: '^src/protocols/', pathNot: '^src/protocols/($1|http)/' },
    ),
    forbid(
      'nothing-below-knows-a-protocol',
      '',
      { path: '^(mount|src/(admin|text|library))/' },
      { path: '^src/protocols/' },
    ),
    forbid(
      'sync-is-a-user',
      'of the files and of the ports. Disks are for src/io/folder.',
      { path: '^src/sync' },
      { pathNot: '^(src/(sync|client/files|ports|gen|base)/|node_modules/ignore/|crypto$)' },
    ),
    forbid(
      'http-library-stays-in-its-adapter',
      'The gateway says what requests mean; which library serves them is for src/io/http.',
      { pathNot: '^(src/io/http|node_modules)' },
      { path: 'node_modules/fastify/' },
    ),
    forbid('production-does-not-import-tests', '', { path: '^(src|mount)' }, { path: '^(test|docker)' }),
    forbid(
      'native-packages-stay-in-their-adapter',
      '',
      { pathNot: '^(src/io|mount/fuse-native|src/gen|test)' },
      { path: 'node_modules/(rocksdb|fuse-native|koffi|@grpc|prom-client)/' },
    ),
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsPreCompilationDeps: true,
    skipAnalysisNotInRules: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      extensions: ['.ts', '.js'],
      exportsFields: ['exports'],
      conditionNames: ['import', 'node'],
    },
  },
};
