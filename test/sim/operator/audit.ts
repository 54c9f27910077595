import { equalBytes } from '../../../src/base/bytes.ts';
import { isConflictName } from '../../../src/base/conflict-name.ts';
import { type BlockId, type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { isDirectory, O_RDONLY } from '../../../src/base/posix.ts';
import { bytes, ROOT, text } from '../../support/mount/vfs-fixture.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import type { FoundFile } from './ledger.ts';
import type { MetaMachine } from './meta-machine.ts';
import { type Mount, outcomeOf } from './mount.ts';
import type { Site } from './site.ts';

/**
 * A mount may refuse one change for each inode of a conflict, and a user leaves a directory then.
 */
const TRIES_MAX = 4;
/** Keys of a replica's own records begin with this byte. */
const PRIVATE_PREFIX = 0;

/**
 * Ends a step. Without more help, each mount must store a file, and all servers must be healthy and
 * agree. Then a new mount reads the whole tree, for a comparison with the promises.
 */
export async function audit(site: Site): Promise<void> {
  const { world, users, ledger } = site;
  world.trace('the audit begins');
  const sinceMs = world.nowMs;
  for (const user of users) user.stop();
  await site.until('recovery', 'the mounts hand over all changes', () =>
    users.every((user) => user.isIdle && !user.mount.process.paused),
  );
  for (const user of users) {
    let outcome = await user.attempt(() => user.make(true));
    for (let tries = 1; outcome !== 'ok' && tries < TRIES_MAX; tries++) {
      await site.sleep(500);
      outcome = await user.attempt(() => user.make(true));
    }
    world.expect(outcome === 'ok', 'recovery', `${user.mount.process.name} still gets ${outcome}`);
  }
  const files = await new TreeReader(site).read();
  world.counts.conflictCopies += files.filter(({ path }) => isConflictName(path)).length;
  await site.ask('all servers are healthy', async ({ server }) => {
    // Only a recovery may set the brake.
    if (site.wentBack && (await server.garbage(false))?.held === true) await server.releaseGarbage();
    return (
      site.problems().length === 0 &&
      isCaughtUp(site) &&
      site.ring.nodes.every(({ acceptedMs }) => acceptedMs > sinceMs)
    );
  });
  // A replica stores its rows a little after it has applied them.
  await site.until('agreement', 'the replicas have stored the same rows', () => haveSameRows(site));
  ledger.check(files);
  const { findings } = await namespaceFindings(site.servers[0]!.disk.image().memory.stateRows!);
  for (const { check, detail } of findings) world.expect(false, 'rows', `${check}: ${detail}`);
  site.ring.repair();
}

function isCaughtUp(site: Site): boolean {
  const lastIndex = site.findLeader()?.replica?.status().lastIndex;
  return site.servers.every(
    ({ replica }) => lastIndex !== undefined && replica?.appliedIndex() === lastIndex,
  );
}

function haveSameRows({ servers }: Site): boolean {
  const rowsOf = ({ disk }: MetaMachine): Uint8Array =>
    Buffer.concat(
      disk.memory
        .stateRows!.dumpSync()
        .filter(([key]) => key[0] !== PRIVATE_PREFIX)
        .flat(),
    );
  const [first, ...others] = servers.map(rowsOf);
  return others.every((rows) => equalBytes(rows, first!));
}

/** A new mount, which has nothing in its cache. */
class TreeReader {
  readonly #site: Site;
  readonly #mount: Mount;
  #missing: BlockId[] = [];

  constructor(site: Site) {
    this.#site = site;
    const name = `auditor${site.world.moment()}`;
    this.#mount = site.mount({ name, worksAhead: false, onMissing: (id) => this.#missing.push(id) });
  }

  async read(): Promise<FoundFile[]> {
    const files = await this.#directory(ROOT_INO, '');
    await this.#mount.meta.close();
    this.#site.world.kill(this.#mount.process);
    return files;
  }

  async #directory(directory: Ino, prefix: string): Promise<FoundFile[]> {
    const { meta } = this.#mount;
    const files: Promise<FoundFile[]>[] = [];
    for (let after = bytes(''), end = false; !end; ) {
      const page = await meta.readdir(directory, after, READDIR_ENTRIES_MAX, true);
      for (const { name, ino } of page.entries) {
        files.push(this.#entry(ino as Ino, `${prefix}/${text(name)}`));
      }
      after = page.entries.at(-1)?.name ?? after;
      end = page.end;
    }
    return (await Promise.all(files)).flat();
  }

  async #entry(ino: Ino, path: string): Promise<FoundFile[]> {
    const mount = this.#mount;
    if (isDirectory(await mount.meta.getattr(ino))) return await this.#directory(ino, path);
    const { world, ring, wentBack } = this.#site;
    const { handle } = await mount.vfs.open(ROOT, ino, O_RDONLY);
    const read = mount.read({ ino, handle });
    const outcome = await outcomeOf(read);
    await mount.vfs.release(ino, handle);
    if (outcome === 'ok') return [{ path, ino, content: await read }];
    const isGivenUp =
      wentBack && this.#missing.length > 0 && this.#missing.every((id) => ring.collected.has(id));
    world.expect(isGivenUp, 'unreadable', `${path} gives ${outcome}`);
    return [{ path, ino, content: undefined }];
  }
}
