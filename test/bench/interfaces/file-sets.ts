/** The content that rows write, and its checks. All of it follows from a seed. */
import { createCipheriv, createHash } from 'node:crypto';
import * as fs from 'node:fs';
import path from 'node:path';
import { MIB } from '../../../src/base/limits.ts';
import { numbers } from '../compare/async-files.ts';
import { PAGE_BYTES } from '../compare/work.ts';

const FILES_PER_DIRECTORY = 100;
/** `ringfs sync` keeps its index in this entry of a folder. */
const SYNC_INDEX = '.ringfs-sync';

export type Shape = 'flat' | 'tree' | 'file';

export interface FileSet {
  /** The name of its directory, which no other set has. */
  readonly name: string;
  /** By relative path. */
  readonly files: ReadonlyMap<string, Buffer>;
}

/** The key stream of AES, which is fast, and can be neither compressed nor deduplicated. */
export function contentOf(seed: string, bytes: number): Buffer {
  const key = createHash('sha256').update(seed).digest();
  return createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(bytes));
}

export function fileSet(seed: number, name: string, shape: Shape, amount: number): FileSet {
  const [count, bytes] = shape === 'file' ? [1, amount * MIB] : [amount, PAGE_BYTES];
  const all = contentOf(`${seed} ${name}`, count * bytes);
  const pathOf = (i: number): string =>
    `${shape === 'tree' ? `dir-${Math.floor(i / FILES_PER_DIRECTORY)}/` : ''}file-${String(i).padStart(7, '0')}`;
  return {
    name,
    files: new Map(numbers(count).map((i) => [pathOf(i), all.subarray(i * bytes, (i + 1) * bytes)])),
  };
}

export const firstOf = ({ files }: FileSet): [path: string, content: Buffer] => files.entries().next().value!;

/** The set after a change of the first 4 KiB of its first file. */
export function changed(set: FileSet): FileSet {
  const [name, before] = firstOf(set);
  const after = Buffer.from(before);
  contentOf(before.toString('hex', 0, 32), PAGE_BYTES).copy(after);
  return { name: set.name, files: new Map(set.files).set(name, after) };
}

export function writeSet(directory: string, { files }: FileSet): void {
  for (const parent of new Set([...files.keys()].map((name) => path.dirname(`${directory}/${name}`)))) {
    fs.mkdirSync(parent, { recursive: true });
  }
  for (const [name, content] of files) fs.writeFileSync(`${directory}/${name}`, content);
}

export function readSet(directory: string): Map<string, Buffer> {
  const files = new Map<string, Buffer>();
  const visit = (prefix: string): void => {
    for (const entry of fs.readdirSync(`${directory}/${prefix}`, { withFileTypes: true })) {
      if (entry.name === SYNC_INDEX) continue;
      if (entry.isDirectory()) visit(`${prefix}${entry.name}/`);
      else files.set(prefix + entry.name, fs.readFileSync(`${directory}/${prefix}${entry.name}`));
    }
  };
  visit('');
  return files;
}

export function expectContent(found: Uint8Array | undefined, expected: Buffer, name: string): void {
  if (found === undefined) throw new Error(`${name} is missing`);
  if (!expected.equals(found)) throw new Error(`${name} has the wrong content`);
}

export function expectSet(found: ReadonlyMap<string, Uint8Array>, { files }: FileSet): void {
  for (const [name, content] of files) expectContent(found.get(name), content, name);
  if (found.size !== files.size) throw new Error(`found ${found.size} files instead of ${files.size}`);
}

/** The text, in any format, must name so many different files of a set. */
export function expectNames(listing: string, count: number): void {
  const found = new Set(listing.match(/file-\d{7}/g)).size;
  if (found !== count) throw new Error(`the listing has ${found} names instead of ${count}`);
}

/** A buffer for a copy of `content`. It is filled, so that a timed read causes no page fault. */
export const roomFor = (content: Buffer): Buffer => Buffer.allocUnsafe(content.length).fill(0);
