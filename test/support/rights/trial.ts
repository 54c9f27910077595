/**
 * Compares the interfaces with the kernel. A random tree exists twice: in a cluster, and on a local
 * disk. Random persons make each call on both. It must succeed on both or on neither, and must
 * leave the same owners, modes, access lists and contents behind.
 */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { toHex } from '../../../src/base/bytes.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { Files } from '../../../src/client/files/files.ts';
import { type Kernel, type Person, Refused, SUPERUSER } from './kernel.ts';
import { type Builder, buildTree, GIDS, LISTS, pick, randomMode } from './random-tree.ts';

/** Paths are absolute in the cluster. A refused call throws Refused. */
export interface Calls {
  read(path: string): Promise<string>;
  /** The sorted names, with spaces between them. */
  list(path: string): Promise<string>;
  /** Any answer about all that is below a directory, such as a search or an archive. */
  search(path: string): Promise<string>;
  write(path: string, content: string): Promise<unknown>;
  mkdir(path: string): Promise<unknown>;
  unlink(path: string): Promise<unknown>;
  rmdir(path: string): Promise<unknown>;
  rename(from: string, to: string): Promise<unknown>;
  copy(from: string, to: string): Promise<unknown>;
  chmod(path: string, mode: number): Promise<unknown>;
  chgrp(path: string, gid: number): Promise<unknown>;
}

/** One way in, for one person. */
export interface Door {
  readonly name: string;
  readonly person: Person;
  readonly calls: Partial<Calls>;
  readonly followsLinks: boolean;
}

export interface Site {
  readonly kernel: Kernel;
  /** The cluster, as root. */
  readonly files: Files;
  readonly doors: readonly Door[];
}

/** The number of calls by the door, the call and its outcome, such as `S3 read refused`. */
export type Tally = Map<string, number>;

interface Node {
  readonly path: string;
  readonly uid: number;
  readonly gid: number;
  readonly mode: string;
  readonly lists: readonly string[];
  /** Null: a directory. */
  readonly content: string | null;
}

const REFUSED = 'refused';
const byPath = (a: Node, b: Node): number => (a.path < b.path ? -1 : 1);

const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((thrown: unknown) => {
    if (thrown instanceof Refused) return REFUSED;
    throw thrown;
  });

class Trial {
  readonly #site: Site;
  readonly #random: Random;
  readonly #local: string;
  readonly #top: string;
  #links = new Map<string, string>();
  #nodes: Node[] = [];
  #numbers = 100;

  constructor(site: Site, seed: number, local: string) {
    this.#site = site;
    this.#random = seededRandom(seed);
    this.#local = local;
    this.#top = `/tree-${seed}`;
  }

