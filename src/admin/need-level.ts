import { knownLevel } from '../core/namespace/level.ts';
import { CliError } from '../text/cli-error.ts';

/**
 * Throws CliError if the cluster with this stamp is below `level`. `needs` begins the message, such
 * as `scheduled backups need`.
 */
export function needLevel(stamp: { readonly level: number } | undefined, level: number, needs: string): void {
  if (knownLevel(stamp) >= level) return;
  throw new CliError(
    `${needs} cluster level ${level}`,
    'upgrade all servers, and then run: ringfs cluster upgrade',
  );
}
