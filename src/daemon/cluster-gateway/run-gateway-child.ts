import { writeFileSync } from 'node:fs';
import { deferred, settlesWithin } from '../../base/async.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT, MIB } from '../../base/limits.ts';
import type { Certificate } from '../../io/http/http-server.ts';
import { createLogger } from '../../io/log/pino-logger.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { adoptMemoryBudget, planMemory } from '../../io/os/memory-budget.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { BLOCK_THREADS } from '../../io/threads/thread-pool.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import { Chore } from '../../ports/chore.ts';
import type { Logger } from '../../ports/logger.ts';
import { ANY_HOST } from '../../protocols/http/guard.ts';
import { CliError } from '../../text/cli-error.ts';
import { GatewayProcess, type GatewayProcessOptions } from '../gateway/gateway-process.ts';
import { GATEWAY_CHILD_STOP_MS } from '../limits.ts';
import { reportToParent } from '../local-cluster/ringfs-child.ts';
import { serverKeys } from '../server/server-keys.ts';
import type { ServerValues } from '../server/server-settings.ts';
import type { GatewayTask } from './gateway-task.ts';

/** Between two reports to the server, and between two while the gateway does not work. */
const REPORT_MS = 5_000;
const WAITING_REPORT_MS = 500;
/** The gateway's memory is this part of its server's budget, and comes on top of it. */
const MEMORY_PART = 1 / 4;
const MEMORY_BYTES_MIN = 256 * MIB;
/** Each gateway records the load of all servers. So each server is asked once in this time. */
const REPORT_MS_PER_SERVER = 1_000;

/** Runs the gateway of the server that has these `values`, and ends with it. Throws CliError. */
export async function runGatewayChild(
  values: ServerValues,
  version: string,
  stopSignal: Promise<string>,
  auditLoggerOf: (values: ServerValues, id: string) => Logger,
): Promise<void> {
  const orphaned = new Promise<void>((resolve) => process.once('disconnect', resolve));
  if (process.connected !== true) throw new CliError('this gateway has no server');
  const ended = Promise.race([stopSignal, orphaned]).then(() => undefined);
  const first = deferred<GatewayTask>();
  process.once('message', first.resolve);
  const tasks = new Tasks();
  const task = await Promise.race([first.promise, ended]);
  if (task === undefined) return;
  const { id } = task;
  process.title = `ringfs gateway of ${id}`;
  const base = { server: id, part: 'gateway', pid: process.pid };
  const logger = createLogger({ level: values.logLevel, format: values.logFormat, base });
  const timers = new SystemTimers();
  const keys = serverKeys({ ...values, roles: ['gateway'] }, id);
  if (keys === undefined) throw new CliError('the settings of the server name no key any more');
  keys.watch(timers, logger);
  limitMemory(values, logger);
  const gateway = new GatewayProcess(
    optionsOf(task, tasks, keys, version),
    logger,
    auditLoggerOf(values, id),
  );
  await gateway.start();
  logger.info({ http: task.listen }, 'the gateway is serving');
  const run = async (): Promise<number> => {
    const { status, detail } = await gateway.health();
    reportToParent(status === 'ok' ? { ready: { version: tasks.version } } : { waiting: detail });
    return status === 'ok' ? REPORT_MS : WAITING_REPORT_MS;
  };
  const reports = new Chore({ timers, logger }, { intervalMs: REPORT_MS, failure: 'a report failed', run });
  reports.runAfter(0);
  process.on('message', () => void reports.wake());
  await ended;
  void reports.stop();
  // A server that has died cannot kill a gateway whose stop hangs.
  await settlesWithin(gateway.stop(), GATEWAY_CHILD_STOP_MS, timers);
}

/** The newest task from the server, as the source of the certificate. */
class Tasks {
  #task: GatewayTask | undefined;
  #onChange: ((certificate: Certificate) => void) | undefined;

  constructor() {
    process.on('message', (task: GatewayTask) => {
      this.#task = task;
      this.#onChange?.(task.certificate);
    });
  }

  get version(): number {
    return this.#task!.version;
  }

  get current(): Certificate {
    return this.#task!.certificate;
  }

  watch(_timers: unknown, _logger: unknown, onChange: (certificate: Certificate) => void): void {
    this.#onChange = onChange;
  }

  close(): void {
    this.#onChange = undefined;
  }
}

function limitMemory({ memory, blockThreads }: ServerValues, logger: Logger): void {
  // When memory runs out, the kernel then kills this process, and not the server.
  ifReadable(() => writeFileSync('/proc/self/oom_score_adj', '1000'));
  const roles = ['gateway', 'client'] as const;
  const ofServer = planMemory({ roles, bytes: memory }).bytes;
  const bytes = Math.max(MEMORY_BYTES_MIN, Math.floor(ofServer * MEMORY_PART));
  adoptMemoryBudget({ roles, bytes, given: { threads: blockThreads } }, logger);
  BLOCK_THREADS.configure(logger, blockThreads);
}

const optionsOf = (
  { id, listen, addresses }: GatewayTask,
  certificate: Tasks,
  tokenKeys: KeyRing,
  version: string,
): GatewayProcessOptions => ({
  ...{ id, version, addresses, listen, certificate, tokenKeys },
  ...{ s3: undefined, redis: undefined, tls: { s3: false, redis: false } },
  ...{ guarded: [], localUids: [], uid: 0, gid: 0 },
  // A page that points its own name here fails at the certificate, and has no token.
  hosts: [ANY_HOST],
  timeoutMs: CLIENT_OPERATION_TIMEOUT_MS_DEFAULT,
  reportMsPerServer: REPORT_MS_PER_SERVER,
  alone: false,
});
