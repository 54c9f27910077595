import { parentPort, workerData } from 'node:worker_threads';
import { ProbeFile, type ProbeReply } from './probe-file.ts';

/** The thread of a ThreadProbe. It answers each message with the result of one probe. */

const file = new ProbeFile(workerData as string);
parentPort?.on('message', () => {
  const result = file.probe();
  parentPort?.postMessage({ result, device: file.device } satisfies ProbeReply);
});
parentPort?.postMessage('ready');
