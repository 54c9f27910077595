import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { useAdministratorKeys } from '../admin/discovery/keys.ts';
import { redeem } from '../admin/invitations/redeem.ts';
import type { Invitation } from '../io/tls/invitation.ts';
import { KeyError } from '../io/tls/key-error.ts';
import { replaceClientKey } from '../io/tls/key-file.ts';
import { CliError } from '../text/cli-error.ts';
import type { DryRunFlags } from '../text/output.ts';
import { execute } from './execute.ts';
import { leaveCommand } from './file-texts.ts';
import { refuseReusable } from './invitation-input.ts';
import { keyFileOf } from './layout.ts';
import type { MachineRecord } from './record.ts';

const REDEEM_TIMEOUT_MS = 20_000;

/**
 * Gives a client a new key, if the cluster key was replaced without it. The cluster is the same if
 * it knows the id of the old key. Resolves with false if the invitation is not for that. Throws
 * CliError.
 */
export async function rekeyClient(
  record: MachineRecord,
  invitation: Invitation,
  flags: DryRunFlags & { readonly isArgument?: boolean },
): Promise<boolean> {
  const { role, state, instance } = record;
  const file = keyFileOf('client', instance);
  if (role !== 'client' || state !== 'member' || invitation.kind !== role || !existsSync(file)) return false;
  const keys = useAdministratorKeys(file);
  if (keys?.principal.role !== 'client' || keys.fingerprint === invitation.fingerprint) return false;
  const { name, keyId: formerKeyId } = keys.principal;
  // Until the file is replaced, a repeated command has the same claim.
  const claim = createHash('sha256').update(invitation.id).update(keys.identity().privateKey).digest('hex');
  const wish = { name, claim, formerKeyId };
  const trial = await redeem(invitation, { ...wish, dryRun: true }, REDEEM_TIMEOUT_MS);
  if (trial.knowsFormerKey !== true) {
    throw new CliError(
      trial.name === name
        ? `this machine is the client ${name} of another cluster, or its key was revoked`
        : `this machine is the client ${name}, and the invitation is for ${trial.name}`,
      `to use this invitation, first run: ${leaveCommand(record)} --force`,
    );
  }
  if (flags.isArgument === true) refuseReusable(invitation, trial);
  await execute([{ kind: 'cluster', task: 'redeem', name }], flags, {
    redeem: async () => {
      const { keyFile } = await redeem(invitation, wish, REDEEM_TIMEOUT_MS);
      try {
        replaceClientKey(file, keyFile);
      } catch (error) {
        if (!(error instanceof KeyError)) throw error;
        throw new CliError(error.message, 'mend that, and repeat this command with the same invitation');
      }
    },
  });
  return true;
}
