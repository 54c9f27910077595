import { setTimeout as sleep } from 'node:timers/promises';
import { MetricsServer } from '../io/metrics/metrics-server.ts';
import type { Logger } from '../ports/logger.ts';
import type { MetricsSource } from '../ports/metrics.ts';
import { listenOn, listenReason } from './listen-on.ts';

/** Serves metrics at `address`, if there is one. Throws CliError. */
export async function listenForMetrics(
  address: string | undefined,
  logger: Logger,
): Promise<MetricsServer | undefined> {
  if (address === undefined) return undefined;
  const server = new MetricsServer({ logger });
  await listenOn(server, address, 'metrics', '--metrics-listen');
  logger.info({ address }, 'serving /metrics and /healthz');
  return server;
}

const LISTEN_RETRY_MS = 500;

/**
 * Serves metrics until the process ends. A killed predecessor can keep the port for a moment, and a
 * takeover must not fail for that. Never rejects.
 */
export async function listenOnceFree(address: string, source: MetricsSource, logger: Logger): Promise<void> {
  const server = new MetricsServer({ logger });
  server.serve(source);
  for (let attempt = 0; ; attempt++) {
    try {
      await server.listen(address);
      return;
    } catch (error) {
      if (attempt === 1) {
        logger.warn({ address, reason: listenReason(error) }, 'metrics wait for their address');
      }
      await sleep(LISTEN_RETRY_MS, undefined, { ref: false });
    }
  }
}
