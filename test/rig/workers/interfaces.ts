/**
 * A writer that uses every interface but the mount, in turns:
 *
 *     node dist/test/rig/workers/interfaces.js NAME ACCESS
 *
 * ACCESS is the JSON of an `Access`. Each file is read back through another interface, and
 * acknowledged like those of files.ts. So the readers on the mounts check it too.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { posix } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient, RESP_TYPES } from '@redis/client';
import { ringfs } from '../../bench/interfaces/programs.ts';
import { type Access, SECRET, type Turn } from '../../bench/interfaces/row.ts';
import { davStore, HttpClient, httpStore } from '../../bench/interfaces/stores/http.ts';
import { libraryStore } from '../../bench/interfaces/stores/library.ts';
import { mcpStore } from '../../bench/interfaces/stores/mcp.ts';
import { BUCKET, S3Store } from '../../bench/interfaces/stores/s3.ts';
import type { Store } from '../../bench/interfaces/stores/store.ts';
import { emit, Inbox, told } from './emit.ts';
import { sha256 } from './files.ts';

const PAUSE_MS = 100;
/** Inline, in a pack, and a block of its own. MCP takes no more than a MiB. */
const FILE_BYTES_MAX = [4_000, 60_000, 700_000];
const FILES_KEPT = 200;
const FORGOTTEN_BEFORE = 50;
const REDIS_KEYS = 20;

type Door = Pick<Store, 'put' | 'get'>;

const [name = '', json = ''] = process.argv.slice(2);
const system = JSON.parse(json) as Access;
const scratch = await mkdtemp(`${tmpdir()}/ringfs-rig-interfaces-`);
const turn = { kind: 'ringfs', system, asGateway: [] } as Partial<Turn> as Turn;

/** A new local folder that lasts for the work. */
async function inFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = `${scratch}/${randomBytes(8).toString('hex')}`;
  await mkdir(folder);
  return await work(folder).finally(() => rm(folder, { recursive: true }));
}

/** Each file has a directory of its own, so that a sync moves only that file. */
const commandDoor = (up: (folder: string, path: string) => string[], down: typeof up): Door => ({
  put: (path, content) =>
    inFolder(async (folder) => {
      await writeFile(`${folder}/${posix.basename(path)}`, content);
      await ringfs(system, ...up(folder, path));
    }),
  get: (path) =>
    inFolder(async (folder) => {
      await ringfs(system, ...down(folder, path));
      return await readFile(`${folder}/${posix.basename(path)}`);
    }),
});

const sync = (folder: string, path: string) => ['sync', folder, `//${posix.dirname(path)}`];
const s3 = new S3Store(system);
const library = await libraryStore(turn);
const mcp = await mcpStore(turn);
const doors = Object.entries<Door>({
  s3: {
    put: (path, content) => s3.put(posix.relative(BUCKET, path), content),
    get: (path) => s3.get(posix.relative(BUCKET, path)),
  },
  webdav: davStore(system),
  http: httpStore(system),
  library,
  mcp,
  command: commandDoor(
    (folder, path) => ['put', `${folder}/${posix.basename(path)}`, `//${path}`],
    (folder, path) => ['get', `//${path}`, `${folder}/${posix.basename(path)}`],
  ),
  sync: commandDoor(sync, sync),
});
const dav = new HttpClient(system.dav!, system.token);

const redis = createClient({ url: system.redis!, password: SECRET, disableOfflineQueue: true })
  .withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer })
  .on('error', () => undefined);
/** By key: the hash of the last acknowledged value, and those of failed SETs. */
const values = new Map<string, { acknowledged?: string; readonly doubtful: Set<string> }>();

const wrong = (what: string, detail: string): void => emit({ kind: 'wrong', what, detail });
const contentOf = (n: number): Buffer =>
  randomBytes(randomInt(1, FILE_BYTES_MAX[n % FILE_BYTES_MAX.length]!));
const pathOf = (n: number): string => `${BUCKET}/${name}-${n}/file`;
/** The other workers have their files in /work. */
const keyOf = (n: number): string => `../${pathOf(n)}`;

async function writeAndRead(n: number): Promise<void> {
  const [[into, writer], [from, reader]] = [doors[n % doors.length]!, doors[randomInt(doors.length)]!];
  const content = contentOf(n);
  const isWritten = await told(`write by ${into}`, async () => {
    await library.mkdir(posix.dirname(pathOf(n)));
    await writer.put(pathOf(n), content);
    return true;
  });
  if (isWritten !== true) return;
  emit({ kind: 'acknowledged', key: keyOf(n), value: sha256(content) });
  const read = await told(`read by ${from}`, () => reader.get(pathOf(n)));
  if (read !== undefined && !content.equals(read)) {
    wrong(from, `${pathOf(n)} is not what ${into} has written`);
  }
}

async function getAndSet(n: number): Promise<void> {
  const key = `${name}-${n % REDIS_KEYS}`;
  const known = values.get(key) ?? { doubtful: new Set<string>() };
  values.set(key, known);
  const read = await told('read by redis', () => redis.get(key));
  const hash = read ? sha256(read) : undefined;
  if (read !== undefined && hash !== known.acknowledged && !known.doubtful.has(hash ?? '')) {
    wrong('redis', `${key} does not have its last value`);
  }
  const content = contentOf(n);
  const isSet = (await told('write by redis', () => redis.set(key, content))) !== undefined;
  if (isSet) known.acknowledged = sha256(content);
  else known.doubtful.add(sha256(content));
}

await Promise.all([s3.makeBucket(), redis.connect()]);
const inbox = new Inbox();
for (let n = 0; !inbox.ended; n++) {
  await Promise.all([writeAndRead(n), getAndSet(n)]);
  if (n >= FILES_KEPT) emit({ kind: 'forgotten', key: keyOf(n - FILES_KEPT) });
  const old = n - FILES_KEPT - FORGOTTEN_BEFORE;
  if (old >= 0) await told('remove by webdav', () => dav.ask('DELETE', `${posix.dirname(pathOf(old))}/`));
  await sleep(PAUSE_MS);
}
await mcp[Symbol.asyncDispose]();
await rm(scratch, { recursive: true });
process.exit(0);