  async build(): Promise<void> {
    const { files, kernel } = this.#site;
    const asRoot = (call: string, ...args: unknown[]) => kernel.call(SUPERUSER, call, ...args);
    const local = (path: string): string => join(this.#local, this.#top, path);
    const far = (path: string): string => join(this.#top, path);
    mkdirSync(local(''), 0o755);
    await files.mkdir(this.#top);
    const onDisk: Builder = {
      mkdir: (path) => asRoot('mkdir', local(path)),
      write: (path, content) => asRoot('write', local(path), content),
      link: (existing, path) => asRoot('link', local(existing), local(path)),
      symlink: (target, path) => asRoot('symlink', target, local(path)),
      own: (path, uid, gid, mode) =>
        asRoot('chown', local(path), uid, gid).then(() => asRoot('chmod', local(path), mode)),
      setxattr: (path, name, value) => asRoot('setxattr', local(path), name, toHex(value)),
    };
    const inCluster: Builder = {
      mkdir: (path) => files.mkdir(far(path)),
      write: (path, content) => files.write(far(path), content),
      link: (existing, path) => files.link(far(existing), far(path)),
      symlink: (target, path) => files.symlink(target, far(path)),
      own: (path, uid, gid, mode) => files.setAttributes(far(path), { uid, gid, mode }),
      setxattr: (path, name, value) => files.xattrs.set(far(path), name, value),
    };
    this.#links = await buildTree(this.#random, [onDisk, inCluster]);
    await this.#compareTrees('the new tree');
  }

  async step(tally: Tally): Promise<void> {
    const { person, calls, name, followsLinks } = pick(this.#random, this.#site.doors);
    const call = pick(this.#random, Object.keys(calls) as (keyof Calls)[]);
    const [paths, ...rest] = this.#argumentsOf(call, followsLinks);
    if (paths.includes(undefined)) return;
    const below = (root: string): unknown[] => [
      ...paths.map((path) => join(root, this.#top, path!)),
      ...rest,
    ];
    const what = `${name}: ${call} ${below('/').join(' ')} as ${JSON.stringify(person)}`;
    const expected = await outcomeOf(this.#site.kernel.call(person, call, ...below(this.#local)));
    const actual = await outcomeOf(
      (calls[call] as (...args: unknown[]) => Promise<unknown>)(...below('/')),
    ).catch((cause: unknown) => Promise.reject(new Error(`${what}: ${cause}\n${this.#picture}`, { cause })));
    const key = `${name} ${call} ${actual === REFUSED ? REFUSED : 'done'}`;
    tally.set(key, (tally.get(key) ?? 0) + 1);
    if (call === 'search') return this.#checkSearch(what, paths[0]!, String(actual), String(expected));
    const shown = (outcome: unknown): unknown =>
      outcome === REFUSED || call === 'read' || call === 'list' ? outcome : 'done';
    assert.equal(
      shown(actual),
      shown(expected),
      `${what} gives ${shown(actual)}, and Linux ${shown(expected)}\n${this.#picture}`,
    );
    if (call === 'copy' && actual !== REFUSED) await this.#allowNarrower(what, paths[1]!);
    if (call !== 'read' && call !== 'list') await this.#compareTrees(what);
  }

  get #picture(): string {
    return this.#nodes.map((node) => Object.values(node).flat().join(' ')).join('\n');
  }

  /** An undefined path means that the tree has nothing for this call. */
  #argumentsOf(call: keyof Calls, followsLinks: boolean): [(string | undefined)[], ...unknown[]] {
    const random = this.#random;
    const any = (nodes: readonly Node[]): string | undefined =>
      nodes.length === 0 ? undefined : pick(random, nodes).path;
    const directories = this.#nodes.filter(({ content }) => content === null);
    const file = any(this.#nodes.filter(({ content }) => content !== null));
    const [directory, node] = [any(directories), any(this.#nodes)];
    const fresh = `${any(directories) ?? '.'}/name${this.#numbers++}`;
    const linked = (path: string | undefined): string | undefined => {
      const link = [...this.#links].find(([, target]) => followsLinks && `${path}/`.startsWith(`${target}/`));
      return link === undefined ? path : link[0] + path!.slice(link[1].length);
    };
    const isEmpty = ({ path }: Node): boolean => !this.#nodes.some((other) => dirname(other.path) === path);
    // `ringfs chmod` and `chown` pass over a file that needs no change.
    const old = this.#nodes.find(({ path }) => path === node);
    const mode = randomMode(random, old?.content === null);
    const choices: Record<keyof Calls, [(string | undefined)[], ...unknown[]]> = {
      read: [[linked(file)]],
      list: [[linked(directory)]],
      search: [[directory]],
      write: [[random.below(3) === 0 ? fresh : file], `text${this.#numbers}`],
      mkdir: [[fresh]],
      unlink: [[file]],
      rmdir: [[any(directories.filter(isEmpty))]],
      rename: [[fresh.startsWith(`${node}/`) ? undefined : node, fresh]],
      copy: [[file, fresh]],
      chmod: [[mode.toString(8) === old?.mode ? undefined : node], mode],
      chgrp: [
        [node],
        pick(
          random,
          GIDS.filter((gid) => gid !== old?.gid),
        ),
      ],
    };
    return choices[call];
  }

  /** An answer may lack names and contents, but has none that the person cannot see on Linux. */
  #checkSearch(what: string, directory: string, actual: string, visible: string): void {
    const known = new Set([...directory.split('/'), ...visible.split(' ')]);
    const secrets = (actual.match(/(?:name|text)\d{2,3}/g) ?? []).filter((word) => !known.has(word));
    assert.deepEqual(secrets, [], `${what} shows ${secrets}\n${this.#picture}`);
  }

  /** A copy may be less open than that of cp(1), which gives the mask of a list to the group. */
  async #allowNarrower(what: string, path: string): Promise<void> {
    const { files, kernel } = this.#site;
    const { mode } = await files.stat(join(this.#top, path));
    const nodes = await kernel.call<Node[]>(SUPERUSER, 'describe', join(this.#local, this.#top));
    const ofCp = nodes.find((node) => node.path === path)!.mode;
    assert.equal(
      mode & ~Number.parseInt(ofCp, 8),
      0,
      `${what} has mode ${mode.toString(8)}, and cp gives ${ofCp}\n${this.#picture}`,
    );
    await kernel.call(SUPERUSER, 'chmod', join(this.#local, this.#top, path), mode);
  }

  async #compareTrees(what: string): Promise<void> {
    const { files, kernel } = this.#site;
    const expected = await kernel.call<Node[]>(SUPERUSER, 'describe', join(this.#local, this.#top));
    const found: Promise<Node>[] = [];
    for await (const { path: bytes, type, uid, gid, mode } of files.walk(this.#top)) {
      if (type === 'symlink') continue;
      const path = Buffer.from(bytes).toString();
      const describe = async (): Promise<Node> => ({
        path: path.slice(this.#top.length + 1),
        uid,
        gid,
        mode: mode.toString(8),
        lists: await Promise.all(
          LISTS.map(async (name) => toHex((await files.xattrs.get(path, name)) ?? new Uint8Array())),
        ),
        content: type === 'file' ? await files.readText(path) : null,
      });
      found.push(describe());
    }
    const actual = await Promise.all(found);
    const lines = (nodes: Node[]): string[] =>
      nodes.sort(byPath).map((node) => Object.values(node).flat().join(' '));
    const [ours, theirs] = [lines(actual), lines(expected)];
    const only = (some: string[], others: string[]): string =>
      some.filter((line) => !others.includes(line)).join('\n');
    const differences = `it leaves\n${only(ours, theirs)}\nand Linux\n${only(theirs, ours)}`;
    assert.ok(ours.join() === theirs.join(), `${what}: ${differences}\nBefore:\n${this.#picture}`);
    this.#nodes = expected;
    // A link whose target has moved leads nowhere.
    for (const [link, target] of this.#links) {
      if (!expected.some(({ path }) => path === target)) this.#links.delete(link);
    }
  }
}

/** Throws an AssertionError at the first difference. */
export async function runTrial(
  site: Site,
  seed: number,
  steps: number,
  tally: Tally = new Map(),
): Promise<void> {
  const local = mkdtempSync(join(tmpdir(), 'ringfs-rights-'));
  chmodSync(local, 0o755);
  try {
    const trial = new Trial(site, seed, local);
    await trial.build();
    for (let step = 0; step < steps; step++) await trial.step(tally);
  } finally {
    rmSync(local, { recursive: true });
  }
}
