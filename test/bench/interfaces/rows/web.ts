/**
 * WebDAV, HTTP, the web page and links. The page and the links show the files that WebDAV has
 * stored.
 */
import { writeFileSync } from 'node:fs';
import { expectNames, expectSet, firstOf, readSet } from '../file-sets.ts';
import { run } from '../programs.ts';
import type { Row, Turn } from '../row.ts';
import { davStore, HttpClient, httpStore } from '../stores/http.ts';
import { forEachFile } from '../stores/store.ts';
import {
  afterWrite,
  type Interface,
  LARGE,
  type Load,
  listing,
  PARALLEL,
  setOf,
  transfers,
} from './transfers.ts';

const DAV: Interface = {
  title: 'WebDAV',
  verbs: ['PUT', 'GET'],
  peers: ['rclone', 'seaweedfs'],
  uses: ['gateway'],
  open: ({ system }) => davStore(system),
};

/** The peer is the web page of `rclone serve`. */
const onPage = (load: Load): Omit<Row, 'name' | 'run'> => ({ ...afterWrite(DAV, load), peers: ['rclone'] });

const pageOf = ({ system }: Turn): HttpClient => new HttpClient(system.page!, system.token);

const archive = (load: Load, words: string): Row => ({
  ...onPage(load),
  name: `HTTP: ZIP of ${words}`,
  async run(turn) {
    const set = setOf(turn, DAV, load);
    await using page = pageOf(turn);
    const path = turn.kind === 'ringfs' ? `v1/archive/${set.name}` : `${set.name}/?download=zip`;
    const copy = `${turn.folder}/${set.name}-unzipped`;
    writeFileSync(`${copy}.zip`, await turn.timed(() => page.get(path)));
    await run('unzip', '-qj', `${copy}.zip`, '-d', copy);
    expectSet(readSet(copy), set);
  },
});

/** The requests with which the page shows a whole folder. */
async function sortedListing(page: HttpClient, directory: string, after?: string): Promise<string> {
  const query = new URLSearchParams({ sort: 'name', details: '', limit: '1024', ...(after && { after }) });
  const text = String(await page.get(`v1/list/${directory}?${query}`));
  const { next } = JSON.parse(text) as { next: string | null };
  return next === null ? text : text + (await sortedListing(page, directory, next));
}

const throughLink = (load: Load): Row => ({
  ...onPage(load),
  name: `link: GET ${load.words}`,
  async run(turn) {
    const set = setOf(turn, DAV, load);
    await using page = pageOf(turn);
    const { url } =
      turn.kind === 'ringfs'
        ? (JSON.parse(String((await page.ask('POST', `v1/links/${set.name}`)).body)) as { url: string })
        : { url: `/${set.name}/` };
    await using stranger = new HttpClient(`${turn.system.page}${url}`);
    const get = (path: string): Promise<Buffer> => stranger.get(path.slice(set.name.length + 1));
    expectSet(await turn.timed(() => forEachFile(set, load.lanes, get)), set);
  },
});

export const webdavRows: readonly Row[] = [...transfers(DAV), listing(DAV, 'PROPFIND of a folder')];

export const httpRows: readonly Row[] = [
  ...transfers({ ...DAV, title: 'HTTP', peers: ['seaweedfs'], open: ({ system }) => httpStore(system) }),
  archive(PARALLEL, 'a folder'),
  archive(LARGE, LARGE.words),
];

export const pageRows: readonly Row[] = [
  {
    ...onPage(PARALLEL),
    name: 'page: list a folder, sorted',
    async run(turn) {
      const { name } = setOf(turn, DAV, PARALLEL);
      await using page = pageOf(turn);
      const list = async (): Promise<string> =>
        turn.kind === 'ringfs' ? sortedListing(page, name) : String(await page.get(`${name}/?sort=name`));
      expectNames(await turn.timed(list), turn.amount);
    },
  },
  {
    ...onPage(PARALLEL),
    name: 'page: search a name',
    async run(turn) {
      const set = setOf(turn, DAV, PARALLEL);
      const [wanted] = firstOf(set);
      await using page = pageOf(turn);
      const search = (): Promise<Buffer> =>
        turn.kind === 'ringfs'
          ? page.get(`v1/search/${set.name}?name=${wanted}`)
          : run(
              'rclone',
              'lsf',
              '-R',
              `--include=*${wanted}*`,
              `--webdav-url=${turn.system.dav}`,
              `:webdav:${set.name}`,
            );
      expectNames(String(await turn.timed(search)), 1);
    },
  },
];

export const linkRows: readonly Row[] = [throughLink(PARALLEL), throughLink(LARGE)];
