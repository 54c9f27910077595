import { existsSync } from 'node:fs';
import path from 'node:path';
import { readCluster } from '../admin/discovery/run-state.ts';
import { IDENTITY_FILE, kindOf, migrationRefusal } from '../admin/old-release.ts';
import { CliError } from '../text/cli-error.ts';

/** The data directories of servers: `data` itself, or those in a directory of `ringfs up`. */
export function serverDirectories(data: string): readonly string[] {
  const dirs = readCluster(data)?.servers.map(({ id }) => path.join(data, id)) ?? [data];
  const claimed = dirs.filter((dir) => existsSync(path.join(dir, IDENTITY_FILE)));
  const unfinished = claimed.find((dir) => kindOf(dir) === 'copying');
  if (unfinished !== undefined) throw migrationRefusal(unfinished);
  if (claimed.length > 0) return claimed;
  throw new CliError(
    `${data} has no data of RingFS`,
    'name the data directory of a server, or of ringfs up, with --data DIR',
  );
}
