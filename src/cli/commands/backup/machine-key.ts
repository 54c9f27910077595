import type { TreeClient } from '../../../library/tree-client.ts';
import { CliError } from '../../../text/cli-error.ts';

/**
 * A backup and a restore have all that the leader gives their key. With the key of a machine, a
 * squashed root would read and make the files of all ordinary users. Throws CliError.
 */
export function refuseMachine({ rights }: Pick<TreeClient, 'rights'>): void {
  if (rights?.rootSquash !== true || rights.squash !== undefined) return;
  throw new CliError(
    `${rights.name} is a machine whose root is squashed, so its key makes and restores no backups`,
    `use the key of a person, or run this on a server: ringfs client set ${rights.name} --root`,
  );
}
