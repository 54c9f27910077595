import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';

const ROOT = path.resolve(import.meta.dirname, '../../../..');
const FOLDERS = ['docker', 'docs', 'examples', 'mount', 'packaging', 'proto', 'scripts', 'src', 'test'];

/** Paths from the root. Fixtures come from earlier releases, and name the pages of their time. */
const FILES = [ROOT, ...FOLDERS.map((folder) => path.join(ROOT, folder))]
  .flatMap((folder) => readdirSync(folder, { recursive: folder !== ROOT, withFileTypes: true }))
  .filter((entry) => entry.isFile())
  .map((entry) => path.relative(ROOT, path.join(entry.parentPath, entry.name)))
  .filter((file) => file.endsWith('.md') || !file.startsWith('test/fixtures/'));

const textOf = (file: string): string => readFileSync(path.join(ROOT, file), 'utf8');
const proseOf = (page: string): string => textOf(page).replace(/^```.*?^```/gms, '');

/** The anchors that GitHub gives the headings. A repeated one gets a number. */
function anchorsOf(page: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading] of proseOf(page).matchAll(/^#+ (.*)$/gm)) {
    const plain = heading!.replace(/\]\([^)]*\)/g, '').toLowerCase();
    const slug = plain.replace(/[^\p{L}\p{N} _-]/gu, '').replaceAll(' ', '-');
    let anchor = slug;
    for (let n = 1; anchors.has(anchor); n++) anchor = `${slug}-${n}`;
    anchors.add(anchor);
  }
  return anchors;
}

interface Link {
  readonly from: string;
  readonly file: string;
  readonly anchor: string | undefined;
}

const linksOf = (from: string): Link[] =>
  [...proseOf(from).matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]*))?\)/g)].map(([, target, anchor]) => ({
    from,
    file: target === '' ? from : path.join(path.dirname(from), target!),
    anchor,
  }));

const isBroken = ({ file, anchor }: Link): boolean =>
  !existsSync(path.join(ROOT, file)) || (anchor !== undefined && !anchorsOf(file).has(anchor));

const PAGES = FILES.filter((file) => file.endsWith('.md'));

it('every link of a page leads to a file, and to a heading of it', () => {
  const links = PAGES.flatMap(linksOf);
  assert.ok(links.length > 100);
  assert.deepEqual(links.filter(isBroken), []);
});

it('every page that code, messages or packaging name exists', () => {
  const mentions = FILES.flatMap((from) =>
    [...textOf(from).matchAll(/(?<![\w/.])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)].map(([, file, anchor]) => ({
      from,
      file: file!,
      anchor,
    })),
  );
  assert.ok(mentions.length > 20);
  assert.deepEqual(mentions.filter(isBroken), []);
});

it('docs/README.md leads to every page of docs/', () => {
  const listed = new Set(['docs/README.md', ...linksOf('docs/README.md').map(({ file }) => file)]);
  assert.deepEqual(
    PAGES.filter((page) => page.startsWith('docs/') && !listed.has(page)),
    [],
  );
});
