import assert from 'node:assert/strict';
import type { Box } from './box.ts';

/** It keeps a file open, appends numbers, and replaces another file. Any error ends it. */
const WRITER = `cd /data; exec 3>log; n=0
  until [ -e stop ]; do
    n=$((n + 1)); echo $n >&3; echo $n >next; mv next count
    [ $((n % 5)) != 0 ] || sync log
    sleep 0.1
  done`;

/** Runs `work` beside a writer. `exec` is the command that runs a program in its container. */
export async function underWriter(box: Box, exec: string, work: () => Promise<unknown>): Promise<void> {
  await box.run(`${exec} sh -c 'rm -f /status /data/stop /data/count
    (sh -ec "$0"; echo ended with $?) </dev/null >/status 2>&1 &' '${WRITER}'`);
  const advances = (): Promise<string> =>
    box.until(
      `${exec} sh -c 'old=$(cat /data/count); sleep 1; [ -s /status ] || [ "$old" != "$(cat /data/count)" ]'`,
    );
  await advances();
  await work();
  await advances();
  await box.run(`${exec} sh -c 'cat /status; touch /data/stop'`);
  assert.equal(await box.until(`${exec} grep -B9 ended /status`), 'ended with 0');
  await box.run(`${exec} sh -c 'seq $(cat /data/count) | cmp - /data/log'`);
}
