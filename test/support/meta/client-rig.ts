/** A `MetaClient` that is connected to scripted servers, in virtual time. */
import { defined } from '../../../src/base/assert.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { InodeChange } from '../../../src/ports/meta-service.ts';
import { VirtualTimers } from '../clock/virtual-timers.ts';
import { RecordingLogger } from '../output/recording-logger.ts';
import { FakeMeta, fakeAttr } from './fake-meta.ts';

export const A = 'a:1';
export const B = 'b:1';
export const C = 'c:1';
export const INO = 7 as Ino;
export const unlink = (name: string): Op => ({
  body: { $case: 'unlink', value: { parent: 1, name: Buffer.from(name) } },
});

interface Rig {
  readonly timers: VirtualTimers;
  readonly meta: FakeMeta;
  readonly client: MetaClient;
  readonly logger: RecordingLogger;
  readonly changes: (readonly InodeChange[] | undefined)[];
}

export async function rig(
  options: { addresses?: string[]; timeoutMs?: number; known?: string[] } = {},
): Promise<Rig> {
  const timers = new VirtualTimers();
  const addresses = options.addresses ?? [A, B, C];
  const meta = new FakeMeta(timers, addresses);
  meta.attrs.set(INO, fakeAttr(INO));
  const logger = new RecordingLogger();
  const client = new MetaClient(
    { connector: meta.network.connector('client'), timers, random: seededRandom(1), logger },
    {
      addresses: options.known ?? addresses,
      clientName: 'test',
      ...(options.timeoutMs === undefined ? {} : { operationTimeoutMs: options.timeoutMs }),
    },
  );
  clocks.set(client, timers);
  const changes: (readonly InodeChange[] | undefined)[] = [];
  client.onChange((change) => changes.push(change));
  await timers.until(() => client.stats().leaseHeld, 2_000, 'lease');
  return { timers, meta, client, logger, changes };
}

const clocks = new WeakMap<MetaClient, VirtualTimers>();

/** Closes a client of a rig. The client waits for the answer to its goodbye. */
export async function close(client: MetaClient): Promise<void> {
  await defined(clocks.get(client), 'clock').resolve(client.close());
}
