import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { OPCODE } from '../../../mount/devfuse/protocol/constants.ts';
import { decodeHeader } from '../../../mount/devfuse/protocol/header.ts';
import { ERRNO } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { S_IFREG } from '../../../src/base/posix.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { MountScene } from '../../support/meta/mount-scene.ts';
import { decodeReply, fuseRequest, initBody } from '../../support/mount/fuse-requests.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import { WorkerMemory } from '../../support/mount/worker-memory.ts';
import { lineLogger } from '../../support/output/mount-logger.ts';
import { ModelWorker } from './model-worker.ts';
import { RenameKernel } from './rename-kernel.ts';

const TRAITS = { checksPermissions: false, revalidatesTargets: true, hidesThreads: false };
/** Each request has two steps. These cover an open with its repetition. */
const STEPS = 14;
const [EARLIER_THREAD, THREAD] = [11, 12];

/**
 * Opens a file that was renamed a moment ago, so a successor may give it an alias. A worker dies at
 * each step of `kills`, before it has read a request or just before its reply.
 */
async function openDuring(scene: MountScene, name: string, kills: readonly number[]) {
  const { timers } = scene.cluster;
  const { vfs } = await scene.mount(name, { worksAhead: false });
  const { ino } = await vfs.mknod(ROOT, ROOT_INO, bytes('new'), S_IFREG | 0o644, 0);
  await timers.sleep(5);
  await vfs.rename(ROOT, ROOT_INO, bytes('new'), ROOT_INO, bytes(name), 0);
  const kernel = new RenameKernel(timers, seededRandom(1), TRAITS);
  const logger = lineLogger('warn', (line) => assert.fail(line));
  const seen = { refusals: 0, opened: [] as number[] };
  let step = Number.NEGATIVE_INFINITY;
  let memory = new WorkerMemory(timers);
  let request: Buffer;

  const dies = (): boolean => {
    if (!kills.includes(step++)) return false;
    worker.isDead = true;
    memory = memory.afterKill();
    worker = new ModelWorker(parts, memory);
    worker.dispatcher.resume(features);
    timers.after(1, () => kernel.receive(request));
    return true;
  };
  const between = {
    notify: () => kernel.notify(),
    progress: (thread: number) => kernel.progress(thread),
    receive: (_: Buffer): void => {},
    reply: (pieces: readonly Uint8Array[]) => {
      const { unique, errno } = decodeReply(Buffer.concat(pieces));
      if (unique === 0) return kernel.reply(pieces);
      if (dies()) return 'delivered';
      const { opcode, nodeId } = decodeHeader(request).header;
      if (errno === ERRNO.ESTALE) seen.refusals++;
      if (errno === 0 && opcode === OPCODE.OPEN) seen.opened.push(nodeId);
      return kernel.reply(pieces);
    },
  };
  const parts = { kernel: between, fileSystem: vfs, timers, logger };
  let worker = new ModelWorker(parts, memory);
  kernel.receive = (next) => {
    request = next;
    // One file system serves all workers here, so it cannot release a handle twice.
    if (decodeHeader(next).header.opcode === OPCODE.RELEASE) step = Number.NEGATIVE_INFINITY;
    if (!dies()) between.receive(next);
  };
  kernel.receive(fuseRequest(OPCODE.INIT, initBody()));
  const features = await worker.dispatcher.initialized;
  assert.equal(await kernel.use(EARLIER_THREAD, [ROOT_INO, name], false), 0);
  await timers.sleep(1_000);
  step = 0;
  const errno = await kernel.use(THREAD, [ROOT_INO, name], true);
  return { errno, ino: ino as Ino, ...seen };
}

describe('an open that meets several workers', () => {
  it('opens the file itself, at whichever steps up to three of them die', async () => {
    const scene = new MountScene({ members: 1, latencyMs: () => 1 });
    const { timers } = scene.cluster;
    timers.skipTurns();
    const steps = Array.from({ length: STEPS }, (_, step) => step).slice(1);
    const cases = steps.flatMap((second) => [
      [0, second],
      ...steps.filter((third) => third > second).map((third) => [0, second, third]),
    ]);
    let refusals = 0;
    for (const kills of [[0], ...cases]) {
      const seen = await timers.resolve(openDuring(scene, `at-${kills.join('-')}`, kills));
      assert.deepEqual([seen.errno, seen.opened], [0, [seen.ino]], `kills at ${kills}`);
      refusals += seen.refusals;
    }
    assert.ok(refusals > STEPS, `only ${refusals} opens have met an alias`);
  });
});
