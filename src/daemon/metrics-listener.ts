import { MetricsServer } from '../io/metrics/metrics-server.ts';
import type { Logger } from '../ports/logger.ts';
import { CliError } from '../text/cli-error.ts';
import { listenReason } from './listen-reasons.ts';

/** Serves metrics at `address`, if there is one. Throws CliError. */
export async function listenForMetrics(
  address: string | undefined,
  logger: Logger,
): Promise<MetricsServer | undefined> {
  if (address === undefined) return undefined;
  const server = new MetricsServer({ logger });
  try {
    await server.listen(address);
  } catch (error) {
    throw new CliError(
      `cannot listen on ${address} for metrics: ${listenReason(error)}`,
      'choose another address with --metrics-listen',
    );
  }
  logger.info({ address }, 'serving /metrics and /healthz');
  return server;
}
