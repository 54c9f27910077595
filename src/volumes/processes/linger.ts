import { setTimeout as sleep } from 'node:timers/promises';
import { CliError } from '../../text/cli-error.ts';
import { podApi } from '../kubernetes/api.ts';
import { isLeaving, untilUnused } from '../kubernetes/linger.ts';

/** The kubelet reports a shutdown while it begins to stop the pods. */
const REPORT_MS = 500;

/** The hook that delays the stop of a server. Its error becomes an event of the pod. */
export async function runLinger(
  metricsUrl: string,
  { nodeId, atMost }: { readonly nodeId: string; readonly atMost: number },
): Promise<void> {
  await sleep(REPORT_MS);
  if (!(await isLeaving(podApi(), nodeId)) || (await untilUnused(metricsUrl, atMost * 1000))) return;
  throw new CliError(
    `pods on ${nodeId} still have volumes after ${atMost} s, and this server stops now`,
    'if they need more time, raise servers.lingerSeconds',
  );
}
