import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { concatBytes } from '../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { PACKED_FILE_BYTES_MAX } from '../../src/base/limits.ts';
import { O_RDWR } from '../../src/base/posix.ts';
import type { MetaClient } from '../../src/client/meta/meta-client.ts';
import { Vfs } from '../../src/client/vfs/vfs.ts';
import { type BlockMap, MemoryBlockService } from '../support/blocks/memory-block-service.ts';
import { orLong } from '../support/long.ts';
import { MetaCluster } from '../support/meta/meta-cluster.ts';
import { bytes, ROOT, text } from '../support/mount/vfs-fixture.ts';
import { newNode, type OracleNode, TreeOracle, writeAt } from '../support/oracles/tree-oracle.ts';

/**
 * A machine dies while its mount works ahead of the cluster. Another mount must then find the tree
 * as it was at some moment, with everything that was fsynced.
 */

const name = fc.constantFrom('a', 'b', 'c');
const path = fc.oneof(
  name,
  fc.tuple(name, name).map((names) => names.join('/')),
);
/** Inline, in a pack, and in a block of its own. */
const size = fc.constantFrom(12, 40_000, PACKED_FILE_BYTES_MAX + 1);
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ op: fc.constant('put' as const), path, size }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('mkdir' as const), path }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('unlink' as const), path }) },
  { weight: 1, arbitrary: fc.record({ op: fc.constant('rmdir' as const), path }) },
  { weight: 3, arbitrary: fc.record({ op: fc.constant('rename' as const), path, to: path }) },
  { weight: 1, arbitrary: fc.record({ op: fc.constant('link' as const), path, to: path }) },
  { weight: 1, arbitrary: fc.record({ op: fc.constant('fsync' as const) }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('pause' as const), ms: fc.nat(300) }) },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

interface Mount {
  readonly vfs: Vfs;
  readonly meta: MetaClient;
}

class CrashRun {
  readonly cluster = new MetaCluster({ latencyMs: () => 1 });
  readonly #blocks: BlockMap = new Map();
  readonly #oracle = new TreeOracle();
  readonly #mount = this.#open('victim', true);
  /** The tree after each change; those before the last fsync are no answer. */
  #moments = [show(this.#oracle.root)];
  #files = 0;
  #isDead = false;

  #open(clientName: string, worksAhead: boolean): Mount {
    const { timers, logger } = this.cluster;
    const meta = this.cluster.client(clientName, { worksAhead });
    return {
      meta,
      vfs: new Vfs({
        meta,
        blocks: new MemoryBlockService(this.#blocks, { beforePut: () => this.#delayPut() }),
        timers,
        logger,
      }),
    };
  }

  /** A put takes longer than a batch waits. Those under way end with the machine. */
  async #delayPut(): Promise<void> {
    await this.cluster.timers.sleep(250);
    if (this.#isDead) await new Promise(() => undefined);
  }

  async run(steps: readonly Step[]): Promise<{ readonly ahead: number; readonly lost: number }> {
    this.cluster.addBlockNode();
    await this.cluster.timers.advance(600);
    for (const each of steps) await this.#take(each);
    const ahead = this.#mount.meta.stats().changesPending;
    this.#isDead = true;
    this.cluster.network.partition(
      ['victim'],
      this.cluster.members.map(({ address }) => address),
    );
    const other = this.#open('other', false);
    const found = await this.#wait(this.#tree(other.vfs, ROOT_INO));
    const at = this.#moments.lastIndexOf(found);
    assert.ok(at >= 0, `the tree was never like this:\n${found}\nbut:\n${this.#moments.join('\n')}`);
    return { ahead, lost: this.#moments.length - 1 - at };
  }

  #wait<T>(work: Promise<T>): Promise<T> {
    return this.cluster.timers.resolve(work);
  }

