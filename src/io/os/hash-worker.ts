/** The thread of `HashThread`. It hashes each block that it gets, and hands the bytes back. */

import { parentPort } from 'node:worker_threads';
import { hashBlock, useLeafHasher } from '../../content/block-hash.ts';
import { fasterLanes } from '../unstable/sha256-lanes.ts';

useLeafHasher(fasterLanes());
parentPort?.on('message', (data: Uint8Array<ArrayBuffer>) => {
  parentPort?.postMessage(hashBlock(data), [data.buffer]);
});
parentPort?.postMessage(undefined);
