/**
 * A first backup, a second one after a few changes, and a restore, in turns with restic on a mount
 * of the same cluster. Both keep their backups in a local directory. Each time is that of the whole
 * command, and for a restore also of `sync`. restic gets a new mount for each run. Prints JSON.
 *
 *     node dist/test/bench/backup.js --from /usr/include [--copies 1] [--large-mib 256]
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { shAsync, TestCluster } from '../support/processes/test-cluster.ts';
import { rounded } from './bench-servers.ts';

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '/usr/include' },
    copies: { type: 'string', default: '1' },
    'large-mib': { type: 'string', default: '256' },
  },
});
const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-bench-'));
const [ours, theirs, other] = ['ringfs', 'restic', 'mount'].map((name) => path.join(folder, name)) as [
  string,
  string,
  string,
];
const restic = (args: string): Promise<string> =>
  shAsync(`RESTIC_PASSWORD=bench restic -q -r ${theirs} --cache-dir ${folder}/cache ${args}`);
const cluster = await TestCluster.start();
const ringfs = (...args: string[]): Promise<string> => succeeds(...args, '--data', cluster.data);
const bytesIn = async (place: string): Promise<number> =>
  Number.parseInt(await shAsync(`du -sb ${place} || echo 0`), 10);

async function measured(
  place: string,
  work: () => Promise<unknown>,
): Promise<{ seconds: number; bytes: number }> {
  const before = await bytesIn(place);
  const startMs = performance.now();
  await work();
  return { seconds: rounded((performance.now() - startMs) / 1_000), bytes: (await bytesIn(place)) - before };
}

async function compare(
  what: string,
  own: () => Promise<unknown>,
  peer: () => Promise<unknown>,
): Promise<void> {
  const figures = { what, ringfs: await measured(ours, own) };
  await ringfs('mount', other, '-o', `nosharecache,log=${other}.log`);
  try {
    process.stdout.write(`${JSON.stringify({ ...figures, restic: await measured(theirs, peer) })}\n`);
  } finally {
    await succeeds('umount', other);
  }
}

try {
  for (const each of [other, ours]) mkdirSync(each);
  await restic('init');
  await shAsync(
    `cd ${cluster.mount} && mkdir tree && for i in $(seq ${values.copies}); do cp -a ${values.from} tree/$i; done && head -c ${values['large-mib']}M /dev/urandom > tree/large && sync .`,
  );
  const both = (what: string): Promise<void> =>
    compare(
      what,
      () => ringfs('backup', 'create', ours, '--path', '/tree'),
      () => restic(`backup ${other}/tree`),
    );
  await both('first backup');
  await shAsync(
    `cd ${cluster.mount}/tree && find . -type f | awk 'NR % 97 == 0' | head -10 | while read -r f; do echo more >> "$f"; done && sync .`,
  );
  await both('second backup');
  await compare(
    'restore',
    () => ringfs('backup', 'restore', ours, '--to', '/ours'),
    async () => {
      await restic(`restore latest --target ${other}/theirs`);
      await shAsync(`sync ${other}`);
    },
  );
  assert.equal(
    await shAsync(`rsync -aHAXnc --delete -i ${cluster.path('tree')}/ ${cluster.path('ours')}/`),
    '',
  );
} finally {
  await cluster.remove();
  rmSync(folder, { recursive: true, force: true });
}