  async #take(each: Step): Promise<unknown> {
    const { vfs } = this.#mount;
    switch (each.op) {
      case 'pause':
        return await this.cluster.timers.advance(each.ms);
      case 'fsync':
        await this.#wait(vfs.fsyncdir(ROOT, ROOT_INO, await this.#wait(vfs.opendir(ROOT, ROOT_INO))));
        this.#moments = this.#moments.slice(-1);
        return undefined;
      case 'put':
        return await this.#put(each.path, each.size);
      case 'mkdir':
        return await this.#both(
          each.path,
          () => this.#oracle.make(each.path, newNode('dir', 0o755)),
          (parent, last) => vfs.mkdir(ROOT, parent, last, 0o755),
        );
      case 'unlink':
        return await this.#both(
          each.path,
          () => this.#oracle.unlink(each.path),
          (parent, last) => vfs.unlink(ROOT, parent, last),
        );
      case 'rmdir':
        return await this.#both(
          each.path,
          () => this.#oracle.rmdir(each.path),
          (parent, last) => vfs.rmdir(ROOT, parent, last),
        );
      case 'link': {
        const from = await this.#place(each.path);
        const file =
          from && (await this.#wait(vfs.lookup(ROOT, from.parent, from.name).catch(() => undefined)));
        if (file === undefined) return undefined;
        return await this.#both(
          each.to,
          () => this.#oracle.link(each.path, each.to),
          (parent, last) => vfs.link(ROOT, file.ino as Ino, parent, last),
        );
      }
      case 'rename': {
        const to = await this.#place(each.to);
        if (to === undefined) return undefined;
        return await this.#both(
          each.path,
          () => this.#oracle.rename(each.path, each.to, 0),
          (parent, last) => vfs.rename(ROOT, parent, last, to.parent, to.name, 0),
        );
      }
    }
  }

  /** Both do it or both refuse. */
  async #both(
    at: string,
    expected: () => unknown,
    actual: (parent: Ino, last: Uint8Array) => Promise<unknown>,
  ): Promise<boolean> {
    const place = await this.#place(at);
    if (place === undefined) return false;
    const outcome = await this.#wait(
      actual(place.parent, place.name).then(
        () => true,
        () => false,
      ),
    );
    let wanted = true;
    try {
      expected();
    } catch {
      wanted = false;
    }
    assert.equal(outcome, wanted, at);
    if (outcome) this.#moments.push(show(this.#oracle.root));
    return outcome;
  }

  async #put(at: string, length: number): Promise<void> {
    const { vfs } = this.#mount;
    const node = newNode('file', 0o644);
    const content = bytes(`content ${++this.#files}`.padEnd(length));
    let opened: Awaited<ReturnType<Vfs['create']>> | undefined;
    const made = await this.#both(
      at,
      () => this.#oracle.make(at, node),
      async (parent, last) => {
        opened = await vfs.create(ROOT, parent, last, 0o644, O_RDWR);
      },
    );
    if (!made || opened === undefined) return;
    const { handle, attr } = opened;
    const ino = attr.ino as Ino;
    await this.#wait(vfs.write(ROOT, ino, handle, 0, content));
    await this.#wait(vfs.flush(ROOT, ino, handle));
    await this.#wait(vfs.release(ino, handle));
    writeAt(node, 0, content);
    this.#moments.push(show(this.#oracle.root));
  }

  async #place(at: string): Promise<{ readonly parent: Ino; readonly name: Uint8Array } | undefined> {
    const [first = '', second] = at.split('/');
    if (second === undefined) return { parent: ROOT_INO, name: bytes(first) };
    const found = await this.#wait(
      this.#mount.vfs.lookup(ROOT, ROOT_INO, bytes(first)).catch(() => undefined),
    );
    if (found === undefined || (found.mode & 0o170000) !== 0o040000) return undefined;
    return { parent: found.ino as Ino, name: bytes(second) };
  }

  async #tree(vfs: Vfs, ino: Ino): Promise<string> {
    const attr = await vfs.getattr(ROOT, ino);
    if ((attr.mode & 0o170000) !== 0o040000) {
      const { handle } = await vfs.open(ROOT, ino, 0);
      const content = concatBytes(await vfs.read(ROOT, ino, handle, 0, attr.size));
      await vfs.release(ino, handle);
      return showContent(content);
    }
    const entries = await vfs.readdir(ROOT, ino, await vfs.opendir(ROOT, ino), 0, 100, false);
    const shown: string[] = [];
    for (const entry of entries) {
      const entryName = text(entry.name);
      if (entryName !== '.' && entryName !== '..') {
        shown.push(`${entryName}: ${await this.#tree(vfs, entry.ino)}`);
      }
    }
    return `{${shown.sort().join(', ')}}`;
  }
}

const showContent = (content: Uint8Array): string => `'${text(content).trimEnd()}' (${content.length})`;

function show(node: OracleNode): string {
  if (node.kind === 'file') return showContent(node.content);
  return `{${[...node.entries]
    .map(([at, child]) => `${at}: ${show(child)}`)
    .sort()
    .join(', ')}}`;
}

describe('after a mount has died', () => {
  it('the tree is as it was at some moment since the last fsync', async () => {
    let ahead = 0;
    let lost = 0;
    await fc.assert(
      fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 40 }), async (steps) => {
        const result = await new CrashRun().run(steps);
        ahead += result.ahead;
        lost += result.lost;
      }),
      {
        numRuns: Number(process.env['MODEL_RUNS'] ?? orLong(70, 200)),
        seed: Number(process.env['MODEL_SEED'] ?? 20_261_218),
      },
    );
    assert.ok(ahead > 30 && lost > 30, `${ahead} changes were ahead, ${lost} moments were lost`);
  });

  it('a rename ahead of its data is noticed', async (t) => {
    t.mock.method(Vfs.prototype, 'flush', async () => undefined);
    t.mock.method(Vfs.prototype, 'release', async () => undefined);
    const save: Step[] = [
      { op: 'put', path: 'a', size: 12 },
      { op: 'rename', path: 'a', to: 'b' },
      { op: 'pause', ms: 300 },
    ];
    await assert.rejects(new CrashRun().run(save), /the tree was never like this/);
  });
});
