import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { it } from 'node:test';
import { openProtocols } from '../support/processes/open-protocols.ts';
import { TestCluster } from '../support/processes/test-cluster.ts';

const SIZE = 90_000;

it('a file written through each protocol is the same through every other', async (test) => {
  const cluster = await TestCluster.startSingle();
  test.after(() => cluster.remove());
  const { protocols, close } = await openProtocols(cluster);
  try {
    for (const [writer, { write }] of Object.entries(protocols)) {
      // The second round replaces what all protocols have read.
      for (const round of ['new', 'replaced']) {
        const bytes = randomBytes(SIZE);
        await write(`by-${writer}`, bytes);
        const versions = new Set<string | null>();
        for (const [reader, protocol] of Object.entries(protocols)) {
          const same = bytes.equals(await protocol.read(`by-${writer}`));
          assert.ok(same, `${round} by ${writer}, read by ${reader}`);
          if (protocol.version !== undefined) versions.add(await protocol.version(`by-${writer}`));
        }
        assert.equal(versions.size, 1, `${round} by ${writer}: ${[...versions].join()}`);
      }
    }
  } finally {
    await close();
  }
});
