import type { Random } from '../../../src/base/random.ts';
import { ACL_TAG, ACL_UNDEFINED_ID, formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import type { Person } from './kernel.ts';

export const LISTS = ['system.posix_acl_access', 'system.posix_acl_default'] as const;
export const UIDS = [4101, 4102, 4103];
export const GIDS = [5101, 5102, 5103, 5104];

export const pick = <T>(random: Random, all: readonly T[]): T => all[random.below(all.length)]!;

export function randomPersons(random: Random, prefix: string): Person[] {
  return UIDS.map((uid) => ({
    name: `${prefix}-${uid}`,
    uid,
    gid: pick(random, GIDS),
    groups: GIDS.filter(() => random.below(3) === 0),
  }));
}

/** Most bits are set, because a closed directory near the top would hide all other rules. */
function randomBits(random: Random, isDirectory: boolean): number {
  const has = (bit: number, inTen: number): number => (random.below(10) < inTen ? bit : 0);
  return has(4, isDirectory ? 8 : 6) | has(2, 6) | has(1, isDirectory ? 9 : 2);
}

export function randomMode(random: Random, isDirectory: boolean): number {
  const bits = (): number => randomBits(random, isDirectory);
  const special = pick(random, isDirectory ? [0, 0, 0o1000, 0o2000, 0o3000] : [0, 0, 0, 0o4000]);
  return special | (bits() << 6) | (bits() << 3) | bits();
}

function randomList(random: Random, isDirectory: boolean): Uint8Array {
  const entry = (tag: number, id = ACL_UNDEFINED_ID) => ({ tag, id, perm: randomBits(random, isDirectory) });
  return formatAcl([
    entry(ACL_TAG.USER_OBJ),
    entry(ACL_TAG.USER, pick(random, UIDS)),
    entry(ACL_TAG.GROUP_OBJ),
    entry(ACL_TAG.GROUP, pick(random, GIDS)),
    entry(ACL_TAG.MASK),
    entry(ACL_TAG.OTHER),
  ]);
}

/** Makes a tree as root. Paths begin below its top. */
export interface Builder {
  mkdir(path: string): Promise<unknown>;
  write(path: string, content: string): Promise<unknown>;
  link(existing: string, path: string): Promise<unknown>;
  symlink(target: string, path: string): Promise<unknown>;
  own(path: string, uid: number, gid: number, mode: number): Promise<unknown>;
  setxattr(path: string, name: string, value: Uint8Array): Promise<unknown>;
}

/** Builds the same tree with all builders. Returns the targets of its symbolic links by name. */
export async function buildTree(random: Random, builders: readonly Builder[]): Promise<Map<string, string>> {
  const all = async (step: (builder: Builder) => Promise<unknown>): Promise<void> => {
    for (const builder of builders) await step(builder);
  };
  const directories: string[] = [];
  const files: string[] = [];
  const place = (name: string): string =>
    directories.length < 3 ? name : `${pick(random, directories)}/${name}`;
  for (let at = 10; at < 18; at++) directories.push(place(`name${at}`));
  for (let at = 20; at < 32; at++) files.push(place(`name${at}`));
  for (const path of directories) await all((builder) => builder.mkdir(path));
  for (const [at, path] of files.entries()) await all((builder) => builder.write(path, `text${20 + at}`));
  for (const at of [40, 41, 42]) {
    const [existing, path] = [pick(random, files), place(`name${at}`)];
    await all((builder) => builder.link(existing, path));
  }
  const links = new Map([50, 51].map((at) => [`name${at}`, pick(random, directories)]));
  for (const [path, target] of links) await all((builder) => builder.symlink(target, path));
  for (const path of [...directories, ...files]) {
    const isDirectory = directories.includes(path);
    const [uid, gid, mode] = [
      pick(random, [0, ...UIDS]),
      pick(random, GIDS),
      randomMode(random, isDirectory),
    ];
    await all((builder) => builder.own(path, uid, gid, mode));
    for (const name of LISTS.slice(0, isDirectory ? 2 : 1).filter(() => random.below(3) === 0)) {
      const list = randomList(random, isDirectory);
      await all((builder) => builder.setxattr(path, name, list));
    }
  }
  return links;
}
