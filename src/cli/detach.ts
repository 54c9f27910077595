import { spawnRingfs, untilReady } from '../daemon/local-cluster/ringfs-child.ts';

/** Starts a ringfs command in the background. Resolves with its ready message. Throws CliError. */
export async function detach(args: readonly string[], logFile: string): Promise<Record<string, unknown>> {
  const child = spawnRingfs(args, logFile);
  try {
    return await untilReady(child, { logFile });
  } finally {
    if (child.connected) child.disconnect();
    child.unref();
  }
}
