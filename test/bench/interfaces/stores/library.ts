import * as fs from 'node:fs/promises';
import path from 'node:path';
import type * as Library from '../../../../src/library/index.ts';
import type { Turn } from '../row.ts';
import type { Store } from './store.ts';

/** A new connection of the build's own library, or for the peer `node:fs` on mounts. */
export async function libraryStore({ kind, system }: Turn): Promise<Store> {
  if (kind !== 'ringfs') return mountStore(system.mounts!.writer, system.mounts!.reader);
  const clone = path.dirname(await fs.realpath(system.command!));
  const { connect } = (await import(`${clone}/dist/src/library/index.js`)) as typeof Library;
  const files = await connect({ servers: system.servers!, keyFile: system.keyFile! });
  return {
    mkdir: (directory) => files.mkdir(`/${directory}`),
    put: (name, content) => files.write(`/${name}`, content),
    get: (name) => files.readFile(`/${name}`),
    async list(directory) {
      const names: string[] = [];
      for await (const { name } of files.list(`/${directory}`)) names.push(name);
      return names.join('\n');
    },
    [Symbol.asyncDispose]: () => files.close(),
  };
}

/** Like the library, it replaces a file atomically and lists the attributes too. */
const mountStore = (writer: string, reader: string): Store => ({
  mkdir: (directory) => fs.mkdir(`${writer}/${directory}`),
  async put(name, content) {
    await fs.writeFile(`${writer}/${name}.new`, content, { flush: true });
    await fs.rename(`${writer}/${name}.new`, `${writer}/${name}`);
  },
  get: (name) => fs.readFile(`${reader}/${name}`),
  async list(directory) {
    const names = await fs.readdir(`${reader}/${directory}`);
    await Promise.all(names.map((name) => fs.lstat(`${reader}/${directory}/${name}`)));
    return names.join('\n');
  },
  [Symbol.asyncDispose]: () => Promise.resolve(),
});
