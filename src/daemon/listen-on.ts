import { CliError } from '../text/cli-error.ts';

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another process uses the port',
  EADDRNOTAVAIL: 'this machine does not have the address',
  EACCES: 'only root may use ports below 1024',
  ENOTFOUND: 'the host does not exist',
  EAI_AGAIN: 'the host name could not be resolved',
};

/** The reason why listening on an address failed, in words. */
export function listenReason(error: unknown): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  return REASONS[code] ?? message;
}

/** `flag` has set the address. Throws CliError. */
export async function listenOn(
  server: { listen(address: string): Promise<unknown> },
  address: string,
  what: string,
  flag: string,
): Promise<void> {
  try {
    await server.listen(address);
  } catch (error) {
    throw new CliError(
      `cannot listen on ${address} for ${what}: ${listenReason(error)}`,
      `choose another address with ${flag}`,
    );
  }
}
