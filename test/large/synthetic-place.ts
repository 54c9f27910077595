import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { INDEX_BLOCKS_MAX } from '../../src/backup/limits.ts';
import { MANIFESTS, readManifests } from '../../src/backup/manifests.ts';
import { putNamed } from '../../src/backup/named-objects.ts';
import { PageWriter } from '../../src/backup/page-writer.ts';
import { Repository } from '../../src/backup/repository.ts';
import { concatBytes, fromHex } from '../../src/base/bytes.ts';
import type { BlockId } from '../../src/base/ids.ts';
import { S_IFDIR, S_IFREG } from '../../src/base/posix.ts';
import { formOf } from '../../src/content/block-form.ts';
import { hashBlock } from '../../src/content/block-hash.ts';
import {
  type BackupEntry,
  BackupManifest,
  type BackupPage,
  type Bundle,
} from '../../src/gen/ringfs/v1/backup.ts';
import { Attr, Extent } from '../../src/gen/ringfs/v1/namespace.ts';
import { FolderStore } from '../../src/io/objects/folder-store.ts';
import type { HashedBlock } from '../../src/ports/block-store.ts';
import { memoryScratch } from '../support/objects/memory-scratch.ts';

export const SYNTHETIC = '/synthetic';
/**
 * Real bundles have four full blocks. Millions of files would take most of the time of the test.
 */
const BLOCKS_PER_BUNDLE = 64;
/** The entries of each directory but the top. */
const WIDTH = 100;
const NO_ATTR = Attr.decode(new Uint8Array());
const NO_EXTENT = Extent.decode(new Uint8Array());

const nameOf = (at: number): Uint8Array => Buffer.from(`${at}`.padStart(8, '0'));

/**
 * Writes real bundles and indexes, without a sync for each. Each file is a tiny block of its own.
 */
class Builder {
  readonly #place: string;
  readonly #repository: Repository;
  readonly #open: HashedBlock[] = [];
  readonly #unindexed: Bundle[] = [];
  #nextIno = 2;

  constructor(place: string, repository: Repository) {
    this.#place = place;
    this.#repository = repository;
  }

  async file(at: number): Promise<BackupEntry> {
    const ino = this.#nextIno++;
    const content = Buffer.from(`the file ${ino}\n`);
    const { length } = content;
    const blockId = fromHex(await this.#add(hashBlock(content)));
    const extents = [{ ...NO_EXTENT, blockId, length, blockLength: length, packable: true }];
    const attr = { ...NO_ATTR, ino, mode: S_IFREG | 0o644, nlink: 1, size: length };
    return { name: nameOf(at), attr, pages: [], last: { entries: [], extents, xattrs: [] }, sums: undefined };
  }

  async directory(
    at: number,
    count: number,
    child: (at: number) => Promise<BackupEntry>,
  ): Promise<BackupEntry> {
    const pages = new PageWriter((page) => this.page(page));
    const sums = { files: 0, directories: 1, bytes: 0 };
    for (let each = 0; each < count; each++) {
      const entry = await child(each);
      sums.files += entry.sums?.files ?? 1;
      sums.directories += entry.sums?.directories ?? 0;
      sums.bytes += entry.sums?.bytes ?? entry.attr!.size;
      await pages.addEntry(entry);
    }
    const attr = { ...NO_ATTR, ino: this.#nextIno++, mode: S_IFDIR | 0o755, nlink: 2, size: count };
    return { name: nameOf(at), attr, sums, ...(await pages.finish()) };
  }

  page(page: BackupPage): Promise<BlockId> {
    return this.#add(this.#repository.blockOfPage(page));
  }

  async finish(): Promise<void> {
    if (this.#open.length > 0) this.#closeBundle();
    await this.#repository.index.write(this.#unindexed.splice(0));
  }

  async #add(block: HashedBlock): Promise<BlockId> {
    if (this.#open.push(block) === BLOCKS_PER_BUNDLE) this.#closeBundle();
    if (this.#unindexed.length * BLOCKS_PER_BUNDLE >= INDEX_BLOCKS_MAX) await this.finish();
    return block.id;
  }

  #closeBundle(): void {
    const name = `data/${randomBytes(1).toString('hex')}/${randomBytes(15).toString('hex')}`;
    const bundle: Bundle = { name, size: 0, blocks: [] };
    const forms = this.#open.splice(0).map((block) => {
      const form = formOf(block);
      bundle.blocks.push({ id: fromHex(block.id), offset: bundle.size, size: form.length });
      bundle.size += form.length;
      return form;
    });
    const file = path.join(this.#place, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, concatBytes(forms));
    this.#unindexed.push(bundle);
  }
}

/** Adds a backup with so many files, and a later one without a tenth of them. Returns its id. */
export async function addSyntheticBackups(place: string, files: number): Promise<string> {
  const store = new FolderStore(place);
  const [model] = (await readManifests(store)).backups;
  const marker = { identity: model!.identity, contentKey: '' };
  const builder = new Builder(
    place,
    await Repository.open({ store, scratch: memoryScratch() }, marker, undefined),
  );
  const leaf = (at: number): Promise<BackupEntry> =>
    builder.directory(at, WIDTH, (each) => builder.file(each));
  const tops: BackupEntry[] = [];
  while (tops.length * WIDTH ** 2 < files) tops.push(await builder.directory(tops.length, WIDTH, leaf));
  let id = '';
  for (const [order, count] of [tops.length, Math.ceil(0.9 * tops.length)].entries()) {
    const root = await builder.directory(0, count, async (at) => tops[at]!);
    const page = fromHex(await builder.page({ entries: [root], extents: [], xattrs: [] }));
    await builder.finish();
    const own = { path: SYNTHETIC, root: 2 ** 40, page, sums: root.sums, orderMs: order + 1, trimmed: true };
    id = await putNamed(store, MANIFESTS, BackupManifest.encode({ ...model!, ...own }).finish());
  }
  return id;
}
