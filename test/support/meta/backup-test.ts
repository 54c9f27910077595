import { it, type TestContext } from 'node:test';
import * as op from '../namespace/namespace-ops.ts';
import { BackupSite } from './backup-site.ts';
import { HistorySite } from './history-site.ts';

/** A test with the files /src/a/f, which has a block, and /src/b/g. */
export function test(
  name: string,
  body: (backups: BackupSite, site: HistorySite, t: TestContext) => Promise<void>,
): void {
  it(name, (t) =>
    HistorySite.run(async (site) => {
      const backups = new BackupSite(site);
      await site.make('/src/', '/src/a/', '/src/a/f', '/src/b/', '/src/b/g');
      await site.commit(op.write(await site.ino('/src/a/f'), [backups.extent(0, 50_000)]));
      await body(backups, site, t);
    }),
  );
}

export const named = ({ store }: BackupSite, prefix: string): string[] =>
  [...store.objects.keys()].filter((name) => name.startsWith(prefix));
