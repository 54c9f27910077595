import { realpathSync } from 'node:fs';
import path from 'node:path';
import { createLogger } from '../../io/log/pino-logger.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import type { Logger } from '../../ports/logger.ts';
import { CliError } from '../../text/cli-error.ts';

export interface SocketServer {
  listen(file: string): Promise<void>;
  close(): void;
}

export const driverLogger = (): Logger => createLogger({ level: 'info', format: 'auto' });

/** The path that the mount table has for a directory. Does not access the directory. */
export function mountPointOf(directory: string): string {
  const { dir, base } = path.parse(path.resolve(directory));
  return path.join(ifReadable(() => realpathSync(dir)) ?? dir, base);
}

/** Serves until the result is disposed. Throws CliError. */
export async function serving(server: SocketServer, socket: string): Promise<Disposable> {
  await server.listen(path.resolve(socket)).catch((error: NodeJS.ErrnoException) => {
    const advice = error.code === 'EACCES' ? 'run this as root' : 'choose another path with --socket';
    throw new CliError(`cannot listen on ${socket}: ${error.message}`, advice);
  });
  process.stdout.write(`ready: serving ${socket}\n`);
  return { [Symbol.dispose]: () => server.close() };
}
